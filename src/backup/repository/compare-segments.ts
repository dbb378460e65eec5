// Compares stored segments with the messages that the stream's leader has now. A segment is a run of consecutive
// messages, and its name is their hash. Equal hashes prove a match. Different hashes do not prove a mismatch, because
// messages may have been deleted since, so the segment is then read and compared message by message.

import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { changedRuns, type Run } from "../../formats/compare-outlines.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { reuse } from "../../repository/snapshots/build-area.ts";
import { hashMessage } from "../../repository/snapshots/keyed-hash.ts";
import { isOutOfReach } from "../../repository/snapshots/latest-entries.ts";
import { type CutSegment, SegmentCutter } from "../../repository/snapshots/segment-cutter.ts";
import { firstRowAfter, onlySequences, rowsOf, SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { Segment, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { endingAt, readFromSequence } from "../reader/read-messages.ts";
import type { StoreContext } from "./store-context.ts";

/** What the leader has under some sequences of a backup. */
export interface SegmentComparison {
  /** The sequences that the leader delivered. */
  readonly arrived: SequenceRanges;
  /** Messages whose time, subject, headers or payload differ. With a write-only key: all messages of such a segment. */
  readonly changed: SequenceRanges;
  /** The time of the oldest message that differs or that the backup lacks, in ms since 1970. Infinity if none. */
  readonly sinceMs: number;
}

export interface ComparedRange {
  /** The range must not split a segment. */
  readonly first: number;
  readonly last: number;
  /**
   * Called with the server's messages if the comparison of a segment is inconclusive: the hashes differ, and the stored
   * segment is damaged, archived, or unreadable with a write-only key. Without this callback, the read error is thrown.
   */
  readonly onUnreadable?: ((stored: Segment, current: readonly CutSegment[]) => Promise<void>) | undefined;
  /** Called with the server's messages after each conclusive comparison, whether or not they match. */
  readonly onCompared?: ComparedRange["onUnreadable"];
  readonly onMessages?: ((count: number) => void) | undefined;
}

/** One message in the form that `changedRuns` compares: a run of length one, whose `name` is its hash. */
type HashedMessage = Run & { readonly time: bigint };

type Context = Pick<StoreContext, "session" | "repository" | "signal">;

/** Reads a range of sequences from the leader, and compares it with the record. Throws what reading throws. */
export async function compareSegments(
  context: Context,
  { record, info }: { readonly record: StreamRecord; readonly info: StreamInfo },
  range: ComparedRange,
): Promise<SegmentComparison> {
  const comparer = new SegmentComparer(context, record, range);
  const { session, signal } = context;
  try {
    await readFromSequence(session, endingAt(info, range.last), range.first, { sink: comparer, signal });
  } finally {
    await comparer.finish();
  }
  return comparer;
}

/**
 * Cuts the incoming messages at the boundaries of the stored segments, and compares each pair by hash. Only a pair
 * with different hashes is compared message by message.
 */
export class SegmentComparer implements SegmentComparison {
  readonly arrived = new SequenceRanges();
  readonly changed = new SequenceRanges();
  sinceMs = Number.POSITIVE_INFINITY;
  readonly #repository: Context["repository"];
  readonly #live: SequenceRanges;
  readonly #range: ComparedRange;
  /** A stack of the segments still to compare, with the next one on top. */
  readonly #remaining: Segment[];
  readonly #cutter: SegmentCutter;
  /** The server's messages for the segment on top of that stack. */
  #current: CutSegment[] = [];
  #reader: SegmentReader | undefined;
  /** Segments are compared one after another, while the next ones arrive. */
  #comparing = Promise.resolve();

  constructor(
    { repository }: Context,
    { segments, live }: Pick<StreamRecord, "segments" | "live">,
    range: ComparedRange,
  ) {
    this.#repository = repository;
    this.#live = live;
    this.#range = range;
    this.#remaining = segments.filter(({ first, last }) => last >= range.first && first <= range.last).reverse();
    // Cut only at the stored boundaries. Another release may have chosen them by different rules.
    this.#cutter = new SegmentCutter(repository.hash, (segment) => this.#current.push(segment), { onlyOnFlush: true });
  }

  messages(batch: EntryBatch): void {
    this.#recordArrivals(batch);
    this.#range.onMessages?.(batch.count);
    for (let rest = onlySequences(batch, this.#live); rest.count > 0 && this.#remaining.length > 0;) {
      const end = firstRowAfter(rest, (this.#remaining.at(-1) as Segment).last);
      this.#cutter.messages({ ...rest, count: end });
      rest = rowsOf(rest, end, rest.count);
      if (rest.count > 0) this.#endSegment();
    }
  }

  room(): Promise<void> {
    return this.#comparing;
  }

  async finish(): Promise<void> {
    if (this.#remaining.length > 0) this.#endSegment();
    await this.#comparing;
  }

  /** Records the sequences, and the time of any message that the backup lacks. */
  #recordArrivals(batch: EntryBatch): void {
    const { sequence, timestamp } = batch.rows;
    const storedRange = this.#live.cursor(sequence[0]);
    let hasRange = storedRange.next();
    for (let row = 0; row < batch.count; row++) {
      const current = sequence[row] as number;
      this.arrived.append(current);
      while (hasRange && storedRange.last < current) hasRange = storedRange.next();
      if (!hasRange || storedRange.first > current) this.#differsSince(timestamp[row] as bigint);
    }
  }

  #endSegment(): void {
    const stored = this.#remaining.pop() as Segment;
    this.#cutter.flush();
    const current = this.#current;
    this.#current = [];
    if (current.length === 0) return;
    this.#comparing = this.#comparing.then(async () => {
      await this.#compare(stored, current);
      for (const { content } of current) reuse(content);
    });
    // The next call of `room` or `finish` throws the error.
    this.#comparing.catch(() => {});
  }

  async #compare(stored: Segment, current: readonly CutSegment[]): Promise<void> {
    const { onUnreadable, onCompared } = this.#range;
    const hasSameHash = current.length === 1 && current[0]?.name === stored.name;
    if (hasSameHash) return await onCompared?.(stored, current);

    const storedContent = await this.#read(stored);
    const currentContents = current.map(({ content }) => content);
    if (storedContent !== undefined) {
      this.#recordChanges(changedRuns(this.#hashMessages([storedContent]), this.#hashMessages(currentContents)));
      return await onCompared?.(stored, current);
    }

    const isWriteOnly = !this.#repository.readsMessages;
    const hasSameCount = current.reduce((sum, { messages }) => sum + messages, 0) === stored.messages;
    if (isWriteOnly && hasSameCount) {
      // No deletion explains the different hash, so a message has changed. This key cannot tell which, so all count.
      this.#recordChanges(this.#hashMessages(currentContents));
      return await onCompared?.(stored, current);
    }
    await onUnreadable?.(stored, current);
  }

  #recordChanges(messages: readonly HashedMessage[]): void {
    for (const { first: sequence, time } of messages) {
      this.changed.append(sequence);
      this.#differsSince(time);
    }
  }

  #hashMessages(contents: readonly Uint8Array[]): readonly HashedMessage[] {
    const runs: HashedMessage[] = [];
    this.#reader ??= new SegmentReader();
    for (const content of contents) {
      this.#reader.read(content, (batch) => {
        for (let row = 0; row < batch.count; row++) {
          const sequence = batch.rows.sequence[row] as number;
          const time = batch.rows.timestamp[row] as bigint;
          runs.push({ first: sequence, last: sequence, time, name: hashMessage(batch, row, this.#repository.hash) });
        }
      });
    }
    return runs;
  }

  /** Returns undefined if the segment cannot be read, and the caller has passed `onUnreadable`. */
  async #read(stored: Segment): Promise<Uint8Array | undefined> {
    const { onUnreadable } = this.#range;
    if (onUnreadable && !this.#repository.readsMessages) return undefined;
    try {
      return await this.#repository.readPiece(stored);
    } catch (error) {
      if (onUnreadable && isOutOfReach(error)) return undefined;
      throw error;
    }
  }

  #differsSince(time: bigint): void {
    this.sinceMs = Math.min(this.sinceMs, Number(time / 1_000_000n));
  }
}
