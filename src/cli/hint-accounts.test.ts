import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { after, before, describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell, startRelight } from "../../test/support/relight-process.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { fetchWithToken } from "../../test/support/web-token.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";

describe("data loss in the second of two accounts", () => {
  const home = mkdtempSync(join(tmpdir(), "relight-hints-"));
  const resources = new AsyncDisposableStack();
  const sessions = {} as Record<"shop" | "bank", Session>;
  const backup = "relight backup -r both --context shop --account-context bank";
  const placeholder = "<context of account BANK>";

  async function paste(line: string): Promise<string> {
    const { stdout, stderr } = await pasteIntoShell(home, line, {});
    return stdout + stderr;
  }
  const findHint = (output: string, command: string): string =>
    new RegExp(`relight ${command} [^\`\n]*`).exec(output)?.[0] ?? assert.fail(output);

  before(async () => {
    const account = (user: string): string => `{jetstream: on, users: [{user: ${user}, password: secret}]}`;
    const config = `accounts {SHOP ${account("shop")}, BANK ${account("bank")}}`;
    const { url } = resources.use(await LocalServer.start({ version: "2.15", config }));
    const contexts = join(home, "nats", "context");
    mkdirSync(contexts, { recursive: true });
    for (const user of ["shop", "bank"] as const) {
      writeFileSync(join(contexts, `${user}.json`), JSON.stringify({ url, user, password: "secret" }));
      sessions[user] = resources.use(await openTestSession(url.replace("//", `//${user}:secret@`)));
      await createStream(sessions[user].api.connection, { name: "ORDERS", subjects: ["orders"] });
      await publishAll(sessions[user].api.connection, [{ subject: "orders", payload: user }]);
    }
    const backups = `${backup}; relight backup -r single --context bank`;
    await paste(`relight init --no-encryption -r both; relight init --no-encryption -r single; ${backups}`);
    await purgeStream(sessions.bank.api.connection, "ORDERS");
    await paste(backups);
  });
  after(async () => {
    await resources.disposeAsync();
    rmSync(home, { recursive: true });
  });

  for (const command of ["snapshots", "snapshots BANK/ORDERS", "show", "status", "release BANK/ORDERS --dry-run"]) {
    it(`${command} passes a typed context on only if the repository has one account`, async () => {
      const output = await paste(`relight ${command} -r both --context shop`);
      assert.ok(findHint(output, "(?:undo|restore)").includes(`--context ${placeholder}`), output);
      assert.doesNotMatch(output, /--context shop/);
      const ofOneAccount = await paste(`relight ${command} -r single --context bank`);
      assert.match(findHint(ofOneAccount, "(?:undo|restore)"), /--context bank/);
    });
  }

  it("without a connection, hints have a placeholder only if the repository has several accounts", async () => {
    for (const command of ["snapshots", "status"]) {
      const undo = findHint(await paste(`relight ${command} -r both`), "undo");
      assert.equal(undo, `relight undo BANK/ORDERS -r both --context ${placeholder}`);
    }
    assert.equal(findHint(await paste("relight snapshots -r single"), "undo"), "relight undo BANK/ORDERS -r single");
  });

  for (const command of ["backup", "snapshots", "status"]) {
    it(`the undo that ${command} suggests keeps the configuration file`, async () => {
      writeFileSync(join(home, "agent.yaml"), "repository: both\ncontext: [shop, bank]\n");
      const undo = findHint(await paste(`relight ${command} --agent-config agent.yaml`), "undo");
      assert.equal(undo.split("--agent-config").length, 2, undo);
      assert.match(await paste(`${undo} --dry-run`), /Target: account BANK/);
    });
  }

  it("--lost merges into the other account only if the streams are named with their account", async () => {
    const merge = (rest: string) => paste(`relight restore latest ${rest} --lost --if-exists merge --dry-run -r both`);
    assert.match(await merge("--context shop"), /the lost streams belong to BANK, but you are connected to/);
    assert.match(await merge("--context bank"), /Target: account BANK/);
    assert.match(await merge("'BANK/*' --context shop"), /Target: account SHOP/);
  });

  it("piped snapshots have all columns despite their notes", async () => {
    assert.match(await paste("relight snapshots -r both"), /^Snapshot +Time \(UTC\) +Age +Streams +Added +Notes$/m);
  });

  for (const [further, expected] of [
    [["--account-context", "bank"], "--context bank"],
    [[], `--context '${placeholder}'`],
  ] as const) {
    it(`relight web suggests ${expected}, and never the first user's context`, async () => {
      const { child, ended } = startRelight(home, [
        "web",
        "--listen",
        "0",
        "-r",
        join(home, "both"),
        "--context",
        "shop",
        ...further,
      ]);
      try {
        const [output] = await Promise.race([
          once(child.stdout as Readable, "data"),
          ended.then(({ stderr }) => assert.fail(stderr)),
        ]);
        const address = String(output).trim();
        const overview = await (await fetchWithToken(home, `${address}api/overview`)).text();
        assert.ok(findHint(overview, "undo").includes(placeholder), overview);
        const body = JSON.stringify({ account: "BANK", stream: "ORDERS", at: null, replace: true });
        const { command } = await (
          await fetchWithToken(home, `${address}api/restore/plan`, { method: "POST", body })
        ).json();
        assert.ok(command.endsWith(expected), command);
        assert.doesNotMatch(overview + command, /--context shop/);
      } finally {
        child.kill();
        await ended;
      }
    });
  }

  it("the hints of backup and release lead to a restore into that account", async () => {
    const report = await paste(backup);
    assert.match(findHint(report, "undo"), /BANK\/ORDERS -r both --context bank$/);
    const restore = findHint(await paste(findHint(report, "release")), "restore");
    const output = await paste(restore.replace(placeholder, "bank"));
    assert.equal((await sessions.bank.api.findStream("ORDERS_BEFORE"))?.state.messages, 1, output);
    assert.deepEqual(await sessions.shop.api.streamNames(), ["ORDERS"]);
  });

  it("status names the account, until release reports that it cleared the alarm", async () => {
    assert.match(await paste("relight release ORDERS -r single --dry-run"), /^Would clear any data loss alarms/m);
    assert.match(await paste("relight status -r single"), /^Data loss in BANK\/ORDERS\.\n/);
    assert.match(await paste("relight release ORDERS -r single"), /^Cleared any data loss alarms for BANK\/ORDERS\.$/m);
    assert.doesNotMatch(await paste("relight status -r single"), /data loss/i);
  });
});
