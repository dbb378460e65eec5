import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";

// The file of `relight setup` names account SHOP. The selected context is that of BANK, which has the same streams.
describe("flags that the configuration file supplies", () => {
  const home = mkdtempSync(join(tmpdir(), "relight-supplied-"));
  const file = join(home, "relight", "relight.yaml");
  const resources = new AsyncDisposableStack();
  const sessions = {} as Record<"shop" | "bank", Session>;
  const settings = ["context: shop", `repository: ${home}/backups`, `password_file: ${home}/password`, "site: prod"];

  async function paste(line: string, variables = {}): Promise<string> {
    const { stdout, stderr } = await pasteIntoShell(home, line, variables);
    return stdout + stderr;
  }
  const findHint = (output: string, command: string): string =>
    new RegExp(`relight ${command} [^\`\n]*`).exec(output)?.[0] ?? assert.fail(output);
  const counts = (stream: string): Promise<readonly (number | undefined)[]> =>
    Array.fromAsync([sessions.shop, sessions.bank], async ({ api }) => (await api.findStream(stream))?.state.messages);

  before(async () => {
    const account = (user: string): string => `{jetstream: on, users: [{user: ${user}, password: secret}]}`;
    const config = `accounts {SHOP ${account("shop")}, BANK ${account("bank")}}`;
    const { url } = resources.use(await LocalServer.start({ version: "2.15", config }));
    for (const directory of ["nats/context", "relight"]) mkdirSync(join(home, directory), { recursive: true });
    for (const user of ["shop", "bank"] as const) {
      writeFileSync(join(home, `nats/context/${user}.json`), JSON.stringify({ url, user, password: "secret" }));
      sessions[user] = resources.use(await openTestSession(url.replace("//", `//${user}:secret@`)));
      for (const name of ["A", "B"]) {
        await createStream(sessions[user].api.connection, { name, subjects: [name] });
        await publishAll(sessions[user].api.connection, [{ subject: name, payload: user }]);
      }
    }
    writeFileSync(join(home, "nats/context.txt"), "bank");
    writeFileSync(join(home, "password"), "secret", { mode: 0o600 });
    writeFileSync(file, settings.join("\n"));
    await paste("relight init && relight backup");
    for (const { api } of Object.values(sessions)) await purgeStream(api.connection, "A");
    await using agent = new AgentProcess(home, file, [...settings, "listen: 127.0.0.1:0", "drill: false"]);
    const { hint = "" } = await agent.says("alarm", /SHOP\/A/);
    assert.match(hint, /undo SHOP\/A --site prod --repository \S+ --password-file \S+ --context shop`/);
    await eventually(async () => assert.match(await paste("relight status --json"), /--context shop/), 200);
    await agent.stop();
  });
  after(async () => {
    await resources.disposeAsync();
    rmSync(home, { recursive: true });
  });

  it("stay in the status if a variable overrides the file, and in JSON", async () => {
    const variables = { NATS_CONTEXT: "bank" };
    const undo = findHint(await paste("relight status", variables), "undo");
    assert.equal(undo, "relight undo SHOP/A --site prod --context shop");
    assert.match(await paste(`${undo} --dry-run`, variables), /Target: account SHOP/);
    assert.equal(
      findHint(await paste("relight status --json -r backups"), "undo"),
      "relight undo SHOP/A --site prod -r backups --context shop",
    );
  });

  it("stay in the status if the file has another user than the agent, or several", async () => {
    for (const contexts of ["bank", "[bank, shop]"]) {
      writeFileSync(join(home, "other.yaml"), [`context: ${contexts}`, ...settings.slice(1)].join("\n"));
      const variables = { RELIGHT_CONFIG: join(home, "other.yaml") };
      const undo = findHint(await paste("relight status", variables), "undo");
      assert.equal(undo, "relight undo SHOP/A --site prod --context shop");
      assert.match(await paste(`${undo} --dry-run`, variables), /Target: account SHOP/);
    }
  });

  for (const [variables, kept] of [
    [{}, ""],
    [{ RELIGHT_REPOSITORY: "elsewhere" }, " -r backups"],
    [{ RELIGHT_PASSWORD: "wrong" }, " --password-file password"],
    [{ RELIGHT_CONFIG: "" }, " -r backups --password-file password"],
  ] as const) {
    it(`are not repeated from the command line, except with ${JSON.stringify(variables)}`, async () => {
      const output = await paste("relight snapshots -r backups --password-file password --context shop", variables);
      const undo = findHint(output, "undo");
      assert.equal(undo, `relight undo SHOP/A${kept} --context shop`);
      assert.match(await paste(`${undo} --dry-run`, variables), /Target: account SHOP/);
    });
  }

  it("are left out of the status, whose undo then restores into the file's account", async () => {
    const undo = findHint(await paste("relight status"), "undo");
    assert.equal(undo, "relight undo SHOP/A");
    await paste(`${undo} --yes`);
    assert.deepEqual(await counts("A"), [1, 0]);
  });

  it("are named with the file in a command that would use the selected context instead", async () => {
    await publishAll(sessions.shop.api.connection, [{ subject: "B", payload: "newer" }]);
    const replaced = await paste("relight restore latest B --if-exists replace --yes --safety-dir safety");
    const restore = findHint(replaced.slice(replaced.indexOf("Not restored")), "stream restore");
    const output = await paste(restore);
    const added = await Array.fromAsync(
      [sessions.shop, sessions.bank],
      async ({ api }) => (await api.streamNames()).length - 2,
    );
    assert.deepEqual(added, [1, 0], restore + output);
  });
});

it("the status leaves out the keys of all accounts, and its commands restore into each account", widens, async () => {
  await using site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP", "BANK"] });
  const home = join(site.directory, "home");
  mkdirSync(home);
  const paste = async (line: string): Promise<string> => (await pasteIntoShell(home, `exec 2>&1; ${line}`, {})).stdout;
  const streams = ["SHOP/A", "SHOP/B", "BANK/A", "BANK/B"] as const;
  for (const stream of streams) await addStream(site, stream, 5);
  const keys = `--all-accounts --system-creds ${site.systemCreds} --signing-keys ${site.signingKeys}`;
  await paste(`relight setup --yes -s ${site.url} -r backups ${keys} --listen 127.0.0.1:0`);
  await using agent = new AgentProcess(home, join(home, "relight/relight.yaml"), undefined);
  for (const lost of [["BANK/A"], streams]) {
    for (const [account = "", stream = ""] of lost.map((name) => name.split("/")))
      await purgeStream(await site.connect(account), stream);
    await paste("relight backup");
    await eventually(async () => assert.match(await paste("relight status --json"), /--signing-keys/), 500);
    const [command = ""] = /relight (?:undo|restore) [^`]+/.exec(await paste("relight status")) ?? [];
    assert.doesNotMatch(command, /--server|--site|--system-creds|--signing-keys/);
    const output = await paste(`${command} --yes`);
    for (const stream of lost)
      assert.match(output, new RegExp(`^Restored:\\n(?:  .*\\n)*  (?:${stream}|${stream.slice(5)}): 5 messages`, "m"));
  }
  await agent.stop();
});
