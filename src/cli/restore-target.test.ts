import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { jsRequest } from "../../test/support/js-request.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell, type RelightRun, runRelight, summaryOf } from "../../test/support/relight-process.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import type { RestorePlan } from "../restore/plan/restore-plan.ts";

type Tenant = "shop" | "bank";

describe("a configuration with all accounts and one context for each", () => {
  const home = mkdtempSync(join(tmpdir(), "relight-tenants-"));
  const configuration = join(home, "relight", "relight.yaml");
  const resources = new AsyncDisposableStack();
  const sessions = {} as Record<Tenant, Session>;

  const relight = (line: string): Promise<RelightRun> => runRelight(home, line.split(" "));
  async function succeed(line: string): Promise<RelightRun> {
    const run = await relight(line);
    assert.equal(run.code, 0, run.stdout + run.stderr);
    return run;
  }

  async function payloads(tenant: Tenant, stream: string): Promise<string[]> {
    const { api } = sessions[tenant];
    const { first_seq: first, messages } = (await api.streamInfo(stream)).state;
    return await Array.fromAsync({ length: messages }, async (_, index) => {
      type Stored = { message: { data: string } };
      const { message } = await jsRequest<Stored>(api.connection, `STREAM.MSG.GET.${stream}`, { seq: first + index });
      return atob(message.data);
    });
  }

  before(async () => {
    const user = (name: string): string => `users: [{user: ${name}, password: secret}]`;
    const config = `system_account: SYS, accounts {
      SHOP {jetstream: on, ${user("shop")}}, BANK {jetstream: on, ${user("bank")}}, SYS {${user("sys")}}}`;
    const { url } = resources.use(await LocalServer.start({ version: "2.15", config }));
    const contexts = join(home, "nats", "context");
    mkdirSync(contexts, { recursive: true });
    for (const name of ["shop", "bank", "sys"])
      writeFileSync(join(contexts, `${name}.json`), JSON.stringify({ url, user: name, password: "secret" }));
    for (const tenant of ["shop", "bank"] as const) {
      sessions[tenant] = resources.use(await openTestSession(url.replace("//", `//${tenant}:secret@`)));
      const { connection } = sessions[tenant].api;
      for (const name of ["PURGED", "REPLACED", "GUARDED"]) {
        await createStream(connection, { name, subjects: [name] });
        await publishAll(connection, [{ subject: name, payload: tenant }]);
      }
    }
    for (const name of ["LOANS", "REFRESHED"])
      await createStream(sessions.bank.api.connection, { name, subjects: [name] });
    await publishAll(sessions.bank.api.connection, [{ subject: "LOANS", payload: "bank" }]);
    mkdirSync(join(home, "relight"));
    writeFileSync(
      configuration,
      "context: [shop, bank]\nsystem_context: sys\nall_accounts: true\nrepository: backups\n",
    );
    await succeed("init --no-encryption");
    await succeed("backup");
  });
  after(async () => {
    await resources.disposeAsync();
    rmSync(home, { recursive: true });
  });

  it("undoes a purge in the stream's own account, with the command that the backup prints", async () => {
    await purgeStream(sessions.bank.api.connection, "PURGED");
    const backup = await relight("backup --context shop");
    const [, printed] = /^ +relight (undo .*)$/m.exec(backup.stdout + backup.stderr) ?? [];
    assert.equal(printed, "undo BANK/PURGED", backup.stdout + backup.stderr);
    const { stdout } = await succeed(`${printed} --yes --verbose`);
    assert.match(stdout, /^Target: account BANK$/m);
    assert.doesNotMatch(stdout, /^Source:/m);
    assert.match(stdout, /relight restore \S+ BANK\/PURGED --if-exists replace --dry-run$/m);
    assert.deepEqual([await payloads("bank", "PURGED"), await payloads("shop", "PURGED")], [["bank"], ["shop"]]);
  });

  it("replaces the stream of the named account", async () => {
    await publishAll(sessions.bank.api.connection, [{ subject: "REPLACED", payload: "unwanted" }]);
    await succeed("restore latest BANK/REPLACED --if-exists replace");
    assert.deepEqual([await payloads("bank", "REPLACED"), await payloads("shop", "REPLACED")], [["bank"], ["shop"]]);
  });

  it("does not choose between accounts that have a stream of the same name", async () => {
    const run = await relight("restore latest GUARDED --if-exists replace --json");
    assert.equal(run.code, 2);
    assert.match(JSON.stringify(summaryOf(run)), /(BANK|SHOP)\/GUARDED or (BANK|SHOP)\/GUARDED/);
  });

  it("restores into another account if --context names it", async () => {
    const { stdout } = await succeed("restore latest BANK/GUARDED --as COPY --context shop");
    assert.match(stdout, /^Source: account BANK\nTarget: account SHOP$/m);
    assert.deepEqual(await payloads("shop", "COPY"), ["bank"]);
    assert.equal(await sessions.bank.api.findStream("COPY"), undefined);
  });

  it("takes another account's stream only with its prefix, which the refusal's command has", async () => {
    const refused = await relight("restore latest LOANS --context shop");
    assert.match(refused.stderr, /from account BANK, but you are connected to account SHOP/);
    const undo = await relight("undo LOANS --context shop --yes");
    assert.match(undo.stderr, /run: relight undo BANK\/LOANS --context shop/);
    assert.equal(await sessions.shop.api.findStream("LOANS"), undefined);
    const pasted = await pasteIntoShell(home, /run: (relight .*)/.exec(refused.stderr)?.[1] ?? "false", {});
    assert.equal(pasted.code, 0, pasted.stderr);
    assert.deepEqual(await payloads("shop", "LOANS"), ["bank"]);
  });

  it("refuses another account of a named target site, unless that site has no other", async () => {
    const config = `accounts {
      TEST {jetstream: on, users: [{user: test, password: secret}]}
      DEMO {jetstream: on, users: [{user: demo, password: secret}]}}`;
    await using staging = await LocalServer.start({ version: "2.15", config });
    const on = (user: string, line: string): Promise<RelightRun> =>
      pasteIntoShell(home, `relight ${line} -s ${staging.url} --user ${user} --password secret`, {
        RELIGHT_CONFIG: "",
        RELIGHT_REPOSITORY: join(home, "relight", "backups"),
      });
    await using test = await openTestSession(staging.url.replace("//", "//test:secret@"));
    await createStream(test.api.connection, { name: "OWN", subjects: ["OWN"] });
    const backup = await on("test", "backup --site staging");
    assert.equal(backup.code, 0, backup.stderr);
    const refresh = "restore latest REFRESHED --if-exists replace --site site-1 --to-site staging";
    assert.match((await on("demo", refresh)).stderr, /from account BANK, but you are connected to account DEMO/);
    const accepted = await on("test", `${refresh} --dry-run`);
    assert.equal(accepted.code, 0, accepted.stderr);
  });

  it("takes --context for the first of several users if the system account is on the command line", async () => {
    const flags = "--context shop --account-context bank --system-context sys --dry-run --json";
    for (const extra of ["", " --all-accounts"]) {
      const run = await succeed(`restore latest BANK/GUARDED --if-exists replace ${flags}${extra}`);
      const [result] = summaryOf(run).streams as [{ plan: RestorePlan }];
      assert.equal(result.plan.target?.account, "BANK");
    }
  });

  it("refuses a connection to another account that no flag has chosen", async () => {
    const variables = {
      RELIGHT_CONFIG: "",
      RELIGHT_REPOSITORY: join(home, "relight", "backups"),
      NATS_CONTEXT: "shop",
    };
    for (const line of [
      "undo BANK/GUARDED --yes",
      "restore latest BANK/GUARDED --if-exists replace",
      "undo BANK/GUARDED --cancel",
    ]) {
      const run = await pasteIntoShell(home, `relight ${line} --json`, variables);
      assert.equal((summaryOf(run).error as { code: string }).code, "ACCOUNT_MISMATCH", line);
    }
    assert.deepEqual(await payloads("shop", "GUARDED"), ["shop"]);
  });

  it("undoes in the named account although the shell has exported another context", async () => {
    await purgeStream(sessions.bank.api.connection, "GUARDED");
    const run = await pasteIntoShell(home, "relight undo BANK/GUARDED --yes", { NATS_CONTEXT: "shop" });
    assert.equal(run.code, 0, run.stderr);
    assert.deepEqual([await payloads("bank", "GUARDED"), await payloads("shop", "GUARDED")], [["bank"], ["shop"]]);
  });
});

it("an invalid configuration fails a cluster command, unless a flag names the server", async (t) => {
  const home = mkdtempSync(join(tmpdir(), "relight-invalid-"));
  t.after(() => rmSync(home, { recursive: true }));
  mkdirSync(join(home, "relight"), { recursive: true });
  writeFileSync(join(home, "relight", "relight.yaml"), "context: [prod\n");
  const codeOf = async (...flags: string[]): Promise<string> =>
    (summaryOf(await runRelight(home, ["cluster", "status", "--json", ...flags])).error as { code: string }).code;
  assert.equal(await codeOf(), "CONFIGURATION_INVALID");
  const [unused] = await freePorts(1);
  assert.equal(await codeOf("--server", `nats://127.0.0.1:${unused}`), "CONNECT_FAILED");
});
