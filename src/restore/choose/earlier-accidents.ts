import { isDeepStrictEqual } from "node:util";
import { compareStates } from "../../backup/loss/compare-states.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { followedBeforeLosses } from "../../repository/log/latest-followed.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { backupsBeforeLosses } from "../../repository/snapshots/stream-record.ts";
import { earlierStreams } from "../../source/choose-state.ts";
import { accident, type FoundAccident, inTimeOrder, withDeletion } from "./accident.ts";
import { accidentWithin, lookAtLive, type Search, snapshotOf } from "./accident-since-backup.ts";
import { backupsBetween, followedAround } from "./deleted-keys.ts";
import { isOvertaken, laterIn, lossBetween } from "./loss-between.ts";

/** The result of `followedBeforeLosses`. */
export type Followed = ReadonlyMap<string, StreamEntry>;

/** How many snapshots are searched for a loss that no backup has reported. */
const searched = 300;
/** The losses that backups have found. */
export async function reportedAccidents(
  search: Search,
  last: StreamEntry,
  followed?: Followed,
): Promise<FoundAccident[]> {
  if (!last.beforeLosses?.length) return [];
  const end = (followed ?? (await followedBeforeLosses(search.repository, [last]))).get(keyOf(last));
  const record = await search.repository.readRecord(last.record);
  const { before, created, segments } = record;
  const entries = (await earlierStreams(search.repository, last)).toReversed();
  const beforeLosses = openLosses(last, search.since(last)).filter((time) => last.beforeLosses?.includes(time));
  const open = backupsBeforeLosses({ beforeLosses }, { before }).map(({ record }) => record);
  const found: FoundAccident[] = [];
  let laterCreated = created;
  for (const [at, entry] of entries.entries()) {
    const known = await search.repository.readRecord(entry.record);
    const hasDiverged = !before[at]?.isContinued;
    const isOther = hasDiverged && known.created !== laterCreated;
    // A backup has found this loss. If the stream went on, it was one of messages.
    const kind = compareStates({}, { isOther, hasDiverged }) ?? "messages-lost";
    const isOpen = open.some((place) => isDeepStrictEqual(place, entry.record));
    if (isOpen) {
      // Many small deletions end no chain, but add up to a loss between two backups.
      const span = { entry, record: known, later: laterIn(record), segments };
      const small = kind === "messages-lost" && at === 0 ? await search.log.statesBefore(span) : [];
      const isEnd = end?.record.pack === entry.record.pack && end.record.offset === entry.record.offset;
      const states = [entry, ...small.filter((one) => one.takenAt !== end?.takenAt), ...(isEnd ? [end] : [])];
      const deletion = before[at]?.deletion;
      const during = [
        ...(deletion?.during ? await backupsBetween(search.repository, entry, deletion.during) : []),
        ...(await followedAround(search.repository, entry, deletion?.moments)),
      ];
      const sources = states.map((one) => ({ entry: one }));
      const all = during.length > 0 ? inTimeOrder([...sources, ...during]) : sources;
      found.push(withDeletion(accident(kind, states.at(-1) ?? entry, all), deletion));
    }
    laterCreated = known.created;
  }
  return found;
}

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
