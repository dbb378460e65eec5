import type { KeyCount } from "../../backup/loss/count-keys.ts";
import { objectDeletionMoments } from "../../backup/loss/deletion-moments.ts";
import type { Span } from "../../backup/loss/losses-in-log.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { plainState } from "../../source/stream-state.ts";
import { accident, type FoundAccident, inTimeOrder, withDeletion } from "./accident.ts";
import { backupsBetween, deletionSince, followedAround } from "./deleted-keys.ts";
import { lastStates, type Search } from "./search.ts";

interface Bucket {
  /** Its last backup or followed state. */
  readonly last: StreamEntry;
  /** The backup that `last` builds on. */
  readonly base: Pick<Span, "entry" | "record">;
  readonly info: StreamInfo;
  readonly count: KeyCount;
}

/** The mass deletion that a live bucket shows against its last backup. `isNamed`: the operator has named the bucket. */
export async function massDeletionAccident(
  search: Search,
  { last, base, info, count }: Bucket,
  isNamed: boolean,
): Promise<FoundAccident | undefined> {
  const keys = await massDeletion(search, last, base, count, isNamed);
  if (!keys) return undefined;
  const during = keys.start === base.entry ? [] : await backupsBetween(search.repository, keys.start, last.takenAt);
  const moments =
    last.record.followed &&
    (count.moments ?? (await objectDeletionMoments({}, search.session, info, base.record.through)));
  const followed = await followedAround(search.repository, base.entry, moments);
  const states = inTimeOrder([
    plainState(keys.start),
    ...during,
    ...followed,
    plainState(base.entry),
    ...(await lastStates(search, last)),
  ]);
  const found = accident("messages-lost", keys.start, states);
  return withDeletion(found, { keys: keys.deleted, upTo: count.through });
}

/** A mass deletion that goes on after the last backup, with the last backup before its beginning. */
async function massDeletion(
  search: Search,
  last: StreamEntry,
  base: Pick<Span, "entry" | "record">,
  count: KeyCount,
  isNamed: boolean,
) {
  const { entry, record } = base;
  // An undo since that backup has ended the fall that it saw.
  const { keyLevel } = record;
  const isOver = keyLevel && search.since(last).length > 0;
  const found = deletionSince(
    { entry, record: isOver ? { ...record, keyLevel: { ...keyLevel, fall: undefined } } : record },
    count,
    isNamed,
  );
  if (!found) return undefined;
  const { record: place, takenAt } = found.backup;
  // Retention may have deleted that backup.
  const first = takenAt !== entry.takenAt && (await search.repository.readRecord(place).catch(unlessUnreadable));
  const start = first
    ? { ...entry, record: place, takenAt, messages: first.live.count, lastSequence: first.through }
    : entry;
  return { deleted: found.deleted, start };
}
