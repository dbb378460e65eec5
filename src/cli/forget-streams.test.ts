import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { openRepository } from "../library/index.ts";
import { releaseStream } from "../maintenance/release/release-stream.ts";
import { readRecordedPolicy, recordPolicy } from "../maintenance/retention/recorded-policy.ts";
import { resolveStreamNames } from "../maintenance/retention/resolve-names.ts";
import { describeUnmatchedPatterns } from "../maintenance/retention/unmatched-patterns.ts";
import { Repository } from "../repository/repository.ts";
import { Run } from "../repository/runs/run.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import type { PruneJson } from "../results/retention-json.ts";

/** Four snapshots of LEDGER and LOGS. */
async function startStory(): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  for (const name of ["LEDGER", "LOGS"]) await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
  for (let run = 0; run < 4; run++) {
    for (const name of ["LEDGER", "LOGS"]) await story.publish(name, 2);
    await story.backUp();
  }
  return story;
}

async function countBackups(repository: Repository): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const name of await repository.snapshots())
    for (const { stream } of (await repository.readSnapshot(name)).streams) counts[stream] = (counts[stream] ?? 0) + 1;
  return counts;
}

describe("forget with retention per stream", () => {
  it("RT-32, RT-33: respects the recorded policy, unless --stream names the stream", async () => {
    await using story = await startStory();
    const { repository, server, store } = story;
    const forget = (...args: string[]) => runRelight(server.directory, ["forget", "-r", store.address, ...args]);
    assert.equal((await forget("--dry-run")).code, 2);
    await recordPolicy(repository, { last: 3, perStream: [{ match: "LEDGER", last: 9 }] });
    assert.equal((await forget()).code, 2);
    assert.match((await forget("--dry-run")).stdout, /Would remove 1 backup of 1 stream.*forget --stream '\*'/s);

    await (await openRepository(store.address)).forget({ last: 3 });
    assert.deepEqual(await countBackups(repository), { LEDGER: 4, LOGS: 3 });
    const global = await forget("--keep-last", "2");
    assert.match(global.stderr, /relight forget --stream '\$G\/LEDGER' --keep-last 2 -r /);
    assert.deepEqual(await countBackups(repository), { LEDGER: 4, LOGS: 2 });

    const copy = await Repository.init(new DiskStore(server.path("copy")), undefined);
    const copied = await runRelight(server.directory, ["copy", "-r", store.address, "--to", copy.store.address]);
    assert.equal(copied.code, 0, copied.stderr);
    assert.deepEqual(await readRecordedPolicy(copy), await readRecordedPolicy(repository));

    assert.match((await forget("--stream", "LEDGR", "--keep-last", "1")).stderr, /did you mean LEDGER\?/);
    const named = await forget("--stream", "LEDGER", "--keep-last", "1");
    assert.match(named.stderr, /--stream overrides these longer retention rules/);
    assert.deepEqual(await countBackups(repository), { LEDGER: 1, LOGS: 2 });

    await using run = await Run.begin(repository);
    const streams = [...run.known.values()].flatMap((entry) => [entry, { ...entry, account: "OTHER" }]);
    await run.commit({ tool: "test", server: "", unexpected: [], streams });
    await assert.rejects(resolveStreamNames(repository, ["LOGS"]), /LOGS exists in more than one account or domain/);
    assert.deepEqual(await resolveStreamNames(repository, ["OTHER/LOGS"]), ["OTHER/LOGS"]);
  });

  it("RT-32: uses the configuration file, prunes, and removes a released stream", async () => {
    await using story = await startStory();
    const { repository, server, store } = story;
    const file = server.path("relight.yaml");
    const targets = "targets: { LEDGER: { retention: { keep_within: 7d } } }";
    await writeFile(file, `repository: ${store.address}\nretention: { keep_last: 3 }\n${targets}`);
    const json = checkedJson(server.directory, () => "repository");
    const forget = (...args: string[]) => json(0, "forget", "--agent-config", file, ...args);

    await forget("--dry-run");
    await repository.snapshots();
    assert.equal(repository.timeline?.expiry.isPerStream, false);
    const refused = await runRelight(server.directory, ["forget", "--agent-config", file]);
    assert.match(refused.stderr, /relight forget --dry-run.*relight forget --stream '\*'/s);
    assert.equal(await readRecordedPolicy(repository), undefined);
    await forget("--stream", "LO*");
    // Another host, without the file.
    await (await openRepository(store.address)).forget({ last: 3 });
    assert.deepEqual(
      await describeUnmatchedPatterns(repository, { perStream: [{ match: "LEGDER" }, { match: "LO*" }] }),
      ["no stream matches LEGDER; did you mean LEDGER?"],
    );
    assert.deepEqual(await countBackups(repository), { LEDGER: 4, LOGS: 3 });
    await forget("--stream", "LEDGER", (await repository.snapshots())[1]?.id ?? "");
    assert.deepEqual(await countBackups(repository), { LEDGER: 3, LOGS: 3 });
    const limited = await forget("--keep-yearly", "1", "--prune", "--max-repack-size", "1");
    const { pending, deferred } = (limited.prune as PruneJson).trimmed ?? assert.fail("no pack was trimmed");
    assert.deepEqual([pending.packs, deferred.packs > 0], [1, true]);
    const { prune } = await forget("--keep-yearly", "1", "--prune", "--grace", "0");
    assert.deepEqual(await countBackups(repository), { LEDGER: 3, LOGS: 1 });
    assert.deepEqual((prune as Record<string, unknown>).deleted_later, { packs: 0, bytes: 0 });

    await server.session.api.deleteStream("LEDGER");
    await story.backUp();
    await releaseStream(repository, "LEDGER", { tool: "test" });
    await forget("--stream", "LEDGER", "--keep-within", "0s", "--keep-point-in-time", "0");
    assert.deepEqual(await countBackups(repository), { LOGS: 3 });
  });
});
