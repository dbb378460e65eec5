import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, entryOf, hoursAgo, PlainCatalogue } from "../../../test/support/plain-catalogue.ts";
import { BackupHistories } from "./backup-histories.ts";
import { forgetBackups } from "./forget.ts";

const server = "n1";

/** ORDERS is backed up so many hours ago, and each later snapshot in `repeats` only lists the last of those backups. */
function withBackups(ages: readonly number[], repeats: readonly number[] = []): PlainCatalogue {
  const catalogue = new PlainCatalogue();
  for (const age of ages) catalogue.addSnapshot(age);
  for (const age of repeats) catalogue.addSnapshot(age, { server, streams: [entryOf("ORDERS", ages.at(-1) ?? 0)] });
  return catalogue;
}

async function agesAfter(catalogue: PlainCatalogue, last: number): Promise<readonly number[]> {
  await forgetBackups(catalogue, { last });
  return catalogue.ages();
}

describe("RT-23: retention counts backups", () => {
  it("keeps the history through an outage, and again at the next run", async () => {
    const catalogue = withBackups([9, 8, 7, 6], [5, 4, 3, 2]);
    assert.deepEqual(await agesAfter(catalogue, 3), [8, 7, 6, 2]);
    assert.deepEqual(await agesAfter(catalogue, 3), [8, 7, 6, 2]);
    catalogue.addSnapshot(1);
    assert.deepEqual(await agesAfter(catalogue, 3), [7, 6, 1]);
  });

  it("counts a repeat once if the snapshot of its backup is gone", async () => {
    const catalogue = withBackups([9, 8]);
    for (const age of [5, 4, 3]) catalogue.addSnapshot(age, { server, streams: [entryOf("ORDERS", 6)] });
    catalogue.addSnapshot(1);
    assert.deepEqual(await agesAfter(catalogue, 3), [8, 5, 1]);
  });

  it("counts the backup of a slow run that a faster one has overtaken", async () => {
    const catalogue = withBackups([9, 8, 6]);
    catalogue.addSnapshot(5, { started: hoursAgo(7), streams: [entryOf("ORDERS", 7)] });
    assert.deepEqual(await agesAfter(catalogue, 2), [6, 5]);
  });

  it("lets the snapshot of a release replace the one before it, but not for that one's day", async () => {
    const catalogue = withBackups([30, 20]);
    for (const age of [9, 8]) catalogue.addSnapshot(age, { server: "", streams: [entryOf("ORDERS", 20)] });
    await forgetBackups(catalogue, { last: 2, daily: 1 });
    assert.deepEqual(catalogue.ages(), [30, 20, 8]);
    assert.deepEqual(await agesAfter(catalogue, 1), [8]);
  });

  it("does not count the state that a restore has saved", async () => {
    const catalogue = withBackups([9, 8]);
    catalogue.addSnapshot(7, { streams: [entryOf("ORDERS", 7, { isSafety: true })] });
    catalogue.addSnapshot(6);
    assert.deepEqual(await agesAfter(catalogue, 3), [9, 8, 6]);
  });

  it("does not count the backups after restores, and keeps the last one only until a regular backup", async () => {
    const catalogue = withBackups([9, 8]);
    for (const age of [7, 6]) catalogue.addSnapshot(age, { afterRestore: true, streams: [entryOf("ORDERS", age)] });
    assert.deepEqual(await agesAfter(catalogue, 2), [9, 8, 6]);
    catalogue.addSnapshot(5);
    assert.deepEqual(await agesAfter(catalogue, 2), [8, 5]);
  });

  it("does not count what a restore's snapshot repeats, once the first snapshot of that backup is gone", async () => {
    const catalogue = withBackups([9, 8]);
    catalogue.addSnapshot(6, { streams: [entryOf("ORDERS", 7), entryOf("JOBS", 6, { isSafety: true })] });
    catalogue.addSnapshot(5, { streams: [entryOf("ORDERS", 5), entryOf("JOBS", 5)] });
    assert.deepEqual(await agesAfter(catalogue, 3), [9, 8, 5]);
  });

  it("counts a run on a site without streams, and one whose only backup has expired", async () => {
    const catalogue = withBackups([9], [8]);
    catalogue.addSnapshot(7, { streams: [] });
    catalogue.addSnapshot(6, { streams: [], expired: [entryOf("ORDERS", 6)] });
    catalogue.addSnapshot(5, { streams: [], expired: [entryOf("ORDERS", 6)] });
    const { failedRuns } = await new BackupHistories().update(catalogue, await catalogue.snapshots());
    assert.deepEqual([...failedRuns].flat(), [2, 2, 5, 5]);
  });
});

it("histories that are kept read only new snapshots, until one is deleted or damaged, or a read fails", async () => {
  const catalogue = withBackups([9, 8, 7]);
  const histories = new BackupHistories();
  let reads = 0;
  catalogue.onRequest = (verb) => void (verb === "read" && reads++);
  const update = async (): Promise<readonly [reads: number, backups: number | undefined]> => {
    reads = 0;
    await histories.update(catalogue, await catalogue.snapshots());
    return [reads, histories.streams.get("APP/ORDERS")?.stored.count];
  };
  assert.deepEqual(await update(), [3, 3]);
  const { name } = catalogue.addSnapshot(6);
  assert.deepEqual(await update(), [1, 4]);
  catalogue.objects.delete(name);
  catalogue.addSnapshot(5);
  assert.deepEqual(await update(), [4, 4]);

  const unreadable = catalogue.addSnapshot(4).name;
  const content = catalogue.objects.get(unreadable)?.content;
  catalogue.put(unreadable, damaged);
  assert.deepEqual(await update(), [1, 4]);
  catalogue.put(unreadable, content);
  assert.deepEqual(await update(), [5, 5]);

  catalogue.addSnapshot(3);
  const { onRequest } = catalogue;
  catalogue.fail("read", catalogue.addSnapshot(2).name, "STORE_DENIED");
  await assert.rejects(update(), { code: "STORE_DENIED" });
  catalogue.onRequest = onRequest;
  assert.deepEqual(await update(), [7, 7]);
});
