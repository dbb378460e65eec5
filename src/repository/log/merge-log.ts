import type { Context } from "../../system/context.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Repository } from "../repository.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { isWithin, overlaps } from "../snapshots/shard-cover.ts";
import { type Snapshot, timeOf } from "../snapshots/snapshot.ts";
import { deleteSpare } from "../store/deletions.ts";
import { type Change, isOutrun } from "./change.ts";
import { heldChains } from "./held-chains.ts";
import { type LogName, listLog, mergedName } from "./log-names.ts";
import { type LogIndex, loadChanges, putLog, sealLog } from "./log-object.ts";

/** A reader may have just chosen the objects that a merged one replaces. */
const graceMs = 60_000;
/** Limits of one merged object, which is built in memory. The bytes are those of the messages that it keeps. */
const maxBytes = 16 * 1024 * 1024;
const maxChanges = 20_000;
const concurrency = 8;

/** A write-only key leaves the objects whose messages it would have to move. It need not read them again each time. */
const triedUntil = new WeakMap<Repository, number>();

interface ReadObject extends LogIndex {
  readonly object: LogName;
}

/**
 * Lets a snapshot absorb the log before it. Small objects are merged, without the messages that the snapshot has, and a
 * later call deletes them. Damaged ones stay as they are. Throws the store's errors and CANCELLED.
 */
export async function mergeLog(
  repository: Repository,
  snapshot: Snapshot,
  { signal, clock, keepMs = graceMs }: Context & { readonly keepMs?: number } = {},
): Promise<void> {
  const { store } = repository;
  const listed = await listLog(store);
  // The snapshot of a shard says nothing about other streams.
  const objects = listed.objects.filter(({ shard }) => isWithin(shard, snapshot.shard));
  const covered = listed.covered.filter(({ by }) => overlaps(by.shard, snapshot.shard));
  const now = covered.length > 0 ? (await store.now()).getTime() : 0;
  const replaced = covered.filter(({ by }) => now - by.modified.getTime() >= keepMs);
  await deleteSpare(
    store,
    replaced.map(({ object }) => object),
    signal,
  );
  const entries = new Map(snapshot.streams.map((entry) => [keyOf(entry), entry]));
  // Another process may have stored a stream's first backup while the snapshot was made.
  const isReady = (object: LogName, changes: readonly Change[] | undefined): boolean =>
    changes?.every((change) => entries.has(keyOf(change))) === true && isOutrun(object, changes, entries);
  const tried = triedUntil.get(repository) ?? 0;
  const small = objects.filter(
    ({ isMerged, until }) => !isMerged && tried < until && until < Date.parse(snapshot.finished),
  );
  for (const own of Map.groupBy(small, ({ writer }) => writer).values()) {
    const read = await Array.fromAsync(
      readAhead(
        own.sort((a, b) => a.first - b.first),
        concurrency,
        async (object) => {
          return { object, ...(await repository.log.indexOf(object).catch(unlessUnreadable)) };
        },
      ),
    );
    const ready = read.filter((one): one is ReadObject => isReady(one.object, one.changes));
    const held = await heldChains(
      { signal, clock },
      repository,
      ready.flatMap(({ changes }) => changes),
      snapshot,
    );
    const mayMove = ({ changes }: ReadObject): boolean =>
      repository.readsMessages || changes.every(({ chain, segments }) => segments.length === 0 || held.has(chain));
    for (const group of groupsOf(ready.filter(mayMove), held)) {
      signal?.throwIfAborted();
      const changes = group
        .flatMap((one) => one.changes)
        .map((one) =>
          held.has(one.chain) && one.segments.length > 0 ? { ...one, segments: [], heldBy: snapshot.id } : one,
        );
      const loaded = await loadChanges(repository, changes).catch(unlessUnreadable);
      const first = (group[0] as ReadObject).object;
      const last = (group.at(-1) as ReadObject).object;
      const name = mergedName(first, last, Number(timeOf(snapshot.id)));
      const expired = group.flatMap((part) => part.expired);
      if (loaded) await putLog(store, name, await sealLog(repository.keyRing, name, loaded, expired));
    }
  }
  if (!repository.readsMessages) triedUntil.set(repository, Date.parse(snapshot.started) - graceMs);
}

/** Runs of objects with consecutive numbers. Pure. */
function groupsOf(objects: readonly ReadObject[], held: ReadonlySet<string>): readonly (readonly ReadObject[])[] {
  const groups: ReadObject[][] = [];
  let size = { bytes: 0, changes: 0 };
  for (const one of objects) {
    const isNext = groups.at(-1)?.at(-1)?.object.last === one.object.first - 1;
    if (!isNext || size.bytes >= maxBytes || size.changes >= maxChanges) {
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
