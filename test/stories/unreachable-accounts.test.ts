import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import type { Summary } from "../../src/results/summary-json.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { jsRequest } from "../support/js-request.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { commandsIn } from "../support/site/site-commands.ts";
import { TestSite } from "../support/site/test-site.ts";
import { numbered, read, SharedRepository, withConnection, write } from "../support/sites.ts";
import { widens } from "../support/tested-versions.ts";

const orders = numbered("old", 20);

/** The user of each account. */
type Accounts = Readonly<Record<string, string>>;

/** One server whose accounts can change at a restart, with a context for each user and a configuration file. */
async function startScene(accounts: Accounts, settings: readonly string[] = ["context: app"]) {
  await using resources = new AsyncDisposableStack();
  const { directory, address } = resources.use(await SharedRepository.start());
  const startServer = (current: Accounts, domain?: string, port?: number): Promise<LocalServer> => {
    const blocks = Object.entries(current).map(
      ([name, user]) => `${name} {jetstream: enabled, users: [{user: ${user}, password: secret}]}`,
    );
    const config = `accounts {${blocks.join("\n")}\nSYS {users: [{user: sys, password: secret}]}}\nsystem_account: SYS`;
    return LocalServer.start({
      version: "2.15",
      name: "n1",
      storeDirectory: join(directory, "disk"),
      config,
      domain,
      port,
    });
  };
  let server = await startServer(accounts);
  resources.defer(() => server.stop());
  const { url, port } = server;
  await mkdir(join(directory, "nats", "context"), { recursive: true });
  for (const user of ["app", "bill", "sys"])
    await writeFile(
      join(directory, "nats", "context", `${user}.json`),
      JSON.stringify({ url, user, password: "secret" }),
    );
  const file = join(directory, "relight.yaml");
  const configure = (lines: readonly string[]): Promise<void> =>
    writeFile(
      file,
      [
        `repository: ${address}`,
        "backup: {every: 2s}",
        "rpo: 5min",
        "drill: false",
        "listen: 127.0.0.1:0",
        ...lines,
      ].join("\n"),
    );
  await configure(settings);
  const paste = async (code: number, line: string): Promise<string> => {
    const run = await pasteIntoShell(directory, line, { RELIGHT_CONFIG: file });
    assert.equal(run.code, code, `${line}\n${run.stdout}${run.stderr}`);
    return run.stdout;
  };
  const urlOf = (user: string): string => url.replace("//", `//${user}:secret@`);
  await write(urlOf("app"), orders);
  const owned = resources.move();
  return {
    urlOf,
    configure,
    paste,
    status: async (code: number) => JSON.parse(await paste(code, "relight status --json")) as Summary<"status">,
    startAgent: () => new AgentProcess(directory, file, undefined),
    async restart(changed: Accounts, domain?: string): Promise<void> {
      await server.stop();
      server = await startServer(changed, domain, port);
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

const commandIn = (text: string, verb: string): string =>
  new RegExp(`relight ${verb} [^\`\n]*`).exec(text)?.[0] ?? assert.fail(`no ${verb} in: ${text}`);

describe("an account that can no longer be reached", () => {
  it("UA-1: is reported by every command after a rename, until the printed command has restored it", async () => {
    await using scene = await startScene({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"]);

    const unreachable = /account APP can no longer be reached: its credentials now lead to account SHOP/i;
    assert.match(await scene.paste(0, "relight undo"), unreachable);
    assert.match(await scene.paste(0, "relight undo --json"), /"other_accounts":\[\{[^}]*"cause":"redirected"/);
    assert.match(await scene.paste(16, "relight backup --dry-run"), unreachable);
    const command = commandIn(await scene.paste(16, "relight backup"), "restore");
    assert.match(await scene.paste(0, "relight backup"), unreachable);
    assert.match(await scene.paste(1, "relight status"), /^Account APP can no longer be reached\.\n/);

    await scene.paste(0, `${command} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), [...orders, "new"]);
    await scene.status(0);
    await scene.paste(0, "relight backup");
    assert.deepEqual(
      (await scene.status(0)).streams.map(({ account }) => account),
      ["SHOP"],
    );
  });

  it("UA-5: is reported without an agent if it was removed from the file, until it is excluded", async () => {
    await using scene = await startScene({ APP: "app", BILL: "bill" });
    await write(scene.urlOf("bill"), ["invoice"]);
    await scene.paste(0, "relight backup --account-context bill");
    await scene.paste(0, "relight backup");
    await scene.configure(["context: [app, bill]"]);
    await scene.paste(0, "relight backup");
    await scene.paste(0, "relight backup --context app");
    await scene.configure(["context: app"]);
    assert.match(await scene.paste(16, "relight backup"), /account BILL can no longer be reached/i);
    await scene.status(1);
    await scene.configure(["context: app", "exclude: ['BILL/*']"]);
    await scene.status(0);
  });

  it("RP-120: has its merged messages reported if the new account loses them before its next backup", async () => {
    await using scene = await startScene({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"]);
    await scene.paste(0, "relight restore latest 'APP/*' --if-exists merge --context app --yes");
    await withConnection(scene.urlOf("app"), (connection) => jsRequest(connection, "STREAM.DELETE.ORDERS"));
    await scene.paste(0, "relight undo SHOP/ORDERS --yes");
    assert.deepEqual(await read(scene.urlOf("app")), [...orders, "new"]);
  });

  it("is what a restore of all streams means after a rename, also beside other accounts", async () => {
    await using scene = await startScene({ APP: "app", BILL: "bill" }, ["context: [app, bill]"]);
    await write(scene.urlOf("bill"), ["invoice"]);
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app", BILL: "bill" });
    await scene.paste(0, "relight restore latest --context app");
    assert.deepEqual(await read(scene.urlOf("app")), orders);
  });

  it("stays lost if the new stream is full, and the merge prints commands that get the messages", async () => {
    await using scene = await startScene({ APP: "app" });
    const limit = (max_msgs: number): Promise<unknown> =>
      withConnection(scene.urlOf("app"), (connection) =>
        jsRequest(connection, "STREAM.UPDATE.ORDERS", { name: "ORDERS", subjects: ["ORDERS"], max_msgs }),
      );
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"]);
    await limit(1);
    const merge = commandIn(await scene.paste(16, "relight backup"), "restore");
    const { loss_report: report } = JSON.parse(
      (await scene.paste(3, `${merge} --yes --json`)).trim().split("\n").at(-1) ?? "",
    ) as Summary<"restore">;
    const [left = assert.fail("nothing is reported")] = report?.only_in_backup ?? [];
    assert.deepEqual([left.reason, left.count, left.open], ["limits", 20, true]);
    await scene.status(1);

    await scene.paste(0, `${left.copy_command} --as COPY`);
    assert.deepEqual(await read(scene.urlOf("app"), "COPY"), orders);
    await limit(-1);
    await scene.paste(0, `${left.command} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), [...orders, "new"]);
    await scene.status(0);
  });

  it("CU-14: hands the warning about an expired backlog over to the new account", async () => {
    await using scene = await startScene({ APP: "app" });
    const request = (subject: string, body: object): Promise<unknown> =>
      withConnection(scene.urlOf("app"), (connection) => jsRequest(connection, subject, body));
    const limit = (max_msgs: number): Promise<unknown> =>
      request("STREAM.UPDATE.ORDERS", { name: "ORDERS", subjects: ["ORDERS"], max_msgs });
    await limit(20);
    const config = { durable_name: "ship", ack_policy: "explicit" };
    await request("CONSUMER.CREATE.ORDERS.ship", { stream_name: "ORDERS", config });
    await scene.paste(0, "relight backup");
    const newer = numbered("new", 20);
    await write(scene.urlOf("app"), newer);
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await scene.paste(0, `${commandIn(await scene.paste(16, "relight backup"), "restore")} --yes`);
    assert.match(await scene.paste(0, "relight undo"), /SHOP\/ORDERS: max_msgs removed.*undo SHOP\/ORDERS/s);

    await limit(-1);
    await scene.paste(0, "relight backup");
    await scene.paste(0, `${commandIn(await scene.paste(3, "relight status"), "undo")} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), [...newer, ...orders]);
    await scene.paste(0, "relight backup");
    await scene.status(0);
  });

  it("UA-3: stays lost after a partial restore, and if the restored stream is deleted before its backup", async () => {
    await using scene = await startScene({ APP: "app", BILL: "bill" });
    await scene.paste(0, "relight backup");
    await scene.restart({ APP: "bill", BILL: "app" });
    const deleteOrders = (): Promise<unknown> =>
      withConnection(scene.urlOf("app"), (connection) => jsRequest(connection, "STREAM.DELETE.ORDERS"));
    const command = commandIn(await scene.paste(16, "relight backup"), "restore");
    await scene.paste(0, "relight restore latest APP/ORDERS --last-seq 5");
    await scene.status(1);
    await deleteOrders();
    // Unlike a merge, a plain restore into another account does not end with a backup.
    await scene.paste(0, "relight restore latest APP/ORDERS");
    assert.deepEqual((await scene.status(3)).alarms, []);

    await deleteOrders();
    await scene.paste(0, "relight backup --allow-empty");
    const lostAccounts = async () => (await scene.status(1)).alarms.map(({ account }) => account).sort();
    assert.deepEqual(await lostAccounts(), ["APP"]);

    await scene.paste(0, `${command} --yes`);
    await deleteOrders();
    await scene.paste(16, "relight backup --allow-empty");
    assert.deepEqual(await lostAccounts(), ["BILL"]);
  });

  it("UA-3: is not lost again by the safety backup of another stream", async () => {
    await using scene = await startScene({ APP: "app" });
    await write(scene.urlOf("app"), ["old"], "PAY");
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"], "PAY");
    await scene.paste(16, "relight backup");
    for (const stream of ["ORDERS", "PAY"])
      await scene.paste(0, `relight restore latest APP/${stream} --if-exists merge --yes`);
    await scene.status(0);
    // Nothing of APP is left to merge. That is no usage error about missing credentials.
    await scene.paste(1, "relight restore latest APP/PAY --if-exists merge --yes");
  });

  it("raises no alarm if its streams are restored before a backup has noticed", widens, async () => {
    await using scene = await startScene({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await scene.paste(0, `${commandIn(await scene.paste(0, "relight undo"), "restore")} --yes`);
    await scene.paste(0, "relight backup");
    assert.deepEqual(
      (await scene.status(0)).streams.map(({ account }) => account),
      ["SHOP"],
    );
  });

  it("UA-2: is not assumed if each account has its own backup job", async () => {
    await using scene = await startScene({ APP: "app", BILL: "bill" });
    await write(scene.urlOf("bill"), ["invoice"], "INVOICES");
    for (const context of ["app", "bill", "app"]) await scene.paste(0, `relight backup --context ${context}`);
    assert.equal((await scene.status(0)).streams.length, 2);
  });

  it("is reported after a change of the JetStream domain, until a merge has compared the streams", widens, async () => {
    await using scene = await startScene({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.restart({ APP: "app" }, "hub");
    await scene.paste(0, `${commandIn(await scene.paste(16, "relight backup"), "restore")} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), orders);
    await scene.status(0);
  });

  it("is found again when its name is changed back", widens, async () => {
    await using scene = await startScene({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await scene.paste(16, "relight backup");
    await scene.restart({ APP: "app" });
    await scene.paste(0, "relight backup");
    await scene.status(0);
  });

  it("is restored into its new name in a backup of all accounts", widens, async () => {
    await using scene = await startScene({ APP: "app" }, ["context: app", "system_context: sys", "all_accounts: true"]);
    await scene.paste(0, "relight backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"]);
    assert.match(await scene.paste(16, "relight backup"), /--map-account APP=SHOP/);
    await scene.paste(0, `${commandIn(await scene.paste(1, "relight status"), "restore")} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), [...orders, "new"]);
    await scene.status(0);
  });

  it("is restored into the account of its name with a new key", widens, async () => {
    await using site = await TestSite.start({ accounts: ["SHOP", "BILL"] });
    for (const path of ["SHOP/ORDERS", "BILL/INVOICES"] as const) await addStream(site, path, 3);
    const relight = await commandsIn(site);
    await relight(0, "backup", site.flags);
    await site.deleteAccount("SHOP");
    await site.addAccount("SHOP");
    const command = commandIn((await relight(16, "backup", site.flags)).stdout, "restore");
    const run = await pasteIntoShell(site.directory, `${command} --yes`, {});
    assert.equal(run.code, 0, command + run.stdout + run.stderr);
    await relight(0, "backup", site.flags);
    await relight(0, "status");
  });

  it("raises an alarm in an agent that keeps running, which the alarm's command ends", widens, async () => {
    await using scene = await startScene({ APP: "app" });
    await using agent = scene.startAgent();
    await agent.says("backup");
    await scene.restart({ SHOP: "app" });
    const { hint = "" } = await agent.says("alarm", /account APP can no longer be reached/);
    assert.match(hint, /restart the agent/);
    await scene.paste(0, `${commandIn(hint, "restore")} --yes`);
    assert.deepEqual(await read(scene.urlOf("app")), orders);
    assert.match(await scene.paste(1, "relight status"), /account SHOP is not being backed up.*restart the agent/s);
    await agent.stop();
    await using restarted = scene.startAgent();
    await restarted.says("alarm-ended", /account APP can no longer be reached.*account SHOP is not being backed up/);
    await write(scene.urlOf("app"), ["new"]);
    await restarted.says("backup");
  });

  it("raises an alarm in a running agent for all accounts", widens, async () => {
    await using scene = await startScene({ APP: "app" }, ["context: app", "system_context: sys", "all_accounts: true"]);
    await using agent = scene.startAgent();
    await agent.says("backup");
    await scene.restart({ SHOP: "app" });
    await write(scene.urlOf("app"), ["new"]);
    const { hint = "" } = await agent.says("alarm", /account APP can no longer be reached/);
    await scene.paste(0, `${commandIn(hint, "restore")} --yes`);
    await agent.says("alarm-ended", /account APP can no longer be reached/);
    assert.deepEqual(await read(scene.urlOf("app")), [...orders, "new"]);
  });

  it("UA-4: stays in the status after its context is removed from the agent's file, until it is released", async () => {
    await using scene = await startScene({ APP: "app", BILL: "bill" }, ["context: [app, bill]"]);
    await write(scene.urlOf("bill"), ["invoice"], "INVOICES");
    await using first = scene.startAgent();
    await first.says("backup", /2 streams/);
    await first.stop();
    await scene.configure(["context: bill"]);
    await using second = scene.startAgent();
    const { hint = "" } = await second.says("alarm", /account APP can no longer be reached/);
    await scene.status(1);
    await scene.paste(0, commandIn(hint, "release"));
    await second.says("alarm-ended", /account APP can no longer be reached/);
  });
});
