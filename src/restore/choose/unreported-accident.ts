import { isDeepStrictEqual } from "node:util";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { FoundAccident } from "./accident.ts";
import { accidentWithin, lookAtLive } from "./accident-since-backup.ts";
import { isOvertaken, laterIn, lossBetween } from "./loss-between.ts";
import { type Search, snapshotOf } from "./search.ts";

/** How many snapshots are searched for a loss that no backup has reported. */
const searched = 300;

/** A backup does not report the purge of a work queue, a small loss, or one that it was told to expect. */
export async function unreportedAccident(
  search: Search,
  last: StreamEntry,
  info: StreamInfo | undefined,
  snapshots = searched,
): Promise<FoundAccident | undefined> {
  const restored = search.restores.findLast((one) => keyOf(one) === keyOf(last))?.at ?? "";
  let later = await snapshotOf(search, last);
  // The look at the stream that follows `later`.
  let next = info && isOvertaken(later.record) ? await lookAtLive(search, last, later.record, info) : undefined;
  const names = (await search.repository.snapshots()).filter(({ shard }) => isInShard(last, shard));
  for (const name of names.slice(-snapshots).reverse()) {
    const entry = (await readUndamaged(search.repository, name))?.streams.find((one) => keyOf(one) === keyOf(last));
    if (!entry || entry.takenAt >= later.entry.takenAt || isDeepStrictEqual(entry.record, later.entry.record)) continue;
    if (entry.takenAt < restored) break;
    const record = await search.repository.readRecord(entry.record);
    const found = await accidentWithin(search, {
      entry,
      record,
      later: laterIn(later.record),
      segments: later.record.segments,
    });
    const wasConsumed = found && next && isOvertaken(later.record) && !lossBetween(record, next, true);
    if (found && !wasConsumed) return found;
    next = laterIn(later.record);
    later = { entry, record };
  }
  return undefined;
}
