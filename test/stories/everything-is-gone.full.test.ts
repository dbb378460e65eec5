/** Follows docs/guide/lost-site.md, as it stands, for a site that the real `nsc` has made. */
import assert from "node:assert/strict";
import { cp, readdir, readFile, writeFile } from "node:fs/promises";
import { delimiter, dirname, join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { AuthCallout } from "../support/auth-callout.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { publishAll } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { FileServers } from "../support/site/file-servers.ts";
import { NscSite } from "../support/site/nsc-site.ts";
import { paste, type Reader, runbookBlocks } from "../support/site/runbook.ts";
import type { StreamFacts } from "../support/stream-info.ts";
import { testedVersions } from "../support/tested-versions.ts";

const mebibyte = 2 ** 20;

/** Creates a stream with three messages. */
async function addStream(nc: NatsConnection, name: string, config: object = {}, domain = "hub"): Promise<void> {
  const stream = { name, subjects: [name], ...config };
  await eventually(() => jsRequest(nc, `$JS.${domain}.API.STREAM.CREATE.${name}`, stream));
  for (const id of ["1", "2", "3"]) {
    await eventually(() => publishAll(nc, [{ subject: name, payload: id, headers: [["Nats-Msg-Id", id]] }]));
  }
}

/** "NAME MESSAGES" for each stream that an application sees. */
async function streamsOf(nc: NatsConnection, domain = "hub"): Promise<string[]> {
  const { streams } = await jsRequest<{ streams: readonly StreamFacts[] | null }>(nc, `$JS.${domain}.API.STREAM.LIST`);
  return (streams ?? []).map(({ config, state }) => `${config.name} ${state.messages}`).sort();
}

async function buildSite(site: NscSite): Promise<AuthCallout> {
  const { nsc } = site;
  for (const name of ["SHOP", "operator-tools", "LAPSED", "TENANT", "GATE", "GUESTS"]) await site.addAccount(name);
  await site.addAccount("FULL", `--js-disk-storage ${6 * mebibyte}`);
  await site.addUser("SHOP", "fired");
  await site.addUser("GATE", "visitor");
  const guests = await nsc.keyOf("GUESTS");
  const service = await nsc.keyOf("GATE", "GATE");
  await nsc.run(`edit authcallout -a GATE --auth-user ${service} --allowed-account ${guests}`);
  await site.startHub();
  await site.startLeaf({ name: "till", account: "SHOP", sharesSystem: false });
  await site.startLeaf({ name: "kiosk", account: "TENANT", sharesSystem: true });

  for (const name of ["SHOP", "LAPSED", "GATE", "FULL"]) {
    await addStream(await site.connect(name), `OF_${name}`, { num_replicas: 3, max_bytes: 2 * mebibyte });
  }
  await addStream(await site.connect("SHOP"), "SALES", {}, "till");
  await addStream(await site.connect("TENANT"), "COINS", {}, "kiosk");
  // The service takes whoever comes for a guest, and so also a user that Relight issues.
  const key = await nsc.seedOf(guests);
  return await AuthCallout.start({
    servers: site.url,
    login: { creds: await readFile(site.credsFile("GATE"), "utf8") },
    issuer: await nsc.seedOf(await nsc.keyOf("GATE")),
    place: () => ({ account: guests, key }),
  });
}

describe("the runbook, for a site that nsc has made", () => {
  for (const version of testedVersions(["2.15"], "2.14")) {
    it(`brings back a cluster of ${version} with a callout, leaves, and a deleted, an expired and a full account`, async () => {
      await using site = await NscSite.create(version);
      const { nsc, directory: home } = site;
      await using _callout = await buildSite(site);
      const variables = { ...nsc.variables, PATH: `${dirname(nsc.path)}${delimiter}${process.env.PATH}` };
      const reader: Reader = { home, variables, repository: join(home, "repository"), url: site.url };
      await writeFile(join(home, "password.txt"), "secret\n");
      await writeFile(join(home, "gate.json"), JSON.stringify({ url: site.url, creds: site.credsFile("GATE") }));
      const withGate = (block: string): string => `${block.trim()} --account-context ./gate.json`;
      const [copyKeys = "", drill = ""] = runbookBlocks("Before it happens");
      const [push = "", moveAndBackUp = ""] = runbookBlocks("6.");
      const backup = moveAndBackUp.slice(moveAndBackUp.indexOf("relight backup"));
      const [plan = ""] = runbookBlocks("4.");
      const [restore = ""] = runbookBlocks("5.");
      const init = await pasteIntoShell(home, "relight init -r repository --password-file password.txt", {});
      assert.equal(init.code, 0, init.stderr);
      await paste(reader, 0, copyKeys, `${withGate(backup)} --site prod`, withGate(drill));
      const seeds = await Array.fromAsync(await readdir(join(home, "keys")), (name) =>
        readFile(join(home, "keys", name), "utf8"),
      );
      assert.deepEqual(new Set(seeds.map((seed) => seed.slice(0, 2))), new Set(["SA"]));

      await site.servers.kill(["kiosk.conf"]);
      await site.push("--account-removal TENANT");
      await nsc.run("delete account TENANT --force");
      await paste(reader, 16, withGate(backup));
      const expiry = new Date(Date.now() + 8_000);
      await nsc.run("edit account LAPSED --expiry", `${expiry.toISOString().slice(0, 19).replace("T", " ")} UTC`);
      await site.push("--account LAPSED");
      await sleep(Math.max(0, expiry.getTime() - Date.now()) + 1_000);
      assert.match(await paste(reader, 3, withGate(backup)), /FAILED +LAPSED/);
      await nsc.run("revocations add-user -a SHOP -n fired");
      await site.push("--account SHOP");
      await site.destroy();

      const [writeConfig = "", start = ""] = runbookBlocks("3.");
      assert.equal(start, "cd servers && nats-server -c n1.conf\n");
      assert.match(await paste(reader, 0, writeConfig), /tls\/server\.pem.*till\.conf: .* creds\/SHOP\.creds/s);
      const directory = join(home, "servers");
      const files = await readdir(directory);
      assert.deepEqual(files, ["n1.conf", "n2.conf", "n3.conf", "till.conf"]);
      await site.copyCertificates(directory);
      await cp(site.credsFile("SHOP"), join(directory, "creds/SHOP.creds"));
      await using servers = new FileServers(directory, { version });
      for (const file of files) await servers.start(file);
      await site.awaitServers(3);

      const planned = await paste(reader, 3, plan);
      assert.match(planned, /^The target site can host all streams except.*LAPSED: the account JWT expired/ms);
      assert.doesNotMatch(planned, /on the original site/);
      // Without the user of the callout's account, its stream must go nowhere.
      assert.match(await paste(reader, 3, restore), /GATE@hub\/OF_GATE: .*callout.*Push your current accounts/s);
      await nsc.run("edit account LAPSED --expiry 1y");
      await site.push("--account LAPSED");
      assert.match(await paste(reader, 0, withGate(restore)), /Restored 2 streams.*no difference/s);
      await site.connect("fired");
      await paste(reader, 0, push, withGate(moveAndBackUp));

      for (const user of ["fired", "TENANT"]) await assert.rejects(site.connect(user), /Authorization Violation/);
      for (const name of ["SHOP", "LAPSED", "GATE", "FULL"]) {
        assert.deepEqual(await streamsOf(await site.connect(name)), [`OF_${name} 3`]);
      }
      for (const user of ["GUESTS", "visitor", "operator-tools"]) {
        assert.deepEqual(await streamsOf(await eventually(() => site.connect(user))), []);
      }
      const shop = await site.connect("SHOP");
      assert.deepEqual(await streamsOf(shop, "till"), ["SALES 3"]);
      await publishAll(shop, [{ subject: "OF_SHOP", payload: "x".repeat(1.5 * mebibyte) }]);
    });
  }
});
