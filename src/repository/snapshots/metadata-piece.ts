// A segment of an object store may be followed in its pack by a "metadata piece": a copy of its messages without the
// chunks. Listing the store then costs a few hundred bytes for each object, instead of the segment. The copy has the
// message key, like the segment. It is redundant: if it cannot be read, the segment is read instead.
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { MessageFilter } from "../../formats/edit/message-filter.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import { BuildArea } from "./build-area.ts";
import type { PieceWriter } from "./catalogue.ts";
import { allObjectMetadata } from "./object-outline.ts";
import type { CutSegment } from "./segment-cutter.ts";
import { chunkRunsOf } from "./segment-outline.ts";
import { SegmentReader } from "./segment-reader.ts";
import type { Segment } from "./stream-record.ts";

type UnstoredSegment = Omit<CutSegment, "marks">;

/** A larger copy would cost more space than it saves in reads. */
const maxShareOfSegment = 1 / 4;

/** All streams share it. It is used only synchronously. */
let extractor: { readonly reader: SegmentReader; readonly area: BuildArea } | undefined;

/** Adds a segment to a pack, with its metadata piece if one is worthwhile. Throws the store's errors. */
export async function storeSegment(writer: PieceWriter, segment: UnstoredSegment): Promise<Segment> {
  // The sieve passes on the fields of a stored segment, whose piece stays behind in the old pack.
  const { content, metadata: _oldPiece, ...outline } = segment;
  const { companion, ...place } = await writer.add(content, worthwhilePiece(segment));
  return { ...outline, ...place, ...(companion && { metadata: companion }) };
}

function worthwhilePiece(segment: UnstoredSegment): Uint8Array | undefined {
  const runs = chunkRunsOf(segment);
  if (!runs?.length) return undefined;
  const chunkCount = runs.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  if (chunkCount === segment.last - segment.first + 1) return undefined;
  const entries = extractMetadata(segment.content);
  return entries.length > 0 && entries.length <= segment.bytes * maxShareOfSegment ? entries : undefined;
}

/** What the metadata piece of a segment with this content must be. `visit` sees all its messages. */
export function extractMetadata(content: Uint8Array, visit?: (batch: EntryBatch) => void): Uint8Array {
  if (!extractor) {
    const reader = new SegmentReader();
    extractor = { reader, area: new BuildArea(reader.kernels) };
  }
  const { reader, area } = extractor;
  const filter = new MessageFilter({ subjects: [allObjectMetadata] });
  reader.read(content, (batch) => {
    visit?.(batch);
    area.build(batch.rows, 0, filter.keep(batch));
  });
  return area.takeView().slice();
}

/** An earlier release that copies a segment keeps the field, which then points into a pack of the source. */
export const metadataPieceOf = ({ pack, metadata }: Segment): PiecePlace | undefined =>
  metadata?.pack === pack ? metadata : undefined;
