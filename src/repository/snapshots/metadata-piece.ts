// A segment of an object store may be followed in its pack by a "metadata piece": a copy of its messages without the
// chunks. Listing the store then costs a few hundred bytes for each object, instead of the segment. The copy has the
// message key, like the segment. It is redundant: if it cannot be read, the segment is read instead.
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import { BuildArea } from "./build-area.ts";
import type { PieceWriter } from "./catalogue.ts";
import type { CutSegment } from "./segment-cutter.ts";
import { chunkRunsOf } from "./segment-outline.ts";
import { onlySequences, SegmentReader } from "./segment-reader.ts";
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
  const { companion, ...place } = await writer.add(content, extractMetadata(segment));
  return { ...outline, ...place, ...(companion && { metadata: companion }) };
}

function extractMetadata(segment: UnstoredSegment): Uint8Array | undefined {
  const runs = chunkRunsOf(segment);
  if (!runs?.length) return undefined;
  const chunks = SequenceRanges.from(runs.map(({ first, last }) => [first, last]));
  const others = SequenceRanges.from([[segment.first, segment.last]]).difference(chunks);
  if (others.count === 0) return undefined;
  if (!extractor) {
    const reader = new SegmentReader();
    extractor = { reader, area: new BuildArea(reader.kernels) };
  }
  const { reader, area } = extractor;
  reader.read(segment.content, (batch) => {
    const { rows, count } = onlySequences(batch, others);
    area.build(rows, 0, count);
  });
  const entries = area.takeView();
  return entries.length > 0 && entries.length <= segment.bytes * maxShareOfSegment ? entries.slice() : undefined;
}

/** An earlier release that copies a segment keeps the field, which then points into a pack of the source. */
export const metadataPieceOf = ({ pack, metadata }: Segment): PiecePlace | undefined =>
  metadata?.pack === pack ? metadata : undefined;

/** Metadata pieces are small and far apart, so each takes a request. */
const concurrency = 32;

/** `isMetadataPiece`: the entries are not the whole segment. */
export type SegmentEntries<Listed = Segment> = readonly [
  segment: Listed,
  entries: Uint8Array,
  isMetadataPiece?: boolean,
];

/** The part of a repository that reads pieces. */
interface PieceSource {
  readPieces<Place extends PiecePlace>(places: readonly Place[]): AsyncIterable<readonly [Place, Uint8Array]>;
  readRedundantPiece(place: PiecePlace): Promise<Uint8Array | undefined>;
}

/** Like `Repository.readPieces`, for a caller that needs no chunks. */
export async function* readWithoutChunks<Listed extends Segment>(
  repository: PieceSource,
  segments: readonly Listed[],
  readWhole = (some: readonly Listed[]): AsyncIterable<SegmentEntries<Listed>> => repository.readPieces(some),
): AsyncGenerator<SegmentEntries<Listed>> {
  const readPiece = async (segment: Listed): Promise<readonly [Listed, Uint8Array | undefined]> => {
    const place = metadataPieceOf(segment);
    return [segment, place && (await repository.readRedundantPiece(place))];
  };
  // Neighbours without a piece are read together, so that they can share requests.
  let whole: Listed[] = [];
  for await (const [segment, entries] of readAhead(segments, concurrency, readPiece)) {
    if (!entries) {
      whole.push(segment);
      continue;
    }
    yield* readWhole(whole);
    whole = [];
    yield [segment, entries, true];
  }
  yield* readWhole(whole);
}
