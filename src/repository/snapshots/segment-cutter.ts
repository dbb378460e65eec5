import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { BuildArea, entryRowBytes } from "./build-area.ts";
import { type KeyedHash, lastMarks, marked } from "./keyed-hash.ts";
import { OutlineBuilder } from "./segment-outline.ts";
import type { MessageMark, Segment } from "./stream-record.ts";

/** A segment that is not stored yet. */
export interface CutSegment extends Omit<Segment, "pack" | "offset" | "length"> {
  readonly content: Uint8Array;
  /** Hashes of the last messages up to the segment's end, by which the next backup recognises the stream. */
  readonly marks: readonly MessageMark[];
}

const minBytes = 1024 * 1024;
const maxBytes = 8 * 1024 * 1024;
/** An entry's header counts with a fixed size, because its real one is known only once the entry is built. */
const headBytes = 40;

/**
 * Cuts messages into segments. The boundaries depend only on the messages, not on batches or on where reading began. Reading the same
 * messages again therefore soon gives segments that are already stored.
 */
export class SegmentCutter {
  readonly #hash: KeyedHash;
  readonly #minBytes: number;
  readonly #onSegment: (segment: CutSegment) => void;
  /** Entries that were built outside the current `#area`. */
  #parts: Uint8Array[] = [];
  #bytes = 0;
  #messages = 0;
  #first = 0;
  #firstTime = 0;
  #last = 0;
  #outline = new OutlineBuilder();
  /** One build area for each WebAssembly instance that messages arrive in. */
  readonly #areas = new Map<Kernels, BuildArea>();
  #area: BuildArea | undefined;
  /** The sequences of all messages received. */
  readonly taken = new SequenceRanges();
  /** The marks of the last messages received. */
  marks: readonly MessageMark[] = [];

  /** `onlyOnFlush`: the caller sets all boundaries. */
  constructor(hash: KeyedHash, take: (segment: CutSegment) => void, { onlyOnFlush = false } = {}) {
    this.#minBytes = onlyOnFlush ? Number.POSITIVE_INFINITY : minBytes;
    this.#hash = hash;
    this.#onSegment = take;
  }

  messages(batch: EntryBatch): void {
    const { rows, count } = batch;
    if (count === 0) return;
    for (let from = 0; from < count;) {
      // Columns are cached because fetching one is slower than reading a value. Building entries may move them.
      const { sequence, nameLength, headerLength, payloadLength } = rows;
      const columns = { nameLength, headerLength, payloadLength };
      let to = from;
      let bytes = this.#bytes;
      let endsSegment = false;
      while (to < count && !endsSegment) {
        const size = entryRowBytes(columns, to);
        bytes += size + headBytes;
        this.taken.append(sequence[to] as number);
        endsSegment = bytes >= this.#minBytes && (isBoundary(sequence[to] as number, size) || bytes >= maxBytes);
        to++;
      }
      this.#bytes = bytes;
      this.#outline.add(batch, from, to);
      this.#build(batch, from, to);
      if (endsSegment || to === count) this.#updateMarks({ ...batch, count: to });
      if (endsSegment) this.flush();
      from = to;
    }
  }

  #updateMarks(batch: EntryBatch): void {
    const last = this.marks.at(-1)?.sequence ?? 0;
    const fresh = lastMarks(batch, this.#hash).filter(({ sequence }) => sequence > last);
    this.marks = [...this.marks, ...fresh].slice(-marked);
  }

  /** The size of the segment that is not ended yet. */
  get openBytes(): number {
    return this.#bytes;
  }

  /** Ends the last segment. */
  flush(): void {
    if (this.#messages === 0) return;
    const content = this.#takeContent();
    this.#onSegment({
      first: this.#first,
      last: this.#last,
      messages: this.#messages,
      bytes: content.length,
      firstTime: this.#firstTime,
      name: this.#hash.ofSegment(content),
      content,
      marks: this.marks,
      ...this.#outline.finish(),
    });
    this.#outline = new OutlineBuilder();
    this.#bytes = 0;
    this.#messages = 0;
  }

  #takeContent(): Uint8Array {
    const last = this.#area?.take() ?? new Uint8Array(0);
    const parts = this.#parts;
    this.#parts = [];
    return parts.length === 0 ? last : Buffer.concat([...parts, last]);
  }

  #build({ kernels, rows }: EntryBatch, from: number, to: number): void {
    if (this.#messages === 0) {
      this.#first = rows.sequence[from] as number;
      this.#firstTime = Number((rows.timestamp[from] as bigint) / 1_000_000_000n);
    }
    this.#last = rows.sequence[to - 1] as number;
    this.#messages += to - from;
    const area = this.#areas.get(kernels) ?? new BuildArea(kernels);
    this.#areas.set(kernels, area);
    if (this.#area && this.#area !== area) this.#parts.push(this.#area.take());
    this.#area = area;
    area.build(rows, from, to);
  }
}

/**
 * Hashes the sequence to a number between 0 and 1, so that a message ends a segment with the probability
 * `size / minBytes`. The average segment size then does not depend on the message size.
 */
function isBoundary(sequence: number, size: number): boolean {
  const mixed = Math.imul(sequence ^ (sequence / 0x1_0000_0000), 0x9e37_79b1) >>> 0;
  return mixed / 0x1_0000_0000 < size / minBytes;
}
