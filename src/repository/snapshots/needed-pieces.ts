import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import type { PackBytes } from "../packs/trimmed-pack.ts";
import { isOutOfReach, isUnreadable } from "./latest-entries.ts";
import { NeededRecords, type VisitedRecord } from "./needed-records.ts";
import { withSegments } from "./record-index.ts";
import {
  decodeRecord,
  isSlice,
  type PageSlice,
  piecesOfRecord,
  type Segment,
  type StoredRecord,
  type StreamRecord,
} from "./stream-record.ts";

type ReadPiece = (place: PiecePlace) => Promise<Uint8Array>;

export interface PieceListener {
  /** May be called more than once for a segment. */
  readonly onSegment?: (segment: Segment) => void;
  /** Called once for each copy of an index page, although the traversal reads only the first intact one. */
  readonly onPageCopy?: (copy: PiecePlace) => Promise<unknown>;
  /** A record or its index pages cannot be read. By default, errors other than damage and missing access are thrown. */
  readonly onFailure?: (error: unknown, record: PiecePlace, part: "record" | "pages") => void;
}

/** Collects the pieces of {@link NeededRecords}: the records, their index pages and their segments. */
export class NeededPieces {
  readonly #read: ReadPiece;
  readonly #listener: PieceListener;
  readonly #records = new NeededRecords((place) => this.#addStored(place));
  /** By pack, the length of the piece at each offset. */
  readonly #pieces = new Map<string, Map<number, number>>();
  readonly #visitedSlices = new Set<string>();

  constructor(read: ReadPiece, listener: PieceListener = {}) {
    this.#read = read;
    this.#listener = listener;
  }

  /** Returns false if a part of the backup cannot be read, so that it may need any piece. Throws the store's errors. */
  addBackup(record: PiecePlace): Promise<boolean> {
    return this.#records.addBackup(record);
  }

  /** The same for a backup that is only pinned. */
  addPinned(record: PiecePlace): Promise<boolean> {
    return this.#records.addPinned([record]);
  }

  /** The same for a backup whose record is in no pack yet. */
  addRecord(record: Pick<StreamRecord, "segments" | "pages" | "before">): Promise<boolean> {
    for (const piece of piecesOfRecord(record)) this.#add(piece);
    return this.#records.addPinned(record.before.map((pin) => pin.record));
  }

  get packs(): readonly string[] {
    return [...this.#pieces.keys()];
  }

  has({ pack, offset }: Pick<PiecePlace, "pack" | "offset">): boolean {
    return this.#pieces.get(pack)?.has(offset) ?? false;
  }

  bytesIn(pack: string): PackBytes {
    const pieces = [...(this.#pieces.get(pack) ?? [])].sort(([a], [b]) => a - b);
    return SequenceRanges.from(pieces.map(([offset, length]) => [offset, offset + length - 1]));
  }

  async #addStored(place: PiecePlace): Promise<VisitedRecord | undefined> {
    const { onFailure = throwUnlessUnreadable } = this.#listener;
    this.#add(place);
    let stored: StoredRecord | undefined;
    try {
      stored = decodeRecord(await this.#read(place));
      await this.#addListed(stored);
      return stored;
    } catch (error) {
      onFailure(error, place, stored ? "pages" : "record");
      return stored && { before: stored.before, isPartial: true };
    }
  }

  async #addListed(stored: StoredRecord): Promise<void> {
    // Thousands of records share the same slices of index pages, so each slice is expanded only once.
    const listed = stored.listed.filter((item) => !isSlice(item) || !this.#visitedSlices.has(sliceKey(item)));
    const slices = listed.filter(isSlice);
    for (const copy of slices.flatMap(({ page }) => page)) {
      if (this.has(copy)) continue;
      this.#add(copy);
      await this.#listener.onPageCopy?.(copy);
    }
    for (const segment of (await withSegments({ ...stored, listed }, this.#read)).segments) {
      this.#add(segment);
      this.#listener.onSegment?.(segment);
    }
    for (const slice of slices) this.#visitedSlices.add(sliceKey(slice));
  }

  #add({ pack, offset, length }: PiecePlace): void {
    this.#pieces.set(pack, (this.#pieces.get(pack) ?? new Map()).set(offset, length));
  }
}

const sliceKey = ({ page, from, count }: PageSlice): string => `${page.map(pieceLocationKey).join()} ${from} ${count}`;

function throwUnlessUnreadable(error: unknown): void {
  if (!isUnreadable(error) && !isOutOfReach(error)) throw error;
}
