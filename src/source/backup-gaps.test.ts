import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { RepositoryScene } from "../../test/support/repository-scene.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { BackupGaps } from "./backup-gaps.ts";

/** Hourly backups end with one that has 26 messages. The next one names the backup before that as its predecessor. */
async function hasGap(context: TestContext, { isOverlapping, laterAge }: { isOverlapping: boolean; laterAge: number }) {
  const scene = await RepositoryScene.start(context);
  const created = "2027-01-01T00:00:00Z";
  const entries: StreamEntry[] = [];
  for (const age of [12, 11, 10]) {
    entries.push(await scene.backup("A", age, { created, through: age === 10 ? 26 : 0 }));
    await scene.snapshot(age, entries.slice(-1));
  }
  const [, predecessor = assert.fail(), earlier = assert.fail()] = entries;
  const later = await scene.backup("A", laterAge, { through: 8, previous: { created, through: 0 } });
  await scene.snapshot(laterAge, [later], isOverlapping ? { started: predecessor.takenAt } : {});

  const read = async (entry: StreamEntry) => ({ entry, record: await scene.repository.readRecord(entry.record) });
  const gaps = await BackupGaps.open(scene.repository, new Set());
  return await gaps.hasGapBetween(await read(earlier), await read(later));
}

it("a backup that names another predecessor shows a gap", async (context) => {
  assert.equal(await hasGap(context, { isOverlapping: false, laterAge: 9 }), true);
});

it("a run that began before the earlier backup shows no gap by its predecessor", async (context) => {
  assert.equal(await hasGap(context, { isOverlapping: true, laterAge: 9 }), false);
});

it("snapshots that are missing during such a run are still a gap", async (context) => {
  assert.equal(await hasGap(context, { isOverlapping: true, laterAge: 5 }), true);
});
