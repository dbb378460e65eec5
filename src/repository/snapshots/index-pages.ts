// Reads the index pages of stream records. See plan-index.ts.
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { cached } from "../packs/cached.ts";
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import { isUnreadable } from "./latest-entries.ts";
import {
  type IndexPage,
  isSlice,
  type PageSlice,
  type Segment,
  type StoredRecord,
  type StreamRecord,
} from "./stream-record.ts";

type ReadPiece = (place: PiecePlace) => Promise<Uint8Array>;

/** Pages that are read in parallel. */
const concurrency = 12;

/** A record refers to at most 12 slices, so this holds the pages of the records that are read at one time. */
const maxCachedPages = 256;

/**
 * Reads the index pages that the records of one scan share. Do not keep it longer: it would hide that a page was damaged
 * since.
 */
export class IndexPages {
  readonly #read: ReadPiece;
  readonly #pages = new Map<string, Promise<IndexPage>>();

  constructor(read: ReadPiece) {
    this.#read = read;
  }

  /** Throws what `read` throws, if no copy of the page can be read. */
  get(slice: PageSlice): Promise<IndexPage> {
    return cached(this.#pages, pageKey(slice), maxCachedPages, () => readPage(slice.page, this.#read));
  }

  /** Reads the pages of a record. Throws what {@link get} throws. */
  async expand({ listed, ...record }: StoredRecord): Promise<StreamRecord> {
    const slices = new Map(listed.filter(isSlice).map((slice) => [pageKey(slice), slice]));
    const reading = readAhead([...slices], concurrency, async ([key, slice]) => [key, await this.get(slice)] as const);
    const pages = new Map(await Array.fromAsync(reading));
    const segments = listed.flatMap((item) =>
      isSlice(item) ? (pages.get(pageKey(item)) as IndexPage).segments.slice(item.from, item.from + item.count) : item,
    );
    return { ...record, segments, ...(pages.size > 0 && { pages: [...pages.values()] }) };
  }
}

const pageKey = ({ page }: PageSlice): string => page.map(pieceLocationKey).join();

/**
 * Thousands of records list overlapping slices of the same pages. Expanding each record whole would take the number of
 * records times the number of segments, so a scan expands only what it has not seen.
 */
export class SeenSlices {
  /** By page, the indexes of its segments. */
  readonly #seen = new Map<string, SequenceRanges>();

  /** The record without the parts of slices that were added. */
  unseen(stored: StoredRecord): StoredRecord {
    const listed = stored.listed.flatMap((item): readonly (Segment | PageSlice)[] => {
      if (!isSlice(item)) return [item];
      const unseen = indexesOf(item).difference(this.#seen.get(pageKey(item)) ?? new SequenceRanges());
      return [...unseen].map(([from, to]) => ({ ...item, from, count: to - from + 1 }));
    });
    return { ...stored, listed };
  }

  add({ listed }: StoredRecord): void {
    for (const slice of listed.filter(isSlice))
      this.#seen.set(pageKey(slice), indexesOf(slice).union(this.#seen.get(pageKey(slice)) ?? new SequenceRanges()));
  }
}

const indexesOf = ({ from, count }: PageSlice): SequenceRanges =>
  SequenceRanges.from(count > 0 ? [[from, from + count - 1]] : []);

/** Falls back to the next copy if one is unreadable. */
async function readPage(copies: readonly PiecePlace[], read: ReadPiece): Promise<IndexPage> {
  for (let index = 0; ; index++) {
    try {
      return { copies, segments: JSON.parse(new TextDecoder().decode(await read(copies[index] as PiecePlace))) };
    } catch (error) {
      if (!isUnreadable(error) || index === copies.length - 1) throw error;
    }
  }
}
