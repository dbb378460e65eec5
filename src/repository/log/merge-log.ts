import { readAhead } from "../../in-parallel.ts";
import { markOf } from "../keyed-hash.ts";
import { isUnreadable, keyOf } from "../latest-entries.ts";
import type { Repository } from "../repository.ts";
import { SegmentReader } from "../segment-reader.ts";
import { isWithin, overlaps } from "../shard-cover.ts";
import { type Snapshot, type StreamEntry, timeOf } from "../snapshot.ts";
import { type Change, isOutrun } from "./change.ts";
import { type LogName, listLog, mergedName } from "./log-names.ts";
import { loadChanges, putLog, sealLog } from "./log-object.ts";

/** A reader may have just chosen the objects that a merged one replaces. */
const graceMs = 60_000;
/** Limits of one merged object, which is built in memory. The bytes are those of the messages that it keeps. */
const mostBytes = 16 * 1024 * 1024;
const mostChanges = 20_000;
const atOnce = 8;

interface ReadObject {
  readonly object: LogName;
  readonly changes: readonly Change[];
}

/**
 * Lets a snapshot absorb the log before it. Small objects are merged, without the messages that the snapshot has, and a
 * later call deletes them. Damaged ones stay as they are. Throws the store's errors and CANCELLED.
 */
export async function mergeLog(
  repository: Repository,
  snapshot: Snapshot,
  { signal, keepMs = graceMs }: { readonly signal?: AbortSignal | undefined; readonly keepMs?: number } = {},
): Promise<void> {
  const { store } = repository;
  const listed = await listLog(store);
  // The snapshot of a shard says nothing about other streams.
  const objects = listed.objects.filter(({ shard }) => isWithin(shard, snapshot.shard));
  const covered = listed.covered.filter(({ by }) => overlaps(by.shard, snapshot.shard));
  const now = covered.length > 0 ? (await store.now()).getTime() : 0;
  const replaced = covered.filter(({ by }) => now - by.modified.getTime() >= keepMs);
  for await (const _deleted of readAhead(replaced, atOnce, ({ object }) => store.delete(object.name)))
    signal?.throwIfAborted();
  const entries = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
  const small = objects.filter(({ isMerged, until }) => !isMerged && until < Date.parse(snapshot.finished));
  for (const own of Map.groupBy(small, ({ writer }) => writer).values()) {
    const read = await Array.fromAsync(
      readAhead(
        own.sort((a, b) => a.first - b.first),
        atOnce,
        async (object) => {
          return { object, changes: await repository.log.changesIn(object).catch(unlessUnreadable) };
        },
      ),
    );
    const ready = read.filter(
      (one): one is ReadObject => 
        // Another process may have stored a stream's first backup while the snapshot was made.
        one.changes?.every((change) => entries.has(keyOf(change))) === true && isOutrun(one.object, one.changes, entries),
    );
    const held = await heldChains(repository, ready, entries);
    for (const group of groupsOf(ready, held)) {
      signal?.throwIfAborted();
      const changes = group
        .flatMap((one) => one.changes)
        .map((one) =>
          held.has(one.chain) && one.segments.length > 0 ? { ...one, segments: [], heldBy: snapshot.id } : one,
        );
      const loaded = await loadChanges(repository, changes).catch(unlessUnreadable);
      const [first, last] = [group[0], group.at(-1)].map((one) => one?.object) as [LogName, LogName];
      const name = mergedName(first, last, Number(timeOf(snapshot.id)));
      if (loaded) await putLog(store, name, await sealLog(repository.keyRing, name, loaded));
    }
  }
}

function unlessUnreadable(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}

/** The chains whose messages the snapshot has. A marked message that is unchanged vouches for all before it. */
async function heldChains(
  repository: Repository,
  objects: readonly ReadObject[],
  entries: ReadonlyMap<string, StreamEntry>,
): Promise<ReadonlySet<string>> {
  const all = objects.flatMap(({ changes }) => changes).filter(({ came }) => came.count > 0);
  const reader = new SegmentReader();
  const isHeld = async (changes: readonly Change[]): Promise<boolean> => {
    const last = changes.at(-1) as Change;
    const [entry, { sequence = 0, mark } = {}] = [entries.get(keyOf(last)), last.marks.at(-1)];
    if (!entry || sequence !== last.came.last) return false;
    const { live, segments } = await repository.readRecord(entry.record);
    const hasAll = ([first, end]: readonly [number, number]): boolean =>
      live.countUpTo(end) - live.countUpTo(first - 1) === end - first + 1;
    const segment = segments.find((one) => one.first <= sequence && sequence <= one.last);
    if (!segment || !changes.every(({ came }) => [...came].every(hasAll))) return false;
    let isSame = false;
    reader.read(await repository.readPiece(segment), (batch) => {
      const row = batch.rows.sequence.subarray(0, batch.count).indexOf(sequence);
      isSame ||= row >= 0 && markOf(batch, row, repository.hash) === mark;
    });
    return isSame;
  };
  const held = new Set<string>();
  for (const [chain, changes] of Map.groupBy(all, ({ chain }) => chain)) {
    if (await isHeld(changes).catch(unlessUnreadable)) held.add(chain);
  }
  return held;
}

/** Runs of objects with consecutive numbers. Pure. */
function groupsOf(objects: readonly ReadObject[], held: ReadonlySet<string>): readonly (readonly ReadObject[])[] {
  const groups: ReadObject[][] = [];
  let size = { bytes: 0, changes: 0 };
  for (const one of objects) {
    const isNext = groups.at(-1)?.at(-1)?.object.last === one.object.first - 1;
    if (!isNext || size.bytes >= mostBytes || size.changes >= mostChanges) {
      groups.push([]);
      size = { bytes: 0, changes: 0 };
    }
    groups.at(-1)?.push(one);
    const kept = one.changes.flatMap(({ chain, segments }) => (held.has(chain) ? [] : segments));
    size = {
      bytes: kept.reduce((sum, { bytes }) => sum + bytes, size.bytes),
      changes: size.changes + one.changes.length,
    };
  }
  return groups;
}
