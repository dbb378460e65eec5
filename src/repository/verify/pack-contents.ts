// The checks of one pack: whether it has the pieces that backups name, and whether they are what was stored.
import { isRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { groupDigits } from "../../text/text.ts";
import { type PackObject, readAvailableBytes } from "../packs/pack-objects.ts";
import { objectOf, type PiecePlace } from "../packs/pack-writer.ts";
import { isTrimmed, packBytesOf } from "../packs/trimmed-pack.ts";
import type { Repository } from "../repository.ts";
import { extractMetadata, metadataPieceOf } from "../snapshots/metadata-piece.ts";
import type { SegmentReader } from "../snapshots/segment-reader.ts";
import type { Segment } from "../snapshots/stream-record.ts";
import { type Finding, toFinding } from "./findings.ts";

export interface PackPresence {
  /** Why the pack cannot have its segments. */
  readonly absence?: string;
  /** The metadata pieces that it has, by the offset of their segment. */
  readonly pieces?: ReadonlyMap<number, PiecePlace>;
  /** Set if it ends before a metadata piece, and has all segments. */
  readonly truncation?: Finding;
}

/** Decides from the pack's size, or the table of a trimmed pack. Throws the store's errors. */
export async function checkPresence(
  { store }: Repository,
  pack: PackObject | undefined,
  segments: readonly Segment[],
): Promise<PackPresence> {
  if (pack === undefined) return { absence: "object is missing" };
  const listed = segments.flatMap((segment) => {
    const piece = metadataPieceOf(segment);
    return piece ? [[segment.offset, piece] as const] : [];
  });
  const [oldest = pack] = pack.objects ?? [];
  if (!isTrimmed(oldest)) {
    const available = SequenceRanges.from(oldest.bytes > 0 ? [[0, oldest.bytes - 1]] : []);
    const truncated = (places: readonly PiecePlace[]): string => {
      const end = places.reduce((most, { offset, length }) => Math.max(most, offset + length), 0);
      return `object is truncated: expected ${groupDigits(end)} bytes but found ${groupDigits(oldest.bytes)}`;
    };
    if (!segments.every((segment) => isWithin(segment, available))) return { absence: truncated(segments) };
    const pieces = new Map(listed.filter(([, piece]) => isWithin(piece, available)));
    const cut = listed.flatMap(([offset, piece]) => (pieces.has(offset) ? [] : piece));
    if (cut.length === 0) return { pieces };
    const text = `${truncated(cut)} (${redundantNote})`;
    const offsets = cut.map(({ offset }) => offset);
    return { pieces, truncation: { code: "REPOSITORY_DAMAGED", object: objectOf(pack.id), text, offsets } };
  }
  try {
    const available = await readAvailableBytes(store, pack);
    if (!segments.every((segment) => isWithin(segment, available)))
      return { absence: `${oldest.name} is missing a segment that a backup requires` };
    // The prune of an earlier release does not know metadata pieces, and trims them away. That is no damage.
    return { pieces: new Map(listed.filter(([, piece]) => isWithin(piece, available))) };
  } catch (error) {
    if (isRelightError(error, "REPOSITORY_DAMAGED")) return { absence: error.message };
    // A prune has replaced the generation since the listing.
    if (!isRelightError(error, "OBJECT_MISSING")) throw error;
    return {};
  }
}

const redundantNote = "only a copy of object metadata is affected";

function isWithin(place: PiecePlace, available: SequenceRanges): boolean {
  return packBytesOf(place).difference(available).count === 0;
}

interface PackReading {
  readonly repository: Repository;
  readonly reader: SegmentReader;
  readonly segments: readonly Segment[];
  readonly pieces: PackPresence["pieces"];
  readonly signal: AbortSignal | undefined;
  /** Called for each intact segment. */
  readonly onSegment: (segment: Segment) => void;
}

/** Reads a pack's segments, and compares each with its hash and its metadata piece. Throws CANCELLED, WRONG_KEY. */
export async function checkContents(pack: string, reading: PackReading): Promise<Finding | undefined> {
  const { repository, reader, segments, pieces, signal, onSegment } = reading;
  // A metadata piece follows its segment, so both come with one request.
  const places = segments
    .toSorted((a, b) => a.offset - b.offset)
    .flatMap((segment): (PiecePlace & { readonly segment: Segment; readonly isMetadata: boolean })[] => {
      const piece = pieces?.get(segment.offset);
      return [{ ...segment, segment, isMetadata: false }, ...(piece ? [{ ...piece, segment, isMetadata: true }] : [])];
    });
  try {
    let expected: Uint8Array | undefined;
    for await (const [{ segment, isMetadata }, content] of repository.readPieces(places)) {
      signal?.throwIfAborted();
      if (isMetadata) {
        checkMetadata(segment, content, expected as Uint8Array);
        continue;
      }
      checkSegment(repository, segment, content, reader);
      if (pieces?.has(segment.offset)) expected = extractMetadata(content);
      onSegment(segment);
    }
    return undefined;
  } catch (error) {
    signal?.throwIfAborted();
    const finding = toFinding(error, objectOf(pack));
    return finding.hint === undefined ? await locateDamage(finding, reading) : finding;
  }
}

function checkSegment(repository: Repository, segment: Segment, content: Uint8Array, reader: SegmentReader): void {
  const messages = reader.read(content, () => {});
  if (messages !== segment.messages || repository.hash.ofSegment(content) !== segment.name)
    throw new TypeError(`checksum mismatch for messages ${segment.first} to ${segment.last}`);
}

function checkMetadata({ first, last }: Segment, piece: Uint8Array, expected: Uint8Array): void {
  if (Buffer.compare(piece, expected) !== 0)
    throw new TypeError(`the copy of the object metadata differs from messages ${first} to ${last}`);
}

/**
 * Adds the offsets of the damaged pieces. A metadata piece that differs misleads its readers, so it counts against its
 * segment, and thereby against the snapshots. One that is unreadable affects no snapshot: readers use the segment.
 */
async function locateDamage(finding: Finding, { repository, reader, segments, pieces }: PackReading): Promise<Finding> {
  const inSegments: number[] = [];
  const inPieces: number[] = [];
  for (const segment of segments) {
    try {
      const content = await repository.readPiece(segment);
      checkSegment(repository, segment, content, reader);
      const place = pieces?.get(segment.offset);
      const piece = place && (await repository.readRedundantPiece(place));
      if (piece) checkMetadata(segment, piece, extractMetadata(content));
      else if (place) inPieces.push(place.offset);
    } catch {
      inSegments.push(segment.offset);
    }
  }
  const offsets = [...inSegments, ...inPieces];
  if (offsets.length === 0) return finding;
  return { ...finding, offsets, ...(inSegments.length === 0 && { text: `${finding.text} (${redundantNote})` }) };
}
