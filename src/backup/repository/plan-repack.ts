// Plans a repack. Packs are immutable, so a message that was deleted on the server stays in the repository as long as
// its pack also holds live messages. A repack copies those to new packs, after which a prune can erase the old one.
//
// The work is spread over the runs of a period (`turn.withinMs`), and `turn` is this run's share.

import { lookUpPacks } from "../../repository/packs/pack-objects.ts";
import { isTrimmed, packIdOf } from "../../repository/packs/trimmed-pack.ts";
import type { Repository } from "../../repository/repository.ts";
import type { Run } from "../../repository/runs/run.ts";
import { keyOf, latestEntries, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { countIn } from "../../repository/snapshots/segment-sieve.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StoredObject } from "../../repository/store/store.ts";
import type { Context } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { hasTurn, isOldEnough, type RepackTurn, repackBudget } from "./repack-turn.ts";

/** The packs that a snapshot must no longer need, and the streams that have to move out of them. */
export interface RepackPlan {
  readonly packs: ReadonlySet<string>;
  readonly moves: readonly StreamMove[];
  /** Streams whose records cannot be read. Nobody knows what their packs hold. */
  readonly unread: readonly StreamEntry[];
  /** Streams in packs that are overdue, and that the run has no time for. */
  readonly late: readonly StreamEntry[];
  /** Only in a full repack: streams whose old backups keep their packs, because of a loss or a restore. */
  readonly kept: readonly StreamEntry[];
}

export interface StreamMove {
  readonly entry: StreamEntry;
  /** The stored size of its segments in those packs. */
  readonly bytes: number;
}

export interface RepackContext extends Context {
  readonly repository: Repository;
  readonly run: Run;
}

interface PackUse {
  readonly object: StoredObject;
  /** The size of the segments that have only live messages. */
  liveBytes: number;
  /** The streams that this run would move out of the pack, each with the size of its segments. */
  readonly streams: Map<StreamEntry, number>;
}

type UsageByPack = ReadonlyMap<string, PackUse>;

const concurrency = 8;
/** To look up more packs than this costs as much as to list them all. */
const maxLookedUp = 500;

/**
 * Finds the packs that are due and may hold deleted messages. `entries`: those of the new snapshot. Throws the store's
 * errors.
 */
export async function planRepack(
  context: RepackContext,
  entries: readonly StreamEntry[],
  turn: RepackTurn,
): Promise<RepackPlan> {
  const { repository, run } = context;
  const usage = await findDuePacks(context, entries, turn);
  const vanished = entries.filter((entry) => !wasPresent(entry));
  if (usage.size === 0)
    return { packs: new Set(), moves: [], unread: [], late: [], kept: isFullRepack(turn) ? vanished : [] };

  await run.flush();
  const headerBytes = await repository.packHeadBytes();
  const { unreadable, withPinnedBackups } = await addOwnUsage(context, entries, usage);
  let candidates = [...usage].filter(([, { streams }]) => streams.size > 0);
  // With retention per stream, only partly deleted segments were counted, so every candidate has deleted messages.
  if (!run.hasPerStreamRetention) {
    // A pack has no index, so any byte outside its header and its fully live segments is assumed to be deleted.
    const mayHoldDeleted = ({ object, liveBytes }: PackUse): boolean => headerBytes + liveBytes < object.bytes;
    if (candidates.some(([, use]) => mayHoldDeleted(use))) await addOtherShardsUsage(context, entries, usage);
    candidates = candidates.filter(([, use]) => mayHoldDeleted(use));
  }

  const kept = isFullRepack(turn) ? [...vanished, ...withPinnedBackups] : [];
  return { ...selectWithinBudget(candidates, turn), unread: unreadable, kept };
}

const isFullRepack = ({ withinMs }: RepackTurn): boolean => withinMs === 0;

/** Adds this run's streams to `usage`. Returns those that cannot be counted, and those that pin earlier backups. */
async function addOwnUsage(context: RepackContext, entries: readonly StreamEntry[], usage: UsageByPack) {
  const unreadable: StreamEntry[] = [];
  const withPinnedBackups: StreamEntry[] = [];
  await forEachRecordUsing(context, entries, usage, (entry, record) => {
    if (record === undefined) {
      unreadable.push(entry);
      return;
    }
    if (record.before.length > 0) withPinnedBackups.push(entry);
    // With retention per stream, a prune trims unused segments out of packs. Only partly deleted ones need a repack.
    addUses(usage, context.run.hasPerStreamRetention ? onlyPartlyDeletedSegments(record) : record, entry);
  });
  return { unreadable, withPinnedBackups };
}

/** After the number of shards was changed, packs also hold the live messages of other shards. */
async function addOtherShardsUsage(
  context: RepackContext,
  ownEntries: readonly StreamEntry[],
  usage: UsageByPack,
): Promise<void> {
  const { repository, run } = context;
  const ownKeys = new Set([...ownEntries.map(keyOf), ...(run.shard ? run.known.keys() : [])]);
  const otherEntries = [...(await latestEntries(repository)).values()].filter((entry) => !ownKeys.has(keyOf(entry)));
  await forEachRecordUsing(context, otherEntries, usage, (_entry, record) => {
    if (record) addUses(usage, record);
  });
}

/** Takes the oldest packs first, until the run's budget is spent. */
function selectWithinBudget(
  candidates: readonly (readonly [pack: string, use: PackUse])[],
  turn: RepackTurn,
): Pick<RepackPlan, "packs" | "moves" | "late"> {
  const oldestFirst = candidates.toSorted(([, a], [, b]) => a.object.modified.getTime() - b.object.modified.getTime());
  const packs = new Set<string>();
  const bytesByStream = new Map<StreamEntry, number>();
  const late = new Set<StreamEntry>();
  let budget = repackBudget(turn);
  for (const [pack, { object, streams }] of oldestFirst) {
    const isOverdue = turn.now - object.modified.getTime() > turn.withinMs;
    if (budget > 0) {
      packs.add(pack);
      for (const [entry, bytes] of streams) {
        bytesByStream.set(entry, (bytesByStream.get(entry) ?? 0) + bytes);
        budget -= bytes;
      }
    } else if (isOverdue) {
      for (const entry of streams.keys()) late.add(entry);
    }
  }
  return { packs, moves: [...bytesByStream].map(([entry, bytes]) => ({ entry, bytes })), late: [...late] };
}

/** Returns the packs that are due, each with a usage of zero. */
async function findDuePacks(
  context: RepackContext,
  entries: readonly StreamEntry[],
  turn: RepackTurn,
): Promise<UsageByPack> {
  // A full repack includes this run's own packs. They hold deleted messages if the run has saved a continuous backup's
  // state from before a purge.
  if (isFullRepack(turn)) await context.run.flush();
  const isRequestedByOperator = (pack: string): boolean => turn.asked?.has(pack) ?? false;
  const referenced = [...new Set(entries.filter(wasPresent).flatMap(({ packs }) => packs))];
  const objects = await findPackObjects(
    context,
    referenced.filter((pack) => isRequestedByOperator(pack) || hasTurn(pack, turn)),
  );
  // A trimmed pack has the time of its trimming, but its messages may be much older.
  const due = objects.filter(
    (object) => isRequestedByOperator(packIdOf(object.name)) || isTrimmed(object) || isOldEnough(object, turn),
  );
  return new Map(due.map((object) => [packIdOf(object.name), { object, liveBytes: 0, streams: new Map() }]));
}

/** The last backup of a vanished stream stays as it is, because `forget` keeps the snapshot that first had it. */

/** Looks up the size and age of packs. Missing packs are left out. */
async function findPackObjects(
  { repository, run }: RepackContext,
  packs: readonly string[],
): Promise<readonly StoredObject[]> {
  const { store } = repository;
  const objects = packs.flatMap((pack) => run.packs.get(pack) ?? []);
  const unresolved = new Set(packs.filter((pack) => !run.packs.get(pack)).sort());
  // One lookup may cover only some of the requested packs.
  while (unresolved.size > 0) {
    if (store.lookUp === undefined || unresolved.size > maxLookedUp)
      return [...objects, ...(await repository.packs()).filter(({ id }) => unresolved.has(id))];
    for (const [id, object] of await lookUpPacks(store, [...unresolved])) {
      const wasRequested = unresolved.delete(id);
      if (wasRequested && object) objects.push(object);
    }
  }
  return objects;
}

/** Reads the records of the streams that name one of the packs. A record that cannot be read is undefined. */
async function forEachRecordUsing(
  { repository, signal }: RepackContext,
  entries: readonly StreamEntry[],
  packs: UsageByPack,
  take: (entry: StreamEntry, record: StreamRecord | undefined) => void,
): Promise<void> {
  const users = entries.filter((entry) => wasPresent(entry) && entry.packs.some((pack) => packs.has(pack)));
  await inParallel(users, concurrency, async (entry) => {
    signal?.throwIfAborted();
    take(entry, await repository.readRecord(entry.record).catch(unlessUnreadable));
  });
}

const onlyPartlyDeletedSegments = (record: StreamRecord): StreamRecord => ({
  ...record,
  segments: record.segments.filter((segment) => countIn(segment, record.live) < segment.messages),
});

/** Adds a record's segments to the usage of their packs. Omit `entry` for a stream that this run cannot move. */
function addUses(packs: UsageByPack, { segments, live }: StreamRecord, entry?: StreamEntry): void {
  for (const segment of segments) {
    const use = packs.get(segment.pack);
    if (use === undefined) continue;
    if (countIn(segment, live) >= segment.messages) use.liveBytes += segment.length;
    if (entry) use.streams.set(entry, (use.streams.get(entry) ?? 0) + segment.length);
  }
}

/** A stream that moves this much gets packs of its own, so that no other stream's deletions make it move again. */
const ownPackBytes = 256 * 1024;

export const needsOwnPacks = ({ bytes }: Pick<StreamMove, "bytes">): boolean => bytes >= ownPackBytes;
