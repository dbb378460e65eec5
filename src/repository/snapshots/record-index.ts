// Writes and reads stream records whose segment lists are partly stored in shared index pages. See plan-index.ts.
import { readAhead } from "../../system/in-parallel.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { PieceWriter } from "./catalogue.ts";
import { isUnreadable } from "./latest-entries.ts";
import { type IndexPart, planIndex } from "./plan-index.ts";
import { withNeededOutlines } from "./segment-outline.ts";
import type { StreamEntry } from "./snapshot.ts";
import {
  encodeRecord,
  type IndexPage,
  isSlice,
  type PageSlice,
  packsOfRecord,
  type Segment,
  type StoredRecord,
  type StreamRecord,
} from "./stream-record.ts";

export interface RecordWriters {
  readonly records: PieceWriter;
  /** One for each copy of an index page. */
  readonly pages: readonly PieceWriter[];
}

export interface WrittenRecord extends Pick<StreamEntry, "record" | "packs"> {
  /** The stream's next record can use them again. */
  readonly pages: readonly IndexPage[];
}

/** Earlier releases cannot read index pages, so a short list stays in the record. */
const maxInlineSegments = 64;
/** A segment takes about 50 bytes in a list, which is little beside this many bytes of new messages. */
const addedBytesPerInlineSegment = 2048;

/**
 * Adds a record, and the index pages that it needs besides `record.pages`. `addedBytes`: the stored size of the stream's
 * new messages. See docs/design/growth.md.
 */
export async function storeRecord(
  writers: RecordWriters,
  record: StreamRecord,
  addedBytes = 0,
): Promise<WrittenRecord> {
  const segments = withNeededOutlines(record.segments, record.config);
  const fitsInline = segments.length <= maxInlineSegments + addedBytes / addedBytesPerInlineSegment;
  const parts: readonly IndexPart[] = fitsInline
    ? [{ kind: "own", segments }]
    : planIndex(segments, record.pages ?? []);
  const pages = new Set<IndexPage>();
  const listed: (readonly (Segment | PageSlice)[])[] = [];
  for (const part of parts) {
    if (part.kind === "own") {
      listed.push(part.segments);
      continue;
    }
    const { page, from } = part.kind === "slice" ? part : { page: await storePage(writers, part.segments), from: 0 };
    pages.add(page);
    listed.push([{ page: page.copies, from, count: part.segments.length, length: storedBytesOf(part.segments) }]);
  }
  return {
    record: await writers.records.add(encodeRecord(record, listed.flat())),
    packs: packsOfRecord({ ...record, pages: [...pages] }),
    pages: [...pages],
  };
}

export const storedBytesOf = (listed: readonly (Segment | PageSlice)[]): number =>
  listed.reduce((sum, { length }) => sum + length, 0);

async function storePage({ pages }: RecordWriters, segments: readonly Segment[]): Promise<IndexPage> {
  const content = Buffer.from(JSON.stringify(segments));
  return { copies: await Promise.all(pages.map((writer) => writer.add(content))), segments };
}

type ReadPiece = (place: PiecePlace) => Promise<Uint8Array>;

/** Pages that are read in parallel. */
const concurrency = 12;

/** Reads the pages of a record. Throws what `read` throws, if no copy of a page can be read. */
export async function withSegments(stored: StoredRecord, read: ReadPiece): Promise<StreamRecord> {
  const { listed, ...record } = stored;
  const pageKey = ({ page: [first] }: PageSlice): string => `${first?.pack} ${first?.offset}`;
  const copiesByPage = new Map(listed.filter(isSlice).map((slice) => [pageKey(slice), slice.page]));
  const reading = readAhead(
    [...copiesByPage],
    concurrency,
    async ([key, copies]) => [key, await readPage(copies, read)] as const,
  );
  const pages = new Map(await Array.fromAsync(reading));
  const segments = listed.flatMap((item) =>
    isSlice(item) ? (pages.get(pageKey(item)) as IndexPage).segments.slice(item.from, item.from + item.count) : item,
  );
  return { ...record, segments, ...(pages.size > 0 && { pages: [...pages.values()] }) };
}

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
