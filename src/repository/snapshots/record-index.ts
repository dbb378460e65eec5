import type { PieceWriter } from "./catalogue.ts";
import { type IndexPart, planIndex } from "./plan-index.ts";
import { withNeededOutlines } from "./segment-outline.ts";
import type { StreamEntry } from "./snapshot.ts";
import {
  encodeRecord,
  type IndexPage,
  type PageSlice,
  packsOfRecord,
  type Segment,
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
