import type { Repository } from "../repository/repository.ts";
import { readWithoutChunks, type SegmentEntries } from "../repository/snapshots/metadata-piece.ts";
import type { ObjectSubjects } from "../repository/snapshots/object-outline.ts";
import type { Segment } from "../repository/snapshots/stream-record.ts";
import { freeMemory } from "../system/free-memory.ts";
import { probeSegments } from "./probed-segments.ts";

interface SegmentReading {
  readonly objects?: ObjectSubjects | undefined;
  readonly isProbe?: boolean | undefined;
  readonly isObjectStore?: boolean | undefined;
}

/** A small object is in one or two segments, which a command reads repeatedly: to locate, check and send its chunks. */
const maxProbedSegments = 2;

/**
 * Reads segments in the way that costs least for what is selected in them. The entries are valid until the next ones
 * are requested. Throws the repository's read errors.
 */
export function readSegments<Listed extends Segment>(
  repository: Repository,
  segments: readonly Listed[],
  { objects, isProbe, isObjectStore }: SegmentReading,
): AsyncIterable<SegmentEntries<Listed>> {
  // The cache of whole packs suits many small streams. It would turn a few reads for one object into 16 MB.
  const isShared = !objects && !(isProbe && isObjectStore);
  const readWhole = (some: readonly Listed[]): AsyncIterable<SegmentEntries<Listed>> =>
    isProbe || (objects && some.length <= maxProbedSegments)
      ? probeSegments(repository, some, { isShared })
      : readAndFree(repository, some, isShared);
  return objects?.isMetadataOnly ? readWithoutChunks(repository, segments, readWhole) : readWhole(segments);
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
