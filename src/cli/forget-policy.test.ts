import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { hoursAgo } from "../../test/support/plain-catalogue.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { recordSite, writeEmptyBackups } from "../../test/support/restore-targets.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { recordPolicy } from "../maintenance/retention/recorded-policy.ts";
import { logName } from "../repository/log/log-names.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { hourMs } from "../time/duration.ts";

/** A repository with a snapshot of LEDGER and LOGS for each age, in hours. */
async function createScene(directory: string, ages = [500, 400, 300, 200, 100]) {
  const address = join(directory, "repository");
  const whole = await Repository.init(new DiskStore(address), undefined);
  const site = whole.ofSite(await recordSite(whole, 1, "prod"));
  // `writeEmptyBackups` counts from a fixed date.
  const offset = (Date.parse(hoursAgo(0)) - Date.now()) / hourMs;
  for (const age of ages) await writeEmptyBackups(site, { "APP/LEDGER": {}, "APP/LOGS": {} }, age + offset);
  const file = ["--agent-config", join(directory, "relight.yaml")] as const;
  const json = checkedJson(directory, () => "repository");
  return {
    site,
    address,
    configure: (text: string) => writeFile(file[1], `repository: ${address}\n${text}`),
    run: (...args: string[]) => runRelight(directory, [...args, ...file]),
    forget: (...args: string[]) => json(0, "forget", ...args, ...file),
    /** Of LEDGER and LOGS. */
    async countBackups(): Promise<readonly number[]> {
      const snapshots = await Array.fromAsync(await site.snapshots(), (name) => site.readSnapshot(name));
      const entries = snapshots.flatMap(({ streams }) => streams);
      return ["LEDGER", "LOGS"].map((name) => entries.filter(({ stream }) => stream === name).length);
    },
  };
}

describe("the policy of forget", () => {
  it("RT-37, RT-39: keeps the agent's rule against an outdated file, until the operator replaces it", () =>
    inTemporaryDirectory(async (directory) => {
      const { site, configure, run, forget, countBackups } = await createScene(directory);
      await recordPolicy(site, { last: 4, perStream: [{ match: "LEDGER", last: 50 }] });
      await configure('retention: { keep_last: 3 }\ntargets: { "LED*": { retention: { keep_last: 2 } } }');

      const preview = await forget("--dry-run");
      assert.deepEqual({ ...(await forget("--stream", "*")), dry_run: true }, preview);
      assert.deepEqual(await countBackups(), [5, 4]);
      assert.partialDeepStrictEqual(preview, {
        policy_conflict: true,
        policy: [
          { source: "file", keep_last: 3 },
          { source: "file", match: "LED*", keep_last: 2 },
          { source: "agent", keep_last: 4 },
          { source: "agent", match: "LEDGER", keep_last: 50 },
        ],
      });
      const { stderr } = await run("forget", "--keep-last", "1");
      assert.match(stderr, /by the agent:\n +LEDGER: keeps the last 50.*relight forget --replace-policy --dry-run/s);
      assert.deepEqual(await countBackups(), [5, 1]);

      const { stdout } = await run("forget", "--replace-policy", "--dry-run");
      assert.match(stdout, /Would remove 3 backups.*relight forget --stream '\*' --replace-policy/s);
      assert.equal((await forget("--dry-run")).policy_conflict, true);
      await forget("--stream", "*", "--replace-policy");
      assert.deepEqual(await countBackups(), [2, 1]);

      await configure("retention: { keep_last: 3 }");
      assert.match((await run("forget", "--keep-last", "1")).stderr, /rules for LED\* were removed/);
      assert.deepEqual(await countBackups(), [1, 1]);
    }));

  it("RT-70: is not guessed from an invalid file, also if the repository is named", () =>
    inTemporaryDirectory(async (directory) => {
      const { address, configure, run, countBackups } = await createScene(directory);
      await configure("target: { LEDGER: { retention: { keep_last: 50 } } }");
      for (const args of [["forget", "--keep-last", "1"], ["prune"]])
        assert.match((await run(...args)).stderr, /unknown key "target"; did you mean "targets"/);
      await configure("targets: { LEDGER: { retention: { keep_last: 50 } }");
      assert.match((await run("forget", "--keep-last", "1", "-r", address)).stderr, /relight\.yaml:2:/);
      assert.deepEqual(await countBackups(), [5, 5]);
    }));

  it("RT-71: refuses minutes that may mean months only if a backup older than a day depends on it", () =>
    inTemporaryDirectory(async (directory) => {
      const { site, configure, run, countBackups } = await createScene(directory, [9_000, 100, 3, 2]);
      await configure("");
      for (const more of [[], ["--dry-run"]]) {
        const { code, stderr } = await run("forget", "--keep-within", "6m", ...more);
        assert.deepEqual([code, /Use 6min for minutes or 6mo for months/.test(stderr)], [2, true]);
      }
      assert.deepEqual(await countBackups(), [4, 4]);
      assert.match((await run("forget", "--keep-within", "6m", "--keep-last", "3")).stderr, /means 6 minutes \(m is/);
      assert.deepEqual(await countBackups(), [3, 3]);
      await run("forget", "--keep-within", "6min");
      assert.deepEqual(await countBackups(), [1, 1]);

      const withWindow = () => run("forget", "--keep-last", "1", "--keep-point-in-time", "1m7d");
      assert.equal((await withWindow()).code, 0);
      await site.store.put(logName(Date.now() - 300 * hourMs, "0123abcd", 1), Buffer.from("changes"));
      assert.match((await withWindow()).stderr, /Use 1min7d for minutes or 1mo7d for months/);
    }));
});
