import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { commandsIn } from "../../test/support/site/site-commands.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

it("lists the deleted streams of an account and a domain that have no streams left", async () => {
  await using site = await TestSite.start({ leaf: true, accounts: [{ name: "SHOP", leaf: true }, "BILL"] });
  for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL", "BILL/INVOICES"] as const) await addStream(site, path, 3);
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags);
  await jsRequest(await site.connect("BILL"), "STREAM.DELETE.INVOICES");
  await jsRequest(await site.connect("SHOP", "leaf"), "STREAM.DELETE.TILL");
  await relight(16, "backup", site.flags);

  const { stdout } = await relight(0, "undo", site.flags);
  for (const stream of ["BILL@hub/INVOICES", "SHOP@leaf/TILL"]) {
    assert.ok(stdout.includes(`relight undo ${stream} `), stdout);
    assert.match((await relight(0, "undo", stream, "--yes", site.flags)).stdout, /3 messages/);
  }
  assert.doesNotMatch(stdout, /other accounts/);
  assert.match((await relight(0, "undo", site.flags)).stdout, /^Nothing to undo/m);
});

it("reports a second deletion of an account's only stream, before any backup has seen it restored", async () => {
  await using site = await TestSite.start({ accounts: ["SHOP", "BILL"] });
  for (const path of ["SHOP/ORDERS", "BILL/INVOICES"] as const) await addStream(site, path, 3);
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags);
  for (let round = 0; round < 2; round++) {
    await jsRequest(await site.connect("BILL"), "STREAM.DELETE.INVOICES");
    await relight(16, "backup", site.flags);
    assert.match((await relight(1, "status")).stdout, /INVOICES was deleted/);
    await relight(0, "undo", "BILL/INVOICES", "--yes", site.flags);
  }
});

it("reports an incomplete check for a deleted account until its loss is released", async () => {
  await using site = await TestSite.start({ accounts: ["SHOP", "BILL"] });
  for (const path of ["SHOP/ORDERS", "BILL/INVOICES"] as const) await addStream(site, path, 3);
  const relight = await commandsIn(site);
  await relight(0, "backup", site.flags);
  await site.deleteAccount("BILL");
  assert.match((await relight(3, "undo", site.flags)).stderr, /failed to check account BILL/);

  await relight(16, "backup", site.flags);
  assert.match((await relight(3, "undo", site.flags)).stdout, /data loss in other accounts: BILL\/INVOICES/);

  await relight(0, "release", "BILL/INVOICES");
  assert.match((await relight(0, "undo", site.flags)).stdout, /^Nothing to undo/m);
});

it("lists the deleted streams of an emptied account that is configured with a context", async () => {
  const users = (user: string): string => `users: [{user: ${user}, password: secret}]`;
  const accounts = `SHOP {jetstream: on, ${users("shop")}}, BILL {jetstream: on, ${users("bill")}}, SYS {${users("sys")}}`;
  await using resources = new AsyncDisposableStack();
  const home = resources.adopt(await mkdtemp(join(tmpdir(), "relight-undo-")), (path) => rm(path, { recursive: true }));
  const { url } = resources.use(
    await LocalServer.start({ version: "2.15", config: `accounts {${accounts}}\nsystem_account: SYS` }),
  );
  const contexts = join(home, "nats", "context");
  await mkdir(contexts, { recursive: true });
  for (const user of ["shop", "bill", "sys"])
    await writeFile(join(contexts, `${user}.json`), JSON.stringify({ url, user, password: "secret" }));
  const addOrders = async (user: string) => {
    const { api } = resources.use(await openTestSession(url.replace("//", `//${user}:secret@`)));
    await createStream(api.connection, { name: "ORDERS", subjects: ["orders"] });
    await publishAll(api.connection, [{ subject: "orders", payload: user }]);
    return api;
  };
  await addOrders("shop");
  const bill = await addOrders("bill");
  await commandsIn({ directory: home });
  const configFile = join(home, "relight.yaml");
  await writeFile(
    configFile,
    "repository: repository\ncontext: [shop, bill]\nsystem_context: sys\nall_accounts: true\n",
  );
  const relight = async (code: number, ...args: string[]): Promise<string> => {
    const run = await startRelight(home, args, undefined, { RELIGHT_CONFIG: configFile }, home).ended;
    assert.equal(run.code, code, run.stdout + run.stderr);
    return run.stdout;
  };
  await relight(0, "backup");
  await bill.deleteStream("ORDERS");
  await relight(16, "backup");
  assert.match(await relight(0, "undo"), /relight undo BILL\/ORDERS/);
});
