import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { reuse } from "../../repository/snapshots/build-area.ts";
import type { PieceWriter } from "../../repository/snapshots/catalogue.ts";
import type { KeyedHash } from "../../repository/snapshots/keyed-hash.ts";
import { storeSegment } from "../../repository/snapshots/metadata-piece.ts";
import { type CutSegment, SegmentCutter } from "../../repository/snapshots/segment-cutter.ts";
import type { MessageMark, Segment } from "../../repository/snapshots/stream-record.ts";
import type { ProgressNotes } from "./progress-notes.ts";

/** A smaller segment joins its neighbours when they are written. */
export const smallSegmentBytes = 256 * 1024;
/** How many segments may wait to be compressed and written. */
const maxPendingWrites = 4;

type Progress = Pick<ProgressNotes, "read" | "storing" | "stored" | "room">;

/**
 * Cuts the messages of one stream into segments, and stores them. Segments are content-addressed, so existing ones
 * are reused. Writes can finish out of order.
 */
export class SegmentStore {
  readonly #writer: PieceWriter;
  readonly #existingByName: ReadonlyMap<string, Segment>;
  readonly #cutter: SegmentCutter;
  readonly #allWrites: Promise<Segment>[] = [];
  readonly #progress: Progress | undefined;
  /** The segments in order. An element is undefined until its segment is stored. */
  readonly #placed: ({ readonly segment: Segment; readonly marks: readonly MessageMark[] } | undefined)[] = [];
  readonly #pendingWrites = new Set<Promise<Segment>>();
  /** The marks at the ends of the last two segments. A mark is a message hash by which a backup recognizes a stream. */
  #cutMarks: readonly (readonly MessageMark[])[] = [];

  /** `known`: segments from earlier runs, which are not stored again. */
  constructor(
    writer: PieceWriter,
    hash: KeyedHash,
    { known, progress }: { readonly known: readonly Segment[]; readonly progress?: Progress | undefined },
  ) {
    this.#writer = writer;
    this.#progress = progress;
    this.#existingByName = new Map(known.map((segment) => [segment.name, segment]));
    this.#cutter = new SegmentCutter(hash, (segment) => this.#store(segment));
  }

  messages(batch: EntryBatch): void {
    this.#cutter.messages(batch);
  }

  /** Backpressure: resolves when more messages can be accepted. Throws the store's errors. */
  async room(): Promise<void> {
    const limit = this.#writer.isLean ? 1 : maxPendingWrites;
    while (this.#pendingWrites.size >= limit) await Promise.race(this.#pendingWrites);
    await this.#progress?.room();
  }

  /** The sequences received so far, including those that are not written yet. */
  get taken(): SequenceRanges {
    return this.#cutter.taken;
  }

  /** The marks of the last messages, and of those that end the segment before. */
  get marks(): readonly MessageMark[] {
    const { marks } = this.#cutter;
    const before = this.#cutMarks.findLast((endMarks) => (endMarks.at(-1)?.sequence ?? 0) < (marks[0]?.sequence ?? 0));
    return [...(before ?? []), ...marks];
  }

  /** Ends the current segment, unless it would be small. */
  cutIfLarge(): void {
    if (this.#cutter.openBytes >= smallSegmentBytes) this.#cutter.flush();
  }

  /** The stored segments up to the first gap, and the marks of their last messages. */
  get placed(): { readonly segments: readonly Segment[]; readonly marks: readonly MessageMark[] } {
    const gap = this.#placed.indexOf(undefined);
    const placed = this.#placed.slice(0, gap < 0 ? undefined : gap).filter((slot) => slot !== undefined);
    return { segments: placed.map(({ segment }) => segment), marks: placed.at(-1)?.marks ?? [] };
  }

  /** Ends the last segment. Resolves when all segments are stored. */
  async finish(): Promise<readonly Segment[]> {
    this.#cutter.flush();
    return await Promise.all(this.#allWrites);
  }

  #store(segment: CutSegment): void {
    const { marks, ...unstored } = segment;
    this.#progress?.read(segment.bytes);
    this.#cutMarks = [...this.#cutMarks.slice(-1), marks];
    const existing = this.#existingByName.get(segment.name);
    const stored = existing ? Promise.resolve(existing) : storeSegment(this.#writer, unstored);
    const index = this.#allWrites.push(stored) - 1;
    this.#placed.push(undefined);
    this.#pendingWrites.add(stored);
    // A failed write stays in the set, so that the next wait throws its error.
    const settled = stored.then(
      (placed) => {
        this.#pendingWrites.delete(stored);
        reuse(segment.content);
        this.#placed[index] = { segment: placed, marks };
        if (!existing) this.#progress?.stored(segment.bytes);
      },
      () => {},
    );
    this.#progress?.storing(settled);
  }
}
