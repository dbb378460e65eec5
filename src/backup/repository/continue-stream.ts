// An incremental backup is valid only if the stream still has the history that was stored. After a rollback or a
// recreation, the same sequences hold other messages. So each record has marks, which are keyed hashes of its last
// messages, and the next backup reads those messages again and compares them.

import { isRelightError, RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { marked as endMarkCount, hashMessage, type KeyedHash } from "../../repository/snapshots/keyed-hash.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { timeText } from "../../text/text.ts";
import { endingAt, readFromSequence } from "./read-messages.ts";
import type { StoreContext } from "./store-context.ts";

/** Where to continue a stream that was stored before. */
export interface Continuation {
  /** Segments that stay as they are. */
  readonly kept: readonly Segment[];
  /** Where to start reading. The first messages were stored before, and show whether this is the same stream. */
  readonly from: number;
  /** Messages up to this sequence are only compared, not stored. */
  readonly keptThrough: number;
  /** The sequence of the newest marked message that the stream still has, or 0. It vouches for the kept segments. */
  readonly anchor: number;
}

/** A smaller last segment is written again with the new messages, so that a small stream stays in one piece. */
const tinySegmentBytes = 32 * 1024;

/** Keeps nothing. */
export const fromTheStart: Continuation = { kept: [], from: 0, keptThrough: 0, anchor: 0 };

/**
 * Decides where to continue. `live`: the messages that the stream has now. Pure.
 *
 * A rollback replaces the end of a stream, so a marked message that is unchanged vouches for all before it. Nothing
 * vouches for the messages after the last such mark. They are stored again, and so are those that the backup lacks.
 */
export function continuationOf(lastRecord: StreamRecord, live: SequenceRanges): Continuation {
  const survivors = live.upTo(lastRecord.through);
  const anchor = lastRecord.marks.findLast(({ sequence }) => live.has(sequence))?.sequence;
  const unverified = survivors.above(anchor ?? 0).union(survivors.difference(lastRecord.live));
  let rewriteFrom = unverified.count > 0 ? unverified.first : lastRecord.through + 1;
  const lastSegment = lastRecord.segments.at(-1);
  if (lastSegment && lastSegment.bytes < tinySegmentBytes) rewriteFrom = Math.min(rewriteFrom, lastSegment.first);

  // A segment is kept or rewritten as a whole.
  const kept = lastRecord.segments.filter((segment) => segment.last < rewriteFrom);
  const firstRewritten = lastRecord.segments[kept.length];
  const storeFrom = Math.min(rewriteFrom, firstRewritten?.first ?? rewriteFrom);
  return { kept, keptThrough: storeFrom - 1, anchor: anchor ?? 0, from: Math.min(storeFrom, anchor ?? storeFrom) };
}

/** Compares what arrives from the server with the end of the last backup. */
export class ContinuityCheck {
  readonly #lastRecord: StreamRecord;
  readonly #marks: ReadonlyMap<number, string>;
  readonly #lastToCheck: number;
  readonly #hash: KeyedHash;
  /** No message of the backup was published after this time, in ns. */
  readonly #backupTimeNs: bigint;
  /** The last sequence of the backup under which the stream has a message from after the backup. */
  #lastReplaced = 0;
  /** The last marked message that is unchanged, or 0. */
  confirmed = 0;

  constructor(lastRecord: StreamRecord, hash: KeyedHash) {
    this.#lastRecord = lastRecord;
    this.#marks = new Map(lastRecord.marks.map(({ sequence, mark }) => [sequence, mark]));
    this.#lastToCheck = Math.max(lastRecord.through, ...this.#marks.keys());
    this.#hash = hash;
    // Take the later of the server's and the store's time, because either clock can be wrong.
    const lastMs = Date.parse(lastRecord.state.last_ts);
    const ms = lastMs > 0 ? Math.max(lastMs, Date.parse(lastRecord.takenAt)) : Number.MAX_SAFE_INTEGER;
    // Without a time for the last message, the maximum disables the check by time.
    this.#backupTimeNs = BigInt(ms + 1) * 1_000_000n;
  }

  /** Throws HISTORY_DIVERGED. */
  messages(batch: EntryBatch): void {
    const { sequence: sequences, timestamp } = batch.rows;
    const { live, state, stream } = this.#lastRecord;
    for (let row = 0; row < batch.count && (sequences[row] as number) <= this.#lastToCheck; row++) {
      const sequence = sequences[row] as number;
      const mark = this.#marks.get(sequence);
      if (mark !== undefined && hashMessage(batch, row, this.#hash) !== mark) {
        throw new RelightError("HISTORY_DIVERGED", rewritten(stream, sequence), { context: { stream, sequence } });
      }
      if (mark !== undefined) this.confirmed = Math.max(this.confirmed, sequence);
      const isNewerThanBackup = (timestamp[row] as bigint) > this.#backupTimeNs && sequence <= state.last_seq;
      if (isNewerThanBackup && live.has(sequence)) this.#lastReplaced = sequence;
    }
  }

  /** After the reading: why the stream is not the stored one; undefined if it can be. */
  verdict(info: StreamInfo): string | undefined {
    const { stream, takenAt } = this.#lastRecord;
    if (this.#lastReplaced > this.confirmed) return rewritten(stream, this.#lastReplaced);
    // An empty stream has no messages to recognise it by, and nothing to lose.
    if (hasSameCreation(this.#lastRecord, info) || this.confirmed > 0 || this.#lastRecord.live.count === 0)
      return undefined;
    return `the stream was recreated at ${timeText(info.created)}. It has none of the newest messages from the backup of ${timeText(takenAt)}`;
  }
}

/** Whether the stream's creation time fits the record. Pure. */
export function hasSameCreation({ created, serverTime, state }: StreamRecord, info: StreamInfo): boolean {
  if (info.created === created) return true;
  // After a restart, servers before 2.14 report the time of the last update. One from before the backup is harmless.
  const reportedMs = Date.parse(info.created);
  return Date.parse(created) < reportedMs && reportedMs < Date.parse(serverTime ?? state.last_ts);
}

const rewritten = (stream: string, sequence: number): string =>
  `the message at sequence ${sequence} of "${stream}" has changed since the last backup`;

/** Why the stream with this name cannot be the stored one; undefined if it can be. Pure. */
export function otherStream(before: StreamRecord, { created, state }: StreamInfo): string | undefined {
  // A backup may have read on after the state that it saw.
  const storedLastSequence = Math.max(before.state.last_seq, before.live.last);
  if (state.last_seq >= storedLastSequence) return undefined;
  const recreation = created === before.created ? "" : `. The stream was recreated at ${timeText(created)}`;
  return `the last sequence dropped from ${storedLastSequence} to ${state.last_seq} since the backup of ${timeText(before.takenAt)}${recreation}`;
}

export interface StreamEnd {
  /** Why it is another stream; undefined if it can be the stored one. */
  readonly other: string | undefined;
  /** The messages of the backup, without those at its end that the stream no longer has. */
  readonly live: SequenceRanges;
}

/** Compares the last messages of a backup with the stream, and stores nothing. Throws what reading throws. */
export async function compareEnd(
  { session, repository, signal }: Pick<StoreContext, "session" | "repository" | "signal">,
  record: StreamRecord,
  info: StreamInfo,
): Promise<StreamEnd> {
  const { marks, through } = record;
  const other = otherStream(record, info);
  if (other !== undefined) return { other, live: record.live };
  const check = new ContinuityCheck(record, repository.hash);
  let live = record.live;
  // The older marks may be far back, so they are read only if the last ones are gone.
  const fromOldestMark = marks[0]?.sequence ?? through + 1;
  const fromNewestMarks = marks.at(-endMarkCount)?.sequence ?? fromOldestMark;
  for (const from of new Set([fromNewestMarks, fromOldestMark])) {
    const arrived = new SequenceRanges();
    const messages = (batch: EntryBatch): void => {
      check.messages(batch);
      for (const sequence of batch.rows.sequence.subarray(0, batch.count)) arrived.append(sequence);
    };
    try {
      await readFromSequence(session, endingAt(info, through), from, {
        sink: { messages, room: async () => {} },
        signal,
      });
    } catch (error) {
      if (isRelightError(error, "HISTORY_DIVERGED")) return { other: error.message, live };
      throw error;
    }
    live = record.live.upTo(from - 1).union(arrived);
    if (check.confirmed > 0) break;
  }
  return { other: check.verdict(info), live };
}
