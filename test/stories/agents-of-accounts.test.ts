import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { valuesText } from "../../src/cli/setup/service-files.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { type RelightRun, runRelight } from "../support/relight-process.ts";
import { addStream } from "../support/site/fill-site.ts";
import { TestSite } from "../support/site/test-site.ts";

/** A server with two accounts, each with a stream and a context. */
async function twoAccounts() {
  const site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP", "BANK"] });
  const at = (name: string): string => join(site.directory, name);
  for (const stream of ["SHOP/ORDERS", "BANK/ENTRIES"] as const) await addStream(site, stream, 5);
  for (const name of ["SHOP", "BANK"])
    await writeFile(at(`${name}.json`), JSON.stringify({ url: site.url, creds: await site.credsFile(name) }));
  const run = (...words: readonly string[]): Promise<RelightRun> => runRelight(site.directory, words);
  return { at, run, home: site.directory, [Symbol.asyncDispose]: () => site[Symbol.asyncDispose]() };
}

describe("several accounts of one site", () => {
  it("get one agent from setup", async () => {
    await using accounts = await twoAccounts();
    const { at, run } = accounts;
    const setup = ["setup", "--yes", "--context", at("SHOP.json"), "-r", at("backups"), "--account-context"];
    const { code, stdout, stderr } = await run(...setup, at("BANK.json"));
    assert.equal(code, 0, stdout + stderr);
    assert.match(stdout, /2 streams, 10 messages/);
    assert.equal((await run(...setup, at("BANK.json"))).code, 0);
    assert.match((await run(...setup, at("OTHER.json"))).stderr, /does not name this account/);
    const values = valuesText(await readFile(at("relight/relight.yaml"), "utf8"));
    assert.match(values, /context-2\.json=\S+BANK\.json.*- context\.json\s+- context-2\.json/s);
  });

  it("raise an alarm if each has its own agent, of which only one works", async () => {
    await using accounts = await twoAccounts();
    const { at, run, home } = accounts;
    const fileFor = (...names: readonly string[]): readonly string[] => [
      `context: [${names.map((name) => at(`${name}.json`)).join(", ")}]`,
      `repository: ${at("backups")}`,
      "lose at most: 20s",
      "drill: false",
      "listen: 127.0.0.1:0",
    ];
    assert.equal((await run("init", "--no-encryption", "-r", at("backups"))).code, 0);
    await using first = new AgentProcess(home, at("shop.yaml"), fileFor("SHOP"));
    await first.says("backup");
    await using same = new AgentProcess(home, at("same.yaml"), fileFor("SHOP"));
    await using second = new AgentProcess(home, at("bank.yaml"), fileFor("BANK"));
    await second.says("waiting");
    await eventually(async () => {
      const { code, stdout } = await run("agent", "--check", "--agent-config", at("bank.yaml"));
      assert.match(stdout, /NOTE +agent: the site's last one does not back up\s+\w+\/ENTRIES/);
      assert.equal(code, 0);
    }, 1_000);

    await second.says("warning", /does not back up \w+\/ENTRIES/);
    await eventually(async () => {
      const { code, stdout } = await run("status", "--agent-config", at("bank.yaml"));
      assert.match(stdout, /no agent backs up/);
      assert.equal(code, 1);
    }, 5_000);
    await first.says("alarm", /^no agent backs up \w+\/ENTRIES: /);
    assert.deepEqual(
      same.lines.filter(({ type }) => type === "warning"),
      [],
    );

    await Promise.all([same.stop(), second.stop()]);
    first.configure(fileFor("SHOP", "BANK"));
    first.signal("SIGHUP");
    await first.says("alarm-ended", /no agent backs up/);
  });
});
