import { readAhead } from "../../system/in-parallel.ts";
import { smallRequestConcurrency } from "../store/store.ts";
import type { SnapshotName } from "./catalogue.ts";
import type { Snapshot } from "./snapshot.ts";

const minConcurrency = 4;
/** Bounds the memory of the snapshots that were read ahead. */
const maxEntriesAhead = 4_000;

/**
 * Reads many snapshots in order, and ahead of the caller. The window starts small, so that a caller who
 * stops early wastes few requests. It stays small if the snapshots have many streams.
 */
export async function* scanSnapshots<Result extends Snapshot | undefined>(
  names: readonly SnapshotName[],
  read: (name: SnapshotName) => Promise<Result>,
): AsyncGenerator<readonly [SnapshotName, Result]> {
  let delivered = 0;
  let maxEntries = 1;
  const concurrency = (): number =>
    Math.max(minConcurrency, Math.min(smallRequestConcurrency, 2 * delivered, maxEntriesAhead / maxEntries));
  for await (const snapshot of readAhead(names, concurrency, read)) {
    maxEntries = Math.max(maxEntries, snapshot?.streams.length ?? 0);
    yield [names[delivered++] as SnapshotName, snapshot];
  }
}
