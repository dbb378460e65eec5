import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { PackBytes } from "../packs/trimmed-pack.ts";
import { IndexPages, SeenSlices } from "./index-pages.ts";
import { isOutOfReach, isUnreadable } from "./latest-entries.ts";
import { NeededRecords, type VisitedRecord } from "./needed-records.ts";
import {
  decodeRecord,
  isSlice,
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
  readonly #pages: IndexPages;
  readonly #seenSlices = new SeenSlices();

  constructor(read: ReadPiece, listener: PieceListener = {}) {
    this.#read = read;
    this.#pages = new IndexPages(read);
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
    const unseen = this.#seenSlices.unseen(stored);
    for (const copy of unseen.listed.filter(isSlice).flatMap(({ page }) => page)) {
      if (this.has(copy)) continue;
      this.#add(copy);
      await this.#listener.onPageCopy?.(copy);
    }
    for (const segment of (await this.#pages.expand(unseen)).segments) {
      this.#add(segment);
      this.#listener.onSegment?.(segment);
    }
    this.#seenSlices.add(unseen);
  }

  #add({ pack, offset, length }: PiecePlace): void {
    this.#pieces.set(pack, (this.#pieces.get(pack) ?? new Map()).set(offset, length));
  }
}

function throwUnlessUnreadable(error: unknown): void {
  if (!isUnreadable(error) && !isOutOfReach(error)) throw error;
}
