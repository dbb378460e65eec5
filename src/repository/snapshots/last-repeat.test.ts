import assert from "node:assert/strict";
import { it } from "node:test";
import { RelightError } from "../../errors.ts";
import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { lastRepeat } from "./last-repeat.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

const names = Array.from(
  { length: 1_000 },
  (_, index): SnapshotName => ({ id: `${index}`, name: `${index}`, time: new Date(index) }),
);
const entry = (takenAt: number): StreamEntry =>
  ({ account: "A", stream: "S", takenAt: new Date(takenAt).toISOString() }) as StreamEntry;

/** `backupIn`: the time of the stream's backup in a snapshot, or undefined if that does not list it. */
async function search(backupIn: (index: number) => number | undefined): Promise<number> {
  let reads = 0;
  const readSnapshot = async ({ time }: SnapshotName): Promise<Snapshot> => {
    reads++;
    const takenAt = backupIn(+time);
    const when = time.toISOString();
    return {
      started: when,
      finished: when,
      streams: takenAt === undefined ? [] : [entry(takenAt)],
    } as unknown as Snapshot;
  };
  const found = await lastRepeat({ readSnapshot } as Catalogue, names, 5, [entry(0)]);
  assert.ok(reads <= 24, `${reads} reads`);
  return found;
}

it("finds the last snapshot that repeats a backup, with few reads", async () => {
  assert.equal(await search(() => 0), 999);
  for (const next of [6, 7, 500, 998, 999]) assert.equal(await search((index) => (index < next ? 0 : index)), next - 1);
});

it("does not pass a later backup of a stream that was released afterwards", async () => {
  const backupIn = (index: number): number | undefined => {
    if (index < 300) return 0;
    return index < 310 ? index : undefined;
  };
  assert.equal(await search(backupIn), 299);
});

it("does not pass a later backup because snapshots are damaged", async () => {
  const backupIn = (index: number): number => {
    if (index >= 400) throw new RelightError("REPOSITORY_DAMAGED", "planted");
    return 0;
  };
  assert.equal(await search(backupIn), 399);
});
