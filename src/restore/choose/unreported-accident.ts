import { laterIn } from "../../backup/loss/loss-between.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { FoundAccident } from "./accident.ts";
import { accidentWithin } from "./accident-since-backup.ts";
import { backupsNewestFirst, type Search } from "./search.ts";

/** Finds the last loss that no backup has reported, because it was small or expected. */
export async function unreportedAccident(
  search: Search,
  last: StreamEntry,
  maxSnapshots: number,
): Promise<FoundAccident | undefined> {
  const restoredAt = search.restores.findLast((restore) => keyOf(restore) === keyOf(last))?.at ?? "";
  let next: StreamRecord | undefined;
  for await (const { entry, record } of backupsNewestFirst(search, last, maxSnapshots)) {
    if (entry.takenAt < restoredAt) break;
    const loss =
      next && (await accidentWithin(search, { entry, record, later: laterIn(next), segments: next.segments }));
    if (loss) return loss;
    next = record;
  }
  return undefined;
}
