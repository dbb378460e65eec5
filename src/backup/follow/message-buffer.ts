import { RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Change } from "../../repository/log/change.ts";
import type { LogSegment } from "../../repository/log/log-object.ts";
import { hashMessage, type KeyedHash, lastMarks, marked } from "../../repository/snapshots/keyed-hash.ts";
import { OutlineBuilder } from "../../repository/snapshots/segment-outline.ts";
import { firstRowAfter, SegmentReader } from "../../repository/snapshots/segment-reader.ts";
import type { MessageMark, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { placeInBatch } from "../reader/unfinished-writes.ts";
import { EntryStore } from "./entry-store.ts";

/** All streams share it. */
let scanner: SegmentReader | undefined;

export type CutMessages = Pick<Change<LogSegment>, "after" | "came" | "segments" | "marks">;

/** The messages of one stream that were read, and are in no change yet. */
export class MessageBuffer {
  readonly #hash: KeyedHash;
  readonly #stream: string;
  readonly #entries = new EntryStore();
  #after: number;
  /** The messages that more of their atomic batch follow. */
  #open = new SequenceRanges();
  /** Nothing up to this sequence is taken any more. */
  last: number;
  /** Of the last messages that were cut. */
  marks: readonly MessageMark[];
  /** Of a later backup, for messages that have not arrived here yet. */
  #marksAhead: readonly MessageMark[] = [];
  hasBatches: boolean;
  /** A marked message has arrived again, unchanged. */
  isConfirmed = false;

  constructor(hash: KeyedHash, { stream, through, marks, config }: StreamRecord) {
    this.#hash = hash;
    this.#stream = stream;
    this.#after = through;
    this.last = through;
    this.marks = marks.slice(-marked);
    this.hasBatches = config.allow_atomic === true;
  }

  get bytes(): number {
    return this.#entries.bytes;
  }

  /**
   * Readers continue the last backup with this chain, even if the chain lagged behind that backup. After a rollback they
   * would then join two histories, so the messages must match that backup's marks when they arrive.
   */
  expect({ marks }: Pick<StreamRecord, "marks">): void {
    this.#marksAhead = marks.filter(({ sequence }) => sequence > this.last);
  }

  /** Takes the new messages, and compares the others. Returns the size it took. Throws HISTORY_DIVERGED. */
  take(batch: EntryBatch): number {
    const { rows, count } = batch;
    const fresh = this.compare(batch);
    if (fresh === count) return 0;
    for (const ahead of this.#marksAhead) {
      const row = firstRowAfter(batch, ahead.sequence - 1);
      if (row < count && rows.sequence[row] === ahead.sequence) this.#assertSame(batch, row, ahead);
    }
    this.#marksAhead = this.#marksAhead.filter(({ sequence }) => sequence > (rows.sequence[count - 1] as number));
    for (let row = fresh; this.hasBatches && row < count; row++) {
      if (placeInBatch(batch, row).isOpen) this.#open.append(rows.sequence[row] as number);
    }
    const last = rows.sequence[count - 1] as number;
    const bytes = this.#entries.add(batch, fresh);
    this.last = last;
    return bytes;
  }

  /** Compares the messages that are not new, and returns how many those are. Throws HISTORY_DIVERGED. */
  compare(batch: EntryBatch): number {
    const fresh = firstRowAfter(batch, this.last);
    for (let row = 0; row < fresh; row++) this.#compare(batch, row);
    return fresh;
  }

  #compare(batch: EntryBatch, row: number): void {
    const known = this.marks.find(({ sequence }) => sequence === batch.rows.sequence[row]);
    if (known === undefined) return;
    this.#assertSame(batch, row, known);
    this.isConfirmed = true;
  }

  #assertSame(batch: EntryBatch, row: number, { sequence, mark }: MessageMark): void {
    if (mark === hashMessage(batch, row, this.#hash)) return;
    const message = `the message at sequence ${sequence} of "${this.#stream}" has changed`;
    throw new RelightError("HISTORY_DIVERGED", message, { context: { wentBack: true } });
  }

  /** The last sequence up to this one that ends no atomic batch halfway. */
  wholeUpTo(sequence: number): number {
    const run = [...this.#open].find(([first, last]) => first <= sequence && sequence <= last);
    const whole = run ? run[0] - 1 : sequence;
    if (this.#open.count > 0) this.#open = this.#open.above(whole);
    return whole;
  }

  /** Empties the buffer into a segment. */
  cut(): CutMessages {
    const after = this.#after;
    const came = new SequenceRanges();
    const content = this.#entries.take();
    this.#after = this.last;
    if (content.length === 0) return { after, came, segments: [], marks: [] };
    const outline = new OutlineBuilder();
    let firstTime: number | undefined;
    scanner ??= new SegmentReader();
    scanner.read(content, (batch) => {
      firstTime ??= Number((batch.rows.timestamp[0] as bigint) / 1_000_000_000n);
      for (const sequence of batch.rows.sequence.subarray(0, batch.count)) came.append(sequence);
      outline.add(batch, 0, batch.count);
      this.marks = [...this.marks, ...lastMarks(batch, this.#hash)].slice(-marked);
    });
    const segment = {
      first: came.first,
      last: came.last,
      firstTime: firstTime ?? 0,
      messages: came.count,
      bytes: content.length,
      name: this.#hash.ofSegment(content),
      content,
      ...outline.finish(),
    };
    return { after, came, segments: [segment], marks: this.marks };
  }
}
