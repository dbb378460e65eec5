import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import type { PackBytes } from "../packs/trimmed-pack.ts";
import { isOutOfReach, isUnreadable } from "./latest-entries.ts";
import { withSegments } from "./record-index.ts";
import { decodeRecord, isSlice, type PageSlice, type Segment, type StreamRecord } from "./stream-record.ts";

type ReadPiece = (place: PiecePlace) => Promise<Uint8Array>;

/**
 * Collects the pieces that backups need: records, index pages and segments. A record "pins" earlier backups in its field
 * `before`, such as the last one before a loss. Their pieces are collected too.
 */
export class NeededPieces {
  readonly #read: ReadPiece;
  /** By pack, the length of the piece at each offset. */
  readonly #pieces = new Map<string, Map<number, number>>();
  readonly #records = new Map<string, Promise<boolean>>();
  readonly #visitedSlices = new Set<string>();

  constructor(read: ReadPiece) {
    this.#read = read;
  }

  /** Returns false if a part of the backup cannot be read, so that it may need any piece. Throws the store's errors. */
  addBackup(record: PiecePlace): Promise<boolean> {
    const adding = this.#records.get(pieceLocationKey(record)) ?? this.#addStored(record).catch(falseIfUnreadable);
    this.#records.set(pieceLocationKey(record), adding);
    return adding;
  }

  /** The same for a record that is in no pack yet. */
  async addRecord({
    segments,
    pages = [],
    before,
  }: Pick<StreamRecord, "segments" | "pages" | "before">): Promise<boolean> {
    for (const piece of [...segments, ...pages.flatMap(({ copies }) => copies)]) this.#add(piece);
    const pinned = await Array.fromAsync(before, ({ record }) => this.addBackup(record));
    return !pinned.includes(false);
  }

  get packs(): readonly string[] {
    return [...this.#pieces.keys()];
  }

  bytesIn(pack: string): PackBytes {
    const pieces = [...(this.#pieces.get(pack) ?? [])].sort(([a], [b]) => a - b);
    return SequenceRanges.from(pieces.map(([offset, length]) => [offset, offset + length - 1]));
  }

  async #addStored(place: PiecePlace): Promise<boolean> {
    this.#add(place);
    const stored = decodeRecord(await this.#read(place));
    // Thousands of records share the same slices of index pages, so each slice is expanded only once.
    const listed = stored.listed.filter((item) => !isSlice(item) || !this.#visitedSlices.has(sliceKey(item)));
    for (const copy of listed.filter(isSlice).flatMap(({ page }) => page)) this.#add(copy);
    const record = await withSegments({ ...stored, listed }, this.#read);
    const isComplete = await this.addRecord(record);
    for (const slice of listed.filter(isSlice)) this.#visitedSlices.add(sliceKey(slice));
    return isComplete;
  }

  #add({ pack, offset, length }: PiecePlace | Segment): void {
    this.#pieces.set(pack, (this.#pieces.get(pack) ?? new Map()).set(offset, length));
  }
}

const sliceKey = ({ page, from, count }: PageSlice): string => `${page.map(pieceLocationKey).join()} ${from} ${count}`;

function falseIfUnreadable(error: unknown): false {
  if (!isUnreadable(error) && !isOutOfReach(error)) throw error;
  return false;
}
