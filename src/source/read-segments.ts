import type { Repository } from "../repository/repository.ts";
import { metadataPieceOf } from "../repository/snapshots/metadata-piece.ts";
import type { ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { freeMemory } from "../system/free-memory.ts";
import { readAhead } from "../system/in-parallel.ts";
import { probeSegments } from "./probed-segments.ts";
import { SegmentNotes } from "./segment-notes.ts";
import { SegmentSpool } from "./segment-spool.ts";

interface SegmentReading {
  readonly objects?: ObjectSubjects | undefined;
  /** The read is a verification, so no spool may answer it. */
  readonly checksHashes?: boolean | undefined;
  readonly isProbe?: boolean | undefined;
  readonly isObjectStore?: boolean | undefined;
}

/** `isMetadataPiece`: the entries are not the whole segment. */
export type SegmentEntries<Listed = Segment> = readonly [
  segment: Listed,
  entries: Uint8Array,
  isMetadataPiece?: boolean,
];

/** Metadata pieces are small and far apart, so each takes a request. */
const pieceConcurrency = 32;

/** A small object is in one or two segments, which a command reads repeatedly: to locate, check and send its chunks. */
const maxProbedSegments = 2;

/**
 * Reads segments in the way that costs least for what is selected in them. The entries are valid until the next ones
 * are requested. Throws the repository's read errors.
 */
export function readSegments<Listed extends Segment>(
  repository: Repository,
  segments: readonly Listed[],
  { objects, checksHashes, isProbe, isObjectStore }: SegmentReading,
): AsyncIterable<SegmentEntries<Listed>> {
  // The cache of whole packs suits many small streams. It would turn a few reads for one object into 16 MB.
  const isShared = !objects && !(isProbe && isObjectStore);
  const notes = SegmentNotes.of(repository);
  const spool = checksHashes || objects?.isMetadataOnly ? undefined : SegmentSpool.of(repository);
  async function* readWhole(some: readonly Listed[]): AsyncGenerator<SegmentEntries<Listed>> {
    const isFew = isProbe || (objects && some.length <= maxProbedSegments);
    const pieces = isFew ? probeSegments(repository, some, { isShared }) : readAndFree(repository, some, isShared);
    for await (const [segment, entries] of pieces) {
      if (objects) notes.add(segment, entries);
      if (spool) await spool.add(segment, entries);
      yield [segment, entries];
    }
  }
  if (objects?.isMetadataOnly) {
    const readMetadata = async (segment: Listed): Promise<Uint8Array | undefined> => {
      const place = metadataPieceOf(segment);
      return notes.metadata(segment) ?? (place && (await repository.readRedundantPiece(place)));
    };
    return preferCopies(readAhead(segments, pieceConcurrency, withCopy(readMetadata)), readWhole, true);
  }
  if (!spool) return readWhole(segments);
  return preferCopies(
    readAhead(
      segments,
      1,
      withCopy((segment) => spool.read(segment)),
    ),
    readWhole,
    false,
  );
}

type WithCopy<Listed> = readonly [segment: Listed, copy: Uint8Array | undefined];

function withCopy<Listed extends Segment>(
  read: (segment: Listed) => Promise<Uint8Array | undefined>,
): (segment: Listed) => Promise<WithCopy<Listed>> {
  return async (segment) => [segment, await read(segment)];
}

/** Reads only the segments without a copy. Neighbours among them are read together, so that they can share requests. */
async function* preferCopies<Listed extends Segment>(
  segments: AsyncIterable<WithCopy<Listed>>,
  readWhole: (some: readonly Listed[]) => AsyncIterable<SegmentEntries<Listed>>,
  isMetadata: boolean,
): AsyncGenerator<SegmentEntries<Listed>> {
  let unread: Listed[] = [];
  for await (const [segment, copy] of segments) {
    if (!copy) {
      unread.push(segment);
      continue;
    }
    yield* readWhole(unread);
    unread = [];
    yield [segment, copy, isMetadata];
  }
  yield* readWhole(unread);
}

async function* readAndFree<Listed extends Segment>(
  repository: Repository,
  segments: readonly Listed[],
  isShared: boolean,
): AsyncGenerator<SegmentEntries<Listed>> {
  for await (const piece of repository.readPieces(segments, { isShared })) {
    yield piece;
    freeMemory(piece[1]);
  }
}
