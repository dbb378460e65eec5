import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { addStream, awaitMessages, publishTo } from "../../test/support/site/fill-site.ts";
import { writeSeed } from "../../test/support/site/site-keys.ts";
import { type SiteChoices, TestSite } from "../../test/support/site/test-site.ts";
import { commandsIn } from "../hints/read-hint.ts";
import type { StatusJson } from "../results/status-json.ts";
import { userLine } from "../web/server/access/passwords.ts";
import type { JobDocument, RestorePlanDocument } from "../web/server/api.ts";

const anyKey = /A[A-Z2-7]{55}/;
const allAccounts = ["all_accounts: true", "signing_keys: nkeys"];

async function startSite(choices: SiteChoices) {
  const stack = new AsyncDisposableStack();
  const site = stack.use(await TestSite.start({ version: "2.15", ...choices }));
  const repository = join(site.directory, "repository");
  const file = join(site.directory, "relight.yaml");
  const relight = (...args: string[]) => runRelight(site.directory, args);
  await relight("init", "-r", repository, "--no-encryption");
  const usual = [`server: ${site.url}`, "system_creds: sys.creds", "repository: repository", "listen: 0"];
  const start = (more: readonly string[], path = file): AgentProcess =>
    stack.use(
      new AgentProcess(site.directory, path, [
        ...usual,
        ...(/drill:/.test(`${more}`) ? [] : ["drill: false"]),
        ...more,
      ]),
    );
  const status = async (): Promise<StatusJson> =>
    JSON.parse((await relight("status", "-r", repository, "--json")).stdout);
  /** Waits until all is safe with these streams, each with its number of messages. */
  const isSafe = (...streams: string[]): Promise<void> =>
    eventually(async () => {
      const now = await status();
      const found = now.streams.map((one) => `${one.account_name}/${one.stream} ${one.note || one.messages}`);
      assert.deepEqual([now.state, found], ["safe", streams], now.headline.join(" "));
    }, 1_000);
  return { site, file, relight, start, status, isSafe, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

describe("an agent with a user of the system account", { concurrency: 2 }, () => {
  it("finds new accounts, follows them, and names one that it cannot read until its key is there", async () => {
    await using story = await startSite({ accounts: ["SHOP", { name: "TMP", key: "none" }] });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "TMP/JUNK"] as const) await addStream(site, path, 5);
    const targets = ['exclude: ["TMP/*"]', "rpo: 10m", 'targets: {"NEW*/*": {rpo: 30s}}'];
    const agent = story.start([...allAccounts, ...targets]);
    await story.isSafe("SHOP/ORDERS 5");
    await site.addAccount("NEWS");
    await addStream(site, "NEWS/FEED", 2);
    await agent.says("following", /NEWS\/FEED/);
    const bank = await site.addAccount({ name: "BANK", key: "none" });
    await addStream(site, "BANK/LEDGER", 3);
    await agent.says("alarm", /^cannot access account BANK/);
    const { state, headline } = await story.status();
    assert.deepEqual([state, headline[0]], ["wrong", "Account BANK cannot be backed up."]);
    assert.match(headline.join(" "), /Unprotected: BANK\/LEDGER/);
    assert.doesNotMatch(headline.join(" "), /\bprotected/);
    const checked = await story.relight("agent", "--agent-config", story.file, "--check");
    assert.match(checked.stdout, /will back up 2 streams in NEWS and SHOP\nFAILED {2}account BANK: no signing key/);
    await writeSeed(site.signingKeys, bank.signingKey);
    await story.isSafe("BANK/LEDGER 3", "NEWS/FEED 2", "SHOP/ORDERS 5");
    await agent.says("alarm-ended", /BANK/);
    assert.equal(agent.lines.filter(({ type }) => type === "alarm").length, 1);
    // The `account` field holds the public key, like the metric label. All other output uses the account name.
    const log = JSON.stringify(agent.lines, (key, value) => (key === "account" ? undefined : value));
    assert.doesNotMatch(log + checked.stdout, anyKey);
  });

  it("sends one alarm for a wrong directory of keys, and keeps the arguments of a credentials command to itself", async () => {
    const names = ["A", "B", "C"];
    await using story = await startSite({ accounts: names.map((name) => ({ name, key: "none" as const })) });
    const { site } = story;
    for (const name of names) await addStream(site, `${name}/ORDERS`, 5);
    const command = `credentials_command: cat "${site.directory}/$1.creds"`;
    const agent = story.start([...allAccounts, command, "rpo: 1m"]);
    await agent.says("alarm", /^cannot access or back up 3 accounts \(A, B and C\)/);
    for (const name of names) await site.credsFile(name);
    await agent.says("alarm-ended", /cannot access/);
    await story.isSafe(...names.map((name) => `${name}/ORDERS 5`));
    assert.equal(agent.lines.filter(({ type }) => type === "alarm").length, 1);
    await jsRequest(await site.connect("B"), "STREAM.DELETE.ORDERS");
    const [undo = ""] = commandsIn((await agent.says("alarm", /^B\/ORDERS/)).hint ?? "");
    assert.doesNotMatch(undo, /cat /);
    const { code, stderr } = await pasteIntoShell(site.directory, `${undo} --yes`, {});
    assert.equal(code, 0, undo + stderr);
    await awaitMessages(site, "B/ORDERS", 5);
  });

  it("undoes losses by the command in an alarm, with RELIGHT_CONFIG, and on the page", async () => {
    await using story = await startSite({ accounts: ["SHOP", "BANK"] });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "BANK/ORDERS"] as const) await addStream(site, path, 5);
    writeFileSync(join(site.directory, "users"), await userLine("alice", "correct horse"));
    const agent = story.start([...allAccounts, "rpo: 1m", "web: {users_file: users, allow: [restore]}"]);
    const undo = async (how: (hint: string) => Promise<void>): Promise<void> => {
      await story.isSafe("BANK/ORDERS 5", "SHOP/ORDERS 5");
      const seen = agent.lines.length;
      await jsRequest(await site.connect("SHOP"), "STREAM.DELETE.ORDERS");
      await how((await agent.says("alarm", /^SHOP\/ORDERS/, seen)).hint ?? "");
      await awaitMessages(site, "SHOP/ORDERS", 5);
      await agent.says("alarm-ended", /SHOP\/ORDERS/, seen);
    };
    const paste = async (line: string, variables = {}): Promise<void> => {
      const { code, stdout, stderr } = await pasteIntoShell(site.directory, line, variables);
      assert.equal(code, 0, line + stdout + stderr);
    };
    await undo(async (hint) => {
      const [command, release] = commandsIn(hint);
      assert.doesNotMatch(hint, anyKey);
      await paste(`${release} --dry-run`);
      await paste(`${command} --yes`);
    });
    await undo(() => paste("relight undo SHOP/ORDERS --yes && relight backup", { RELIGHT_CONFIG: story.file }));
    await undo(async () => {
      const page = await agent.webUrl();
      const headers = { cookie: "" };
      const ask = async <Answer>(path: string, body?: object): Promise<Answer> => {
        const request = body ? { method: "POST", body: JSON.stringify(body) } : {};
        const response = await fetch(`${page}api/${path}`, { headers, ...request });
        headers.cookie ||= response.headers.get("set-cookie")?.split(";")[0] ?? "";
        return (await response.json()) as Answer;
      };
      await ask("session", { user: "alice", password: "correct horse" });
      const request = { account: site.account("SHOP").key, stream: "ORDERS" };
      const { plan, confirm, ...shown } = await ask<RestorePlanDocument>("undo/plan", request);
      assert.doesNotMatch(JSON.stringify(shown), anyKey);
      const { id } = await ask<JobDocument>("restore", { plan, confirm });
      await eventually(async () => assert.equal((await ask<JobDocument>(`jobs/${id}`)).state, "done"), 500);
    });
  });

  it("drills the whole site after its streams, and other commands take its keys from the file", async () => {
    await using story = await startSite({ accounts: ["SHOP"] });
    const { site, file } = story;
    for (const path of ["SHOP/ORDERS", "SHOP/TMP"] as const) await addStream(site, path, 5);
    const agent = story.start([...allAccounts, "exclude: TMP", "drill: {every: 7d}"]);
    await agent.says("drill", /^drill passed: restored the whole site \(1 stream\)/);
    await agent.stop();
    await site.wipe();
    const commands = [
      "relight drill restore latest --all-accounts",
      `relight restore latest --all-accounts --yes --server ${site.url}`,
    ];
    const { code, stdout, stderr } = await pasteIntoShell(site.directory, commands.join(" && "), {
      RELIGHT_CONFIG: file,
    });
    assert.equal(code, 0, stdout + stderr);
    await awaitMessages(site, "SHOP/ORDERS", 5);
  });

  it("calls nothing safe while it leaves accounts out, unless the file excludes them", async () => {
    await using story = await startSite({ accounts: ["SHOP", "BANK"] });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "BANK/LEDGER"] as const) await addStream(site, path, 5);
    const creds = `creds: ${await site.credsFile("SHOP")}`;
    const agent = story.start([creds]);
    await agent.says("alarm", /not configured to back up account BANK \(1 stream\)/);
    const { state, headline } = await story.status();
    assert.equal(state, "late");
    assert.doesNotMatch(headline.join(" "), /\bprotected/);
    await agent.stop();
    await story.start([creds, 'exclude: ["BANK/*"]']).says("alarm-ended");
    await story.isSafe("SHOP/ORDERS 5");
  });

  it("checks a name without a domain against all domains", async () => {
    await using story = await startSite({ leaf: true, accounts: [{ name: "SHOP", leaf: true }] });
    const { site, file } = story;
    for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL"] as const) await addStream(site, path, 1);
    const check = async (name: string): Promise<string> => {
      const usual = [`server: ${site.url}`, "system_creds: sys.creds", "repository: repository", ...allAccounts];
      writeFileSync(file, [...usual, `include: [${name}]`, "exclude: [SHOP/TILL]"].join("\n"));
      return (await story.relight("agent", "--agent-config", file, "--check")).stdout;
    };
    assert.match(
      await check("SHOP/ORDERS"),
      /stream names: every configured name and pattern matches a stream\n.*1 stream excluded\n/,
    );
    assert.match(await check("SHOP/ORDRES"), /no stream matches SHOP\/ORDRES; did you mean SHOP\/ORDERS\?/);
  });

  it("in shards, sends one alarm for a domain that is gone, and one for a site that is gone", async () => {
    await using story = await startSite({ leaf: true, accounts: [{ name: "SHOP", leaf: true }, "BANK"] });
    const { site } = story;
    for (const path of ["SHOP/ORDERS", "SHOP/leaf/TILL", "BANK/A", "BANK/B"] as const) await addStream(site, path, 1);
    const agents = ["0/2", "1/2"].map((shard, index) =>
      story.start([...allAccounts, "rpo: 1m", `shard: ${shard}`], `${story.file}.${index}`),
    );
    const alarms = (): readonly string[] =>
      agents.flatMap(({ lines }) => lines.filter(({ type }) => type === "alarm").map(({ text }) => text));
    await publishTo(site, "SHOP/leaf/TILL", 1);
    await story.isSafe("BANK@hub/A 1", "BANK@hub/B 1", "SHOP@hub/ORDERS 1", "SHOP@leaf/TILL 2");
    await site.servers.at(-1)?.kill();
    await eventually(async () => assert.doesNotMatch((await story.status()).headline.join(" "), /\bprotected/), 1_000);
    await eventually(() => assert.match(alarms().join("\n"), /SHOP@leaf.*domain leaf did not respond/));
    await site.halt();
    await eventually(() => assert.match(alarms().join("\n"), /the agent has not backed up .*Cause: .*connect/));
    assert.equal(alarms().filter((text) => !text.startsWith("the cluster")).length, 2, alarms().join("\n"));
  });
});
