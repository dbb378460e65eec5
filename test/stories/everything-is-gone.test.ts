/**
 * Follows docs/guide/lost-site.md, as it stands, on a host that has only what the page says to keep. The full story
 * beside it has a site of the real `nsc`.
 */
import assert from "node:assert/strict";
import { cp, mkdir, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { credsAuthenticator } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { eventually } from "../support/eventually.ts";
import { answerMs, jsRequest } from "../support/js-request.ts";
import { publishAll } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { FileServers } from "../support/site/file-servers.ts";
import { addMirror, addSourced, addStream, awaitMessages } from "../support/site/fill-site.ts";
import { compareSites, readOneStream, readSite } from "../support/site/read-site.ts";
import { paste, type Reader, runbookBlocks } from "../support/site/runbook.ts";
import { TestSite } from "../support/site/test-site.ts";
import { widens } from "../support/tested-versions.ts";

const relightBlocks = (...headings: readonly string[]): string[] =>
  headings.flatMap(runbookBlocks).filter((block) => block.startsWith("relight "));

/** Backs the site up, and makes a new host. */
async function prepare(site: TestSite, more = ""): Promise<Reader> {
  const home = join(site.directory, "new-host");
  const repository = join(site.directory, "repository");
  const variables = { RELIGHT_REPOSITORY: repository, RELIGHT_PASSWORD: "secret" };
  const run = await pasteIntoShell(
    site.directory,
    `relight init && relight backup --site prod ${site.flags.join(" ")} ${more}`,
    variables,
  );
  assert.equal(run.code, 0, run.stdout + run.stderr);
  await mkdir(home);
  await cp(site.systemCreds, join(home, "sys.creds"));
  await cp(site.signingKeys, join(home, "keys"), { recursive: true });
  await writeFile(join(home, "password.txt"), "secret\n");
  return { home, repository, url: site.url };
}

describe("the runbook for a site that is gone", () => {
  it("brings back a wiped cluster with a leaf domain and copies across accounts", async () => {
    await using site = await TestSite.start({
      version: "2.14",
      size: 3,
      leaf: true,
      accounts: [
        { name: "SHOP", exports: true, leaf: true },
        { name: "AUDIT", importsFrom: ["SHOP"] },
      ],
    });
    await addStream(site, "SHOP/ORDERS", 50, { num_replicas: 3 });
    const config = { durable_name: "billing", ack_policy: "explicit" };
    await jsRequest(await site.connect("SHOP"), "CONSUMER.CREATE.ORDERS.billing", { stream_name: "ORDERS", config });
    await addStream(site, "SHOP/leaf/TILL", 20);
    await addSourced(site, "SHOP/SALES", ["SHOP/leaf/TILL"]);
    await addMirror(site, "AUDIT/ORDERS", "SHOP/ORDERS");
    await awaitMessages(site, "SHOP/SALES", 20);
    await awaitMessages(site, "AUDIT/ORDERS", 50);
    const reader = await prepare(site);
    const before = await readSite(site);
    await site.wipe();

    const steps = relightBlocks("3.", "4.", "5.", "6.", "Before it happens");
    assert.match(
      await paste({ ...reader, url: site.url }, 0, ...steps),
      /The target site can host all streams.*as of .*no difference.*No further action is required.*Push your current accounts.*Drill passed/s,
    );
    assert.deepEqual(compareSites(before, await readSite(site)), []);
  });

  it("keeps backing up through the restore's node if the move connects to another one", async () => {
    await using site = await TestSite.start({ version: "2.15", size: 3, accounts: ["SHOP"] });
    await addStream(site, "SHOP/ORDERS", 5, { num_replicas: 3 });
    const reader = await prepare(site);
    await site.wipeHub();
    const [first, second] = site.servers.map(({ url }) => ({ ...reader, url }));
    const [move = "", backup = ""] = relightBlocks("6.").join("").split("\n");
    assert.match(move, /site move/);
    await paste(first ?? assert.fail(), 0, ...relightBlocks("5."));
    await paste(second ?? assert.fail(), 0, move);
    assert.match(await paste(first ?? assert.fail(), 0, `${backup} --site prod`), /^Snapshot /m);
  });

  it("starts the servers from the backup when their configuration is lost too", widens, async () => {
    const version = "2.15";
    const accounts = ["SHOP", "operator-tools"];
    await using site = await TestSite.start({ version, leaf: true, accounts, server: () => ({ maxPayload: 2 ** 22 }) });
    await site.servers.at(-1)?.stop();
    const varz = await (await fetch(`${site.servers[0]?.monitorUrl}/varz`)).json();
    const hub = `nats://127.0.0.1:${(varz as { leaf: { port: number } }).leaf.port}`;
    const [shopCreds, [port]] = await Promise.all([site.credsFile("SHOP"), freePorts(1)]);
    // The first has accounts of its own. The second does not share the system account.
    const leaves = {
      store: `listen: "127.0.0.1:${port}", system_account: OPS, authorization { timeout: 60 }
        accounts { LOCAL { jetstream: enabled, users: [{ user: LOCAL, password: secret }] }, OPS { users: [{ user: ops, password: ops }] } }
        leafnodes { remotes: [{ url: "${hub}", account: OPS, credentials: "${site.systemCreds}" }] }`,
      till: `listen: "127.0.0.1:-1", leafnodes { remotes: [{ url: "${hub}", credentials: "${shopCreds}" }] }`,
    };
    await using old = new FileServers(site.directory, { version });
    for (const [name, text] of Object.entries(leaves)) {
      const jetStream = `jetstream { domain: ${name}, store_dir: "${join(site.directory, "servers", name)}" }`;
      await writeFile(join(site.directory, name), `server_name: ${name}\n${jetStream}\n${text}\n`);
      await old.start(name);
    }
    const shop = await site.connect("SHOP");
    const till = { name: "TILL", subjects: ["till"] };
    await eventually(() => jsRequest(shop, "$JS.till.API.STREAM.CREATE.TILL", till, { timeout: 2_000 }));
    await addStream(site, "SHOP/ORDERS", 1);
    await publishAll(shop, [{ subject: "hub.ORDERS.large", payload: "x".repeat(2 ** 21) }]);
    const local = { servers: `nats://127.0.0.1:${port}`, user: "LOCAL", pass: "secret", timeout: answerMs };
    const own = await connect({ ...local });
    await jsRequest(own, "STREAM.CREATE.STOCK", { name: "STOCK", subjects: ["stock"] });
    await publishAll(own, [{ subject: "stock", payload: "1" }]).finally(() => own.close());
    const context = join(site.directory, "local.json");
    await writeFile(context, JSON.stringify({ url: local.servers, user: "LOCAL", password: "secret" }));
    const withUser = (block: string): string => `${block.trim()} --account-context ${context}`;
    const reader = await prepare(site, withUser(""));
    await Promise.all([site.halt(), old.kill()]);
    await rm(join(site.directory, "servers"), { recursive: true });

    const told = await paste(reader, 0, ...relightBlocks("3."));
    const cut = await paste(reader, 0, "relight show latest --site | grep ^operator | wc -l");
    assert.match(cut, /^ *1\n$/m);
    const directory = join(reader.home, "servers");
    assert.deepEqual(await readdir(directory), ["n1.conf", "store.conf", "till.conf"]);
    assert.match(told, /store\.conf: .* creds\/OPS\.creds.*PASSWORD_LOCAL.*till\.conf: .* creds\/SHOP\.creds/s);
    await cp(site.systemCreds, join(directory, "creds/OPS.creds"));
    await cp(shopCreds, join(directory, "creds/SHOP.creds"));
    const variables = { PASSWORD_LOCAL: "secret", PASSWORD_OPS: "ops" };
    await using leafs = new FileServers(directory, { version, variables });
    // The system gave out these two ports, and may have done so again.
    await using hubs = new FileServers(directory, { version, args: ["-p", "-1", "-m", "-1"] });
    const url = await hubs.start("n1.conf");
    for (const file of ["store.conf", "till.conf"]) await leafs.start(file);
    const login = (account: string) => {
      return connect({
        servers: url,
        authenticator: credsAuthenticator(Buffer.from(site.account(account).creds)),
        timeout: answerMs,
      });
    };
    const system = await login("SYS");
    await eventually(() => system.request("$SYS.REQ.SERVER.PING", '{"server_name":"store"}')).finally(() =>
      system.close(),
    );

    const output = await paste({ ...reader, url }, 0, ...relightBlocks("5.", "Before it happens").map(withUser));
    assert.match(
      output,
      /Restored 2 accounts and 3 streams with 3 messages.*No further action is required.*Drill passed/s,
    );
    const application = await login("SHOP");
    await publishAll(application, [{ subject: "hub.ORDERS.large", payload: "x".repeat(2 ** 21) }]).finally(() =>
      application.close(),
    );
    const again = await connect({ ...local });
    assert.equal((await readOneStream(again, "STOCK").finally(() => again.close())).messages.length, 1);
  });
});
