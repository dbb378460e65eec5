import { dayMs } from "../../time/duration.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { isDamage } from "../snapshots/latest-entries.ts";
import { overlaps, ShardCover, shardKey } from "../snapshots/shard-cover.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { type Change, isOutrun, marginMs } from "./change.ts";
import { type LogName, listLog } from "./log-names.ts";

/** The default window for point-in-time restores. */
export const defaultMomentsMs = 2 * dayMs;

export interface LogExpiry {
  /** The objects to delete: those of each writer, oldest first, each with the smaller ones that it covers. */
  readonly expired: readonly (readonly { readonly name: string; readonly covered: readonly string[] }[])[];
  /** The ids of the snapshots that the other objects build on. */
  readonly needed: ReadonlySet<string>;
}

export interface ExpiryFacts {
  /** Objects from before this time are not wanted, in ms. */
  readonly before: number;
  /** Oldest first. */
  readonly snapshots: readonly SnapshotName[];
  /** The last backup of each stream. */
  readonly last: ReadonlyMap<string, StreamEntry>;
}

type WithLog = Pick<Catalogue, "store"> & { readonly log?: { changesIn(object: LogName): Promise<readonly Change[]> } };

/** Decides what retention does with the log. It changes nothing. Throws the store's errors. */
export async function planExpiry(
  { store, log }: WithLog,
  { before, snapshots, last }: ExpiryFacts,
): Promise<LogExpiry> {
  if (log === undefined) return { expired: [], needed: new Set() };
  const { objects, covered } = await listLog(store);
  const expired = new Set<LogName>();
  const canExpire = async (object: LogName): Promise<boolean> => {
    const isOld = object.until < before;
    if (!isOld) return false;
    // Objects are merged only after a backup has superseded them.
    if (object.isMerged) return true;
    try {
      return isOutrun(object, await log.changesIn(object), last);
    } catch (error) {
      if (isDamage(error)) return true;
      throw error;
    }
  };
  // Invariant: only a prefix of each writer's log expires. Changes build on each other, so none can be read past a hole.
  for (const ofWriter of Map.groupBy(objects, ({ writer }) => writer).values()) {
    for (const object of ofWriter.sort((a, b) => a.first - b.first)) {
      if (!(await canExpire(object))) break;
      expired.add(object);
    }
  }
  const coveredBy = Map.groupBy(covered, ({ by }) => by);
  const namesCoveredBy = (merged: LogName): string[] => (coveredBy.get(merged) ?? []).map(({ object }) => object.name);
  const ofWriters = [...Map.groupBy(expired, ({ writer }) => writer).values()].map((ofWriter) =>
    ofWriter.map((object) => ({ name: object.name, covered: namesCoveredBy(object) })),
  );
  const kept = objects.filter((object) => !expired.has(object));
  return { expired: ofWriters, needed: snapshotsNeededBy(kept, snapshots) };
}

/** A shard's streams build on its own snapshots, until those of another number of shards have taken them over. Pure. */
function snapshotsNeededBy(objects: readonly LogName[], snapshots: readonly SnapshotName[]): ReadonlySet<string> {
  const needed = [...Map.groupBy(snapshots, shardKey).values()].flatMap((ofShard) => {
    const last = ofShard.at(-1) as SnapshotName;
    const cover = new ShardCover(last.shard);
    const later = snapshots.slice(snapshots.indexOf(last) + 1);
    const takeover = later.find(({ shard }) => cover.add(shard) && cover.isComplete);
    const buildsOnShard = ({ shard, from }: LogName): boolean => {
      const isAfterTakeover = takeover !== undefined && takeover.time.getTime() <= from - 2 * marginMs;
      return overlaps(shard, last.shard) && !isAfterTakeover;
    };
    return [...surroundingSnapshots(objects.filter(buildsOnShard), ofShard)];
  });
  return new Set(needed);
}

/** The snapshots from the last one before each object to the first one after it. Both lists are oldest first. Pure. */
function surroundingSnapshots(objects: readonly LogName[], snapshots: readonly SnapshotName[]): ReadonlySet<string> {
  const needed = new Set<string>();
  const timeAt = (index: number): number => snapshots[index]?.time.getTime() ?? Number.POSITIVE_INFINITY;
  let first = 0;
  for (const { from, until } of objects) {
    while (timeAt(first + 1) <= from - 2 * marginMs) first++;
    for (let index = first; index < snapshots.length; index++) {
      needed.add((snapshots[index] as SnapshotName).id);
      if (timeAt(index) >= until) break;
    }
  }
  return needed;
}
