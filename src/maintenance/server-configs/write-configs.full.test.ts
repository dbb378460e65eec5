import assert from "node:assert/strict";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { awaitServers } from "../../../test/support/await-servers.ts";
import { FileServers } from "../../../test/support/site/file-servers.ts";
import { certificates } from "../../../test/support/site/nsc-site.ts";
import { commandsIn } from "../../../test/support/site/site-commands.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";

const pair = `cert_file: "${certificates}/server.pem", key_file: "${certificates}/server-key.pem"`;
const tls = `tls { ${pair}, ca_file: "${certificates}/ca.pem", verify: true }`;
const accounts = `system_account: SYS, authorization { timeout: 60 }
  accounts { SYS { users: [{ user: SYS, password: secret }] }, "my shop" { jetstream: enabled, users: [{ user: a, password: a }] } }`;

/** Starts servers from these files and then from the written ones, and expects that they tell the same settings. */
async function writeAndCompare(
  version: string,
  files: Readonly<Record<string, string>>,
  flags: readonly string[],
): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "relight-configs-"));
  stack.defer(() => rm(directory, { recursive: true, force: true }));
  const look = async (name: string, from: string): Promise<unknown> => {
    const relight = await commandsIn({ directory }, name);
    const variables = { PASSWORD_SYS: "secret", PASSWORD_my_shop: "a" };
    await using servers = new FileServers(from, { version, variables });
    const [url = ""] = await Array.fromAsync(Object.keys(files), (file) => servers.start(file));
    const count = Object.keys(files).length;
    // Gateways connect after their servers accept clients.
    if (count > 1) await awaitServers({ servers: url, user: "SYS", pass: "secret" }, count);
    await relight(
      0,
      "backup",
      "--all-accounts",
      "-s",
      url,
      "--system-user",
      "SYS",
      "--system-password",
      "secret",
      flags,
    );
    const { site } = JSON.parse((await relight(0, "show", "latest", "--site", "--json")).stdout);
    assert.equal(site.servers.length, count);
    const written = join(directory, `${name}-servers`);
    await relight(0, "show", "latest", "--write-config", written);
    const [first = ""] = Object.keys(files);
    const completed = `${await readFile(join(written, first), "utf8")}# mine\n`;
    await writeFile(join(written, first), completed);
    assert.match(
      (await relight(0, "show", "latest", "--write-config", written)).stdout,
      /a different file already exists/,
    );
    assert.equal(await readFile(join(written, first), "utf8"), completed);
    await cp(certificates, join(written, "tls"), { recursive: true });
    return site.servers;
  };
  for (const [file, text] of Object.entries(files))
    await writeFile(join(directory, file), text.replaceAll("$DISK", directory));
  const before = await look("old", directory);
  assert.deepEqual(await look("new", join(directory, "old-servers")), before);
}

for (const version of ["2.10", "2.15"]) {
  describe(`the written configuration on ${version}`, () => {
    it("has the limits, TLS and every listener of a server", async () => {
      const [client, monitor, leaf, webSocket, mqtt] = await freePorts(5);
      const text = `server_name: "one", server_tags: ["a \\"b\\"", "zone:1"], listen: "127.0.0.1:${client}", http: "127.0.0.1:${monitor}"
        max_payload: 3MB, max_pending: 100MB, max_connections: 500, max_subscriptions: 70, max_control_line: 9000
        ping_interval: "90s", ping_max: 5, write_deadline: "2500ms"
        ${tls}
        jetstream {
          store_dir: "$DISK/a b", max_file_store: 1GB, max_memory_store: 64MB, sync_interval: always, unique_tag: "zone:"
          limits { max_ack_pending: 900, max_ha_assets: 50, max_request_batch: 40, duplicate_window: "10m" }
        }
        leafnodes { listen: "127.0.0.1:${leaf}", ${tls} }
        websocket { listen: "127.0.0.1:${webSocket}", compression: true, tls { ${pair} } }
        mqtt { listen: "127.0.0.1:${mqtt}", ack_wait: "45s" }
        ${accounts}`;
      const files = ["--tlsca", "ca.pem", "--tlscert", "client.pem", "--tlskey", "client-key.pem"];
      const flags = files.map((word) => (word.endsWith(".pem") ? join(certificates, word) : word));
      await writeAndCompare(version, { "one.conf": text }, flags);
    });

    it("has the gateways of a super-cluster", async () => {
      const ports = await freePorts(4);
      const gateways = ["east", "west"].map(
        (name, at) => `{ name: ${name}, url: "nats://127.0.0.1:${ports[2 + at]}" }`,
      );
      const files = ["east", "west"].map((name, at) => [
        `${name}.conf`,
        `server_name: ${name}, listen: "127.0.0.1:${ports[at]}"
        gateway { name: ${name}, listen: "127.0.0.1:${ports[2 + at]}", gateways: [${gateways}], ${tls} }
        ${accounts}`,
      ]);
      await writeAndCompare(version, Object.fromEntries(files), []);
    });
  });
}
