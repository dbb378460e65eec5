import { tmpdir } from "node:os";
import { SegmentComparer } from "../../backup/repository/compare-segments.ts";
import { ContinuityCheck, otherStream } from "../../backup/repository/continue-stream.ts";
import { readBySnapshot } from "../../backup/repository/read-by-snapshot.ts";
import type { StoreContext } from "../../backup/repository/store-context.ts";
import { isRelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/stream-record.ts";

/** The messages that the stream has, and those of them that differ from the backup. */
export interface SnapshotComparison {
  readonly live: SequenceRanges;
  readonly changed: SequenceRanges;
}

/**
 * Compares a backup with a snapshot of the stream, whose chunks fit through every link. If this is a different stream,
 * returns the reason instead. Throws what a snapshot and reading the repository throw.
 */
export async function compareBySnapshot(
  context: Pick<StoreContext, "session" | "repository" | "signal">,
  record: StreamRecord,
  info: StreamInfo,
): Promise<SnapshotComparison | string> {
  const other = otherStream(record, info);
  if (other !== undefined) return other;
  const check = new ContinuityCheck(record, context.repository.hash);
  const openSink = () => {
    const comparer = new SegmentComparer(context, record, { first: 0, last: record.through });
    const messages = (batch: EntryBatch): void => {
      check.messages(batch);
      comparer.messages(batch);
    };
    return { comparer, messages, room: () => comparer.room(), taken: comparer.arrived };
  };
  try {
    const { session, signal } = context;
    const { sink, live } = await readBySnapshot(session, info, { openSink, signal, scratch: tmpdir() });
    await sink.comparer.finish();
    return check.verdict(info) ?? { live, changed: sink.comparer.changed };
  } catch (error) {
    if (isRelightError(error, "HISTORY_DIVERGED")) return error.message;
    throw error;
  }
}
