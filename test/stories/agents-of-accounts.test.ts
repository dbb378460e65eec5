import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { valuesText } from "../../src/cli/setup/service-files.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { type RelightRun, runRelight } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { TestSite } from "../support/site/test-site.ts";
import { widens } from "../support/tested-versions.ts";

/** A server with two accounts that have a stream, and one without. Each has a context. */
async function twoAccounts() {
  const site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP", "BANK", "EMPTY"] });
  const at = (name: string): string => join(site.directory, name);
  for (const stream of ["SHOP/ORDERS", "BANK/ENTRIES"] as const) await addStream(site, stream, 5);
  for (const name of ["SHOP", "BANK", "EMPTY"])
    await writeFile(at(`${name}.json`), JSON.stringify({ url: site.url, creds: await site.credsFile(name) }));
  const run = (...words: readonly string[]): Promise<RelightRun> => runRelight(site.directory, words);
  const fileFor = (...names: readonly string[]): readonly string[] => [
    `context: [${names.map((name) => at(`${name}.json`)).join(", ")}]`,
    `repository: ${at("backups")}`,
    "rpo: 20s",
    "drill: false",
    "listen: 127.0.0.1:0",
  ];
  return { at, run, fileFor, site, home: site.directory, [Symbol.asyncDispose]: () => site[Symbol.asyncDispose]() };
}

describe("several accounts of one site", { concurrency: true }, () => {
  it("get one agent from setup", async () => {
    await using accounts = await twoAccounts();
    const { at, run } = accounts;
    const setup = ["setup", "--yes", "--context", at("SHOP.json"), "-r", at("backups"), "--account-context"];
    await cp(at("SHOP.json"), at("AGAIN.json"));
    for (const [more, told] of [
      [[at("EMPTY.json")], /EMPTY.json: account \w+ has no streams/],
      [[at("AGAIN.json")], /AGAIN.json: another context already uses account/],
      [[at("BANK.json"), "--context", at("BANK.json")], /--context can only be specified once/],
    ] as const) {
      assert.match((await run(...setup, ...more)).stderr, told);
      assert.equal(existsSync(at("relight/relight.yaml")), false);
    }
    const { code, stdout, stderr } = await run(...setup, at("BANK.json"));
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /2 streams, 10 messages/);
    assert.equal((await run(...setup, at("BANK.json"))).code, 0);
    assert.match((await run(...setup, at("OTHER.json"))).stderr, /the specified account does not match/);
    const values = valuesText(await readFile(at("relight/relight.yaml"), "utf8"));
    assert.match(values, /context-2\.json=\S+BANK\.json.*- context\.json\s+- context-2\.json/s);
  });

  it("raise an alarm if each has its own agent, of which only one works", widens, async () => {
    await using accounts = await twoAccounts();
    const { at, run, home, fileFor } = accounts;
    assert.equal((await run("init", "--no-encryption", "-r", at("backups"))).code, 0);
    await using first = new AgentProcess(home, at("shop.yaml"), fileFor("SHOP"));
    await first.says("backup");
    await using same = new AgentProcess(home, at("same.yaml"), fileFor("SHOP"));
    await using second = new AgentProcess(home, at("bank.yaml"), fileFor("BANK"));
    await second.says("waiting");
    await eventually(async () => {
      const { code, stdout } = await run("agent", "--check", "--agent-config", at("bank.yaml"));
      assert.match(stdout, /NOTE +streams: the previous agent for this site did not back up\s+\w+\/ENTRIES/);
      assert.equal(code, 0);
    }, 1_000);

    await second.says("warning", /no agent is backing up \w+\/ENTRIES/);
    await eventually(async () => {
      const { code, stdout } = await run("status", "--agent-config", at("bank.yaml"));
      assert.match(stdout, /no agent is backing up/);
      assert.equal(code, 1);
    }, 5_000);
    await first.says("alarm", /^no agent is backing up \w+\/ENTRIES: /);
    assert.deepEqual(
      same.lines.filter(({ type }) => type === "warning"),
      [],
    );

    await Promise.all([same.stop(), second.stop()]);
    first.configure(fileFor("SHOP", "BANK"));
    first.signal("SIGHUP");
    await first.says("alarm-ended", /no agent is backing up/);
  });

  it("raise an alarm if only one shard has the second account", widens, async () => {
    await using accounts = await twoAccounts();
    const { at, run, home, fileFor, site } = accounts;
    // The account's key decides the shard of a stream, so one of many must be the other shard's.
    for (let index = 0; index < 24; index++) await addStream(site, `BANK/MORE${index}`, 1);
    assert.equal((await run("init", "--no-encryption", "-r", at("backups"))).code, 0);
    await using first = new AgentProcess(home, at("0.yaml"), [...fileFor("SHOP"), "shard: 0/2"]);
    await first.says("working", /for all shards/);
    await using second = new AgentProcess(home, at("1.yaml"), [...fileFor("SHOP", "BANK"), "shard: 1/2"]);
    await second.says("warning", /^no agent is backing up/);
    await first.says("alarm", /^no agent is backing up/);
  });
});
