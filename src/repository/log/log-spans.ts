// Which objects of the log can add to some backups. The last backup of a deleted or excluded stream is old, and the log
// since then is long, so its time alone would select far too much.
import type { Catalogue } from "../snapshots/catalogue.ts";
import { keyOf, latestEntries } from "../snapshots/latest-entries.ts";
import { isInShard } from "../snapshots/shard.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import { observedAt, type StreamEntry, timeOf, wasPresent } from "../snapshots/snapshot.ts";
import { marginMs } from "./change.ts";
import type { LogName } from "./log-names.ts";

/** Where the log can have changes that continue one backup. Times are in ms, by the store's clock. */
export interface LogSpan {
  readonly entry: StreamEntry;
  /** No later object is needed. */
  readonly last?: number;
  /** The time of a snapshot that still had this backup as the stream's last: see {@link lastListed}. */
  readonly listedAt: number;
}

/** The earliest time of an object that can add to one of these backups, in ms. */
export const logStart = (entries: Iterable<StreamEntry>): number =>
  [...entries].reduce((first, { takenAt }) => Math.min(first, Date.parse(takenAt)), Number.POSITIVE_INFINITY) -
  marginMs;

/**
 * A snapshot merges an object only if its backups are newer than all changes in it. So what was merged up to `listedAt`
 * adds nothing to that backup. Pure.
 */
export function isInSpans(spans: readonly LogSpan[]): (object: LogName) => boolean {
  const bounds = spans.map(({ entry, last = Number.POSITIVE_INFINITY, listedAt }) => ({
    first: logStart([entry]),
    last: wasPresent(entry) ? last : Math.min(last, Date.parse(observedAt(entry)) + marginMs),
    listedAt,
  }));
  return ({ from, until, isMerged }) =>
    bounds.some(({ first, last, listedAt }) => until >= first && from <= last && !(isMerged && until <= listedAt));
}

/**
 * Gives the time of the last snapshot up to `until`, in ms, for each backup that this still has as its stream's last.
 * Any other backup gets 0. Throws the store's errors.
 */
export async function lastListed(catalogue: Catalogue, until?: Date): Promise<(entry: StreamEntry) => number> {
  // Listed first, so that a snapshot which comes meanwhile cannot lend its time to older entries.
  const names = (await catalogue.snapshots({ newest: !until })).filter(({ time }) => !until || time <= until);
  const { items } = newestCover(names);
  const last = await latestEntries(catalogue, items.at(-1)?.time ?? new Date(0));
  return (entry) => {
    const name =
      last.get(keyOf(entry))?.takenAt === entry.takenAt && items.findLast(({ shard }) => isInShard(entry, shard));
    // A merged object has the time in the snapshot's id, which a correction does not change.
    return name ? Math.min(Number(name.time), Number(timeOf(name.id))) : 0;
  };
}
