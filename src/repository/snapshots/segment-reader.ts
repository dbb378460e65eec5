import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { moveRow } from "../../formats/edit/move-row.ts";
import { EntryRows, Kernels } from "../../formats/kernels/kernels.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";

/** Decodes segments into batches of messages. A batch is valid only during the callback. */
export class SegmentReader {
  /** The kernels whose memory holds the batches. */
  readonly kernels: Kernels;
  readonly #rows: EntryRows;
  #at: number;
  #capacity: number;

  /** `capacity`: the size of the largest segment, if that is known. */
  constructor(kernels = Kernels.create(), capacity = 0) {
    this.kernels = kernels;
    this.#rows = new EntryRows(kernels, 2048);
    this.#at = kernels.allocate(capacity);
    this.#capacity = capacity;
  }

  /** Returns the number of messages, or undefined if the content does not decode to its end. */
  read(content: Uint8Array, take: (batch: EntryBatch) => void): number | undefined {
    if (content.length > this.#capacity) {
      // Double the capacity, because the old allocation cannot be freed.
      const capacity = Math.max(content.length, 2 * this.#capacity);
      this.#at = this.kernels.enlarge(this.#at, 0, capacity);
      this.#capacity = capacity;
    }
    this.kernels.bytes.set(content, this.#at);
    const end = this.#at + content.length;
    let messages = 0;
    for (let at = this.#at; at < end;) {
      const { count, next, stop } = this.kernels.scanEntries(at, end, this.#rows);
      if (stop !== "end" && stop !== "full") return undefined;
      if (count > 0) take({ kernels: this.kernels, rows: this.#rows, count, start: at, offset: at - this.#at });
      messages += count;
      at = next;
    }
    return messages;
  }
}

/** Keeps only the messages with the wanted sequences. It changes the batch's rows in place. */
export function onlySequences(batch: EntryBatch, wanted: SequenceRanges): EntryBatch {
  const { rows } = batch;
  const { sequence } = rows;
  const range = wanted.cursor(sequence[0]);
  let more = range.next();
  let count = 0;
  for (let row = 0; row < batch.count && more; row++) {
    while (more && range.last < (sequence[row] as number)) more = range.next();
    if (more && range.first <= (sequence[row] as number)) moveRow(rows, row, count++);
  }
  return { ...batch, count };
}

/** The index of the first message with a sequence above `last`, or the number of rows if there is none. */
export function firstRowAfter({ rows, count }: EntryBatch, last: number): number {
  const row = rows.sequence.subarray(0, count).findIndex((sequence) => sequence > last);
  return row < 0 ? count : row;
}

/** Moves some rows to the front of the batch. The rows from `to` on stay as they are. */
export function rowsOf(batch: EntryBatch, from: number, to: number): EntryBatch {
  if (from > 0) for (let row = from; row < to; row++) moveRow(batch.rows, row, row - from);
  return { ...batch, count: to - from };
}
