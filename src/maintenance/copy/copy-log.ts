import type { RelightError } from "../../errors.ts";
import type { Change, ExpiredChanges } from "../../repository/log/change.ts";
import { withoutExpiredChanges } from "../../repository/log/expired-changes.ts";
import { type LogName, listLog, logName } from "../../repository/log/log-names.ts";
import { type LogSegment, loadChanges, putLog, readLogIndex, sealLog } from "../../repository/log/log-object.ts";
import type { Repository } from "../../repository/repository.ts";
import { hashMessage } from "../../repository/snapshots/keyed-hash.ts";
import { isDamage, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { MessageMark } from "../../repository/snapshots/stream-record.ts";
import { deleteSpare } from "../../repository/store/deletions.ts";
import type { Context } from "../../system/context.ts";

export interface CopyLogOptions extends Context {
  /** Objects from before this time are left out, in ms. */
  readonly since: number;
  readonly onDamaged: (name: string, error: RelightError) => void;
}

/**
 * Copies the log's objects that the target lacks, under the same names. Call it after the snapshots are copied. Throws
 * CANCELLED and the errors of both stores.
 */
export async function copyLog(source: Repository, target: Repository, options: CopyLogOptions): Promise<void> {
  const { since, signal, onDamaged } = options;
  const { objects } = await listLog(source.store);
  if (objects.length === 0) return;
  const there = await listLog(target.store);
  const copies = Map.groupBy(there.objects, ({ writer }) => writer);
  const snapshots = await target.snapshots();
  const ids = new Set(snapshots.map(({ id }) => id));
  const isThere = (one: LogName): boolean =>
    (copies.get(one.writer) ?? []).some(
      ({ first, last, isMerged }) => first <= one.first && one.last <= last && (isMerged || !one.isMerged),
    );
  // Nothing can be read without a snapshot before it.
  const start = Math.max(since, snapshots[0]?.time.getTime() ?? Number.POSITIVE_INFINITY);
  // A merged object has the time of the snapshot after it. Its messages may have been deleted by then.
  const isNeeded = ({ until, isMerged }: LogName): boolean => (isMerged ? until > start : until >= start);
  const reader = new SegmentReader();
  const newestMs = Number(snapshots.at(-1)?.time);
  const deferredWriters = new Set<string>();
  for (const object of objects.filter((one) => isNeeded(one) && !isThere(one))) {
    signal?.throwIfAborted();
    if (deferredWriters.has(object.writer)) continue;
    try {
      const index = await readLogIndex(source, object);
      const { changes, expired } = withoutExpiredChanges(
        index,
        await expiredIn(target, copies.get(object.writer) ?? [], object),
      );
      // The snapshot that has absorbed it is newer than this copy, so the next copy takes both.
      if (object.until > newestMs && changes.some(({ heldBy }) => heldBy && !ids.has(heldBy))) continue;
      // Race: a chain has begun at a snapshot that was taken during this copy. Without it, `verify` would report a hole.
      if (changes.some(({ number, previous }) => number === 0 && Date.parse(previous) > newestMs)) {
        deferredWriters.add(object.writer);
        continue;
      }
      const loaded = (await loadChanges(source, changes)).map((change) => withHashesOf(target, change, reader));
      // Releases up to 1.2.0 may read the target, and would take a rewritten small object for a merged one.
      const name = object.isMerged ? object.name : logName(object.from, object.writer, object.first);
      await putLog(target.store, name, await sealLog(target.keyRing, name, loaded, expired));
    } catch (error) {
      if (!isDamage(error)) throw error;
      // One that is missing was merged or has expired meanwhile.
      if (error.code === "REPOSITORY_DAMAGED") onDamaged(object.name, error);
    }
  }
  await deleteSpare(
    target.store,
    there.covered.map(({ object }) => object),
  );
}

/** What the target's retention has removed from the objects that a merged one will replace. It must not come back. */
async function expiredIn(target: Repository, copies: readonly LogName[], merged: LogName): Promise<ExpiredChanges[]> {
  const rewritten = copies.filter(
    ({ generation, first, last }) => generation > 0 && first <= merged.last && merged.first <= last,
  );
  const indexes = await Array.fromAsync(rewritten, (copy) => readLogIndex(target, copy).catch(unlessUnreadable));
  return indexes.flatMap((index) => index?.expired ?? []);
}

/** Marks of messages in other changes are dropped, because they cannot be computed. */
function withHashesOf({ hash }: Repository, change: Change<LogSegment>, reader: SegmentReader): Change<LogSegment> {
  const wanted = new Set(change.marks.map(({ sequence }) => sequence));
  const marks: MessageMark[] = [];
  const segments = change.segments.map((segment) => {
    reader.read(segment.content, (batch) => {
      for (const [row, sequence] of batch.rows.sequence.subarray(0, batch.count).entries()) {
        if (wanted.has(sequence)) marks.push({ sequence, mark: hashMessage(batch, row, hash) });
      }
    });
    return { ...segment, name: hash.ofSegment(segment.content) };
  });
  return { ...change, segments, marks };
}
