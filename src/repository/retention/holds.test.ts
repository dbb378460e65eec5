import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { listSnapshots } from "../../maintenance/inspect/list-snapshots.ts";
import { dayMs } from "../../time/duration.ts";
import { writeMergeNotes } from "../restores/merge-notes.ts";
import { readReleases, writeRelease } from "../snapshots/releases.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { forgetBackups } from "./forget.ts";
import { holdSnapshot, placeSafetyHold, readHolds, releaseSnapshot } from "./holds.ts";

const perStream = { last: 1, perStream: [{ match: "A", last: 1 }] };

/** A safety snapshot of stream A, so many days old, and a later snapshot. Both also list stream B. */
async function withSafetyHold(ageDays: number, { isBackedUpSince = true } = {}) {
  const written = await WrittenRepository.init();
  const { repository } = written;
  const hours = (Date.parse(hoursAgo(0)) - Date.now()) / 3_600_000 + ageDays * 24;
  const entries = await written.backups({ A: [], B: [] });
  const [a, b] = entries.map((entry) => ({ ...entry, takenAt: hoursAgo(hours) })) as [StreamEntry, StreamEntry];
  const saved = { ...a, isSafety: true } as const;
  const id = (await written.snapshot(hours, [saved, b])).replace("snapshots/", "");
  const takenAt = hoursAgo(hours - 1);
  await written.snapshot(hours - 1, [isBackedUpSince ? { ...a, takenAt } : saved, { ...b, takenAt }]);
  await placeSafetyHold(repository, id, [saved]);
  const keptStreams = async (policy = perStream): Promise<readonly string[]> => {
    await forgetBackups(repository, policy);
    const name = (await repository.snapshots()).find((snapshot) => snapshot.id === id);
    return name ? (await repository.readSnapshot(name)).streams.map(({ stream }) => stream) : [];
  };
  const holdObjects = async (): Promise<number> => (await written.store.list("snapshots/hold-")).length;
  return { written, repository, id, saved, keptStreams, holdObjects };
}

describe("safety holds", () => {
  it("RT-54: keep only the saved streams, for 30 days", async () => {
    const recent = await withSafetyHold(29);
    assert.deepEqual(await recent.keptStreams(), ["A"]);
    const { snapshots, holds } = await listSnapshots(recent.repository);
    assert.deepEqual([snapshots[0]?.expiredStreams, holds[0]?.streams], [1, ["APP/A"]]);

    const old = await withSafetyHold(31);
    assert.deepEqual([await old.keptStreams(), await old.holdObjects()], [[], 0]);
  });

  it("RT-55: become whole and permanent with a manual hold, and a release ends both", async () => {
    const { repository, id, keptStreams, holdObjects } = await withSafetyHold(31);
    for (let attempt = 0; attempt < 2; attempt++) await holdSnapshot(repository, id);
    assert.deepEqual([await keptStreams(), await holdObjects()], [["A", "B"], 2]);
    await releaseSnapshot(repository, id);
    assert.deepEqual([await holdObjects(), await keptStreams()], [0, []]);
  });

  it("RT-55: count as manual if they cannot be read", async () => {
    const { written, id, keptStreams } = await withSafetyHold(31);
    await written.change(`snapshots/hold-${id}`, (bytes) => bytes.subarray(0, -3));
    assert.deepEqual(await keptStreams(), ["A", "B"]);
  });

  it("RT-56: outlast an unfinished merge or replacement", async () => {
    const { written, repository, saved, keptStreams } = await withSafetyHold(31);
    const config = { name: "A" } as StreamConfig;
    const merge = { account: "APP", stream: "A", since: saved.takenAt, config, backups: [], saved: [saved] };
    const report = await writeMergeNotes(repository, [merge]);
    assert.deepEqual(await keptStreams(), ["A"]);
    await written.store.delete(report.name);
    assert.deepEqual(await keptStreams(), []);

    const replaced = await withSafetyHold(31, { isBackedUpSince: false });
    assert.equal((await readHolds(replaced.repository))[0]?.isExtended, true);
  });
});

it("RT-57: the release of an expected deletion is deleted after the stream's last backup", async (context) => {
  const { repository } = await withSafetyHold(1);
  const release = { account: "APP", until: new Date().toISOString() };
  context.mock.timers.enable({ apis: ["Date"], now: Date.now() - 2 * dayMs });
  // The backups of A are all of a later lifetime.
  await writeRelease(repository, {
    ...release,
    stream: "A",
    until: new Date().toISOString(),
    isExpectedDeletion: true,
  });
  for (const stream of ["B", "GONE"]) await writeRelease(repository, { ...release, stream, isExpectedDeletion: true });
  await writeRelease(repository, { ...release, stream: "MANUAL" });
  context.mock.timers.reset();
  await forgetBackups(repository, { last: 1 });
  assert.deepEqual((await readReleases(repository)).map(({ stream }) => stream).sort(), ["B", "MANUAL"]);
});
