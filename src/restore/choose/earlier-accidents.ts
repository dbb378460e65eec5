import { isDeepStrictEqual } from "node:util";
import { compareStates } from "../../backup/loss/compare-states.ts";
import { followedBeforeLosses } from "../../repository/log/latest-followed.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { backupsBeforeLosses } from "../../repository/snapshots/stream-record.ts";
import { earlierStreams } from "../../source/choose-state.ts";
import { accident, type FoundAccident, inTimeOrder, withDeletion } from "./accident.ts";
import { backupsBetween, followedAround } from "./deleted-keys.ts";
import { laterIn } from "./loss-between.ts";
import type { Search } from "./search.ts";

/** The result of `followedBeforeLosses`. */
export type Followed = ReadonlyMap<string, StreamEntry>;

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
