import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell, type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import { newKeyPair } from "../repository/packs/keys.ts";

describe("commands with RELIGHT_CONFIG", () => {
  const home = mkdtempSync(join(tmpdir(), "relight-configured-"));
  const resources = new AsyncDisposableStack();
  const sessions = {} as Record<"APP" | "SHOP", Session>;
  let server: LocalServer;

  const run = (file: string, line: string, variables = {}): Promise<RelightRun> =>
    pasteIntoShell(home, `cd /; ${line}`, { RELIGHT_CONFIG: join(home, file), ...variables });
  const count = async (account: "APP" | "SHOP"): Promise<number> =>
    (await sessions[account].api.streamInfo("ORDERS")).state.messages;

  before(async () => {
    const names = ["APP", "SHOP"] as const;
    const accounts = names.map((name) => ({ name, users: [{ user: name, password: "secret" }] }));
    server = resources.use(await LocalServer.start({ version: "2.15", accounts }));
    for (const name of names) {
      writeFileSync(join(home, `${name}.json`), JSON.stringify({ url: server.url, user: name, password: "secret" }));
      sessions[name] = resources.use(await openTestSession(server.url.replace("//", `//${name}:secret@`)));
      const { connection } = sessions[name].api;
      for (const stream of ["ORDERS", `ONLY_${name}`, "TMP"])
        await createStream(connection, { name: stream, subjects: [stream] });
      await publishAll(
        connection,
        [name, name].map((payload) => ({ subject: "ORDERS", payload })),
      );
    }
    writeFileSync(join(home, "key.txt"), `${(await newKeyPair()).identity}\n`);
    const common = "repository: backups\nidentity: key.txt\nexclude: TMP\nheartbeat: $ONLY_THE_AGENT_HAS_IT\n";
    writeFileSync(join(home, "both.yaml"), `context: [APP.json, SHOP.json]\n${common}`);
    writeFileSync(join(home, "one.yaml"), `server: ${server.url}\nuser: APP\npassword: $SECRET\n${common}`);
  });
  after(async () => {
    await resources.disposeAsync();
    rmSync(home, { recursive: true });
  });

  it("back up all accounts, and undo in the one that has the stream", async () => {
    const backup = await run("both.yaml", "relight init && relight backup && relight forget --keep-within 6m");
    assert.match(backup.stderr, /warning: --keep-within 6m means 6 minutes/);
    assert.match(backup.stdout, /Snapshot .*: 4 streams/, backup.stderr);
    await purgeStream(sessions.SHOP.api.connection, "ORDERS");
    const unclear = await run("both.yaml", "relight undo ORDERS --yes");
    assert.equal(unclear.code, 2);
    assert.match(unclear.stderr, /Specify the account: APP\/ORDERS or SHOP\/ORDERS/);
    const foreign = await run("one.yaml", "relight undo SHOP/ORDERS --yes --json", { SECRET: "secret" });
    assert.match(JSON.stringify(summaryOf(foreign)), /no credentials for account SHOP \(only for APP\)/);

    await sessions.SHOP.api.deleteStream("ONLY_SHOP");
    const undone = await run("both.yaml", "relight undo SHOP/ORDERS --yes && relight undo ONLY_SHOP --yes");
    assert.equal(undone.code, 0, undone.stderr);
    assert.deepEqual([await count("APP"), await count("SHOP")], [2, 2]);
    assert.deepEqual((await sessions.SHOP.api.streamNames()).toSorted(), ["ONLY_SHOP", "ORDERS", "TMP"]);
  });

  it("restore an incident into its own account with the command that status prints", async () => {
    await run("both.yaml", "relight backup");
    for (const stream of ["ORDERS", "ONLY_SHOP"]) await sessions.SHOP.api.deleteStream(stream);
    await purgeStream(sessions.APP.api.connection, "ORDERS");
    const status = await run("both.yaml", "relight backup; relight status --json");
    const [command = ""] = /relight restore latest --lost [^`]+/.exec(status.stdout) ?? [];

    const withoutCredentials = await run("one.yaml", `${command} --json`, { SECRET: "secret" });
    assert.match(withoutCredentials.stdout, /ACCOUNT_MISMATCH/);
    const ofBoth = await run("both.yaml", "relight restore latest --lost --if-exists merge --yes");
    assert.match(ofBoth.stderr, /Specify the account: 'APP\/\*' or 'SHOP\/\*'/);
    const restored = await run("both.yaml", command);
    assert.equal(restored.code, 0, restored.stderr);
    assert.deepEqual([await count("APP"), await count("SHOP")], [0, 2]);
    assert.deepEqual((await sessions.APP.api.streamNames()).toSorted(), ["ONLY_APP", "ORDERS", "TMP"]);
  });

  it("give a cluster command the repository of setup's file, unless it goes to other servers", async () => {
    mkdirSync(join(home, "relight"), { recursive: true });
    const own = `context: ${join(home, "APP.json")}\nrepository: ${join(home, "backups")}\nidentity: ${join(home, "key.txt")}\n`;
    writeFileSync(join(home, "relight", "relight.yaml"), own);
    const said = async (...words: string[]): Promise<string> =>
      (await runRelight(home, ["cluster", "plan", ...words])).stderr;
    assert.match(await said(), /^Using ~\/relight\/relight.yaml \(~\/backups/m);
    assert.doesNotMatch(await said("--context", join(home, "SHOP.json")), /relight.yaml/);
    assert.match(await said("--system-context", join(home, "SHOP.json")), /relight.yaml/);
    const [port] = await freePorts(1);
    writeFileSync(join(home, "far.json"), JSON.stringify({ url: `nats://127.0.0.1:${port}` }));
    assert.doesNotMatch(await said("--system-context", join(home, "far.json")), /relight.yaml/);
  });

  it("refuse an unknown key, or warn if flags name the server and no repository of the file is used", async () => {
    writeFileSync(join(home, "typo.yaml"), "context: APP.json\nrepository: backups\nidentity: key.txt\nstreams: TMP\n");
    const named = `-r ${join(home, "backups")} --context ${join(home, "APP.json")}`;
    for (const line of ["backup", `backup ${named}`, "stream ls", "web url"]) {
      const { code, stderr } = await run("typo.yaml", `relight ${line}`);
      assert.deepEqual([code, /typo.yaml:4:1: unknown key "streams"/.test(stderr)], [2, true], `${line}: ${stderr}`);
    }
    const { code, stderr } = await run("typo.yaml", `relight stream ls --context ${join(home, "APP.json")}`);
    assert.equal(code, 0);
    assert.match(stderr, /ignoring the configuration file: .*unknown key "streams"/);
  });

  it("prefer a flag to a variable, and a variable to the file", async () => {
    const variables = { SECRET: "wrong", NATS_USER: "SHOP", NATS_PASSWORD: "secret" };
    const listed = await run("one.yaml", "relight stream ls; relight stream ls --user APP", variables);
    assert.deepEqual(listed.stdout.match(/ONLY_\w+/g), ["ONLY_SHOP", "ONLY_APP"], listed.stderr);
    // Another repository does not get the file's key.
    const other = await run("one.yaml", "relight init </dev/null", { RELIGHT_REPOSITORY: join(home, "other") });
    assert.match(other.stderr, /RELIGHT_PASSWORD/);
  });
});

it("--all-accounts refuses a user on other servers than those of the system account", async () => {
  await using resources = new AsyncDisposableStack();
  const home = mkdtempSync(join(tmpdir(), "relight-mixed-"));
  resources.defer(() => rmSync(home, { recursive: true }));
  const users = (name: string): string => `users: [{user: ${name}, password: secret}]`;
  const config = `accounts: {APP: {jetstream: on, ${users("app")}}, SYS: {${users("sys")}}}, system_account: SYS`;
  const urls = await Array.fromAsync(["one", "two"], async (name) => {
    const { url } = resources.use(await LocalServer.start({ version: "2.15", name, config }));
    const session = resources.use(await openTestSession(url.replace("//", "//app:secret@")));
    await createStream(session.api.connection, { name: "ORDERS" });
    writeFileSync(join(home, `${name}.json`), JSON.stringify({ url, user: "sys", password: "secret" }));
    return url.replace("//", "//app:secret@");
  });
  const place = ["-r", join(home, "backups")];
  await runRelight(home, ["init", "--no-encryption", ...place]);
  const backUp = (system: string): Promise<RelightRun> =>
    runRelight(home, [
      "backup",
      "--all-accounts",
      "-s",
      String(urls[0]),
      "--system-context",
      join(home, system),
      ...place,
    ]);
  const mixed = await backUp("two.json");
  assert.notEqual(mixed.code, 0);
  assert.match(mixed.stdout + mixed.stderr, /system account \(connected to two\) cannot see server one/);
  assert.match((await backUp("one.json")).stdout, /ORDERS/);
});
