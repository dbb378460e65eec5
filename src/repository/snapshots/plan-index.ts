// Every backup writes a record that lists all segments of its stream. To keep records small, older parts of that list move
// to immutable index pages, which later records reference in slices. Small pages are merged into larger ones, as in an LSM
// tree. See docs/design/growth.md.
import { pieceLocationKey } from "../packs/pack-writer.ts";
import type { IndexPage, Segment } from "./stream-record.ts";

/** Consecutive segments of a record, and where they are listed: in the record, in a new page, or in a stored one. */
export type IndexPart =
  | { readonly kind: "own" | "new"; readonly segments: readonly Segment[] }
  | { readonly kind: "slice"; readonly segments: readonly Segment[]; readonly page: IndexPage; readonly from: number };

/** A record is compacted when it exceeds one of these. */
const limits = { inlineSegments: 32, slices: 12 };
/** The newest segments stay inline, because they will soon be merged and replaced. */
const afterCompaction = { inlineSegments: 16, slices: 8 };
/** A new page absorbs the previous one, unless that is at least this many times as long. */
const growthFactor = 4;

/** Divides a record's segments so that the record is small, and little is written that `pages` have already. Pure. */
export function planIndex(segments: readonly Segment[], pages: readonly IndexPage[]): readonly IndexPart[] {
  const parts = partsIn(segments, pages);
  const inlineCount = parts.flatMap((part) => (part.kind === "own" ? part.segments : [])).length;
  const sliceCount = parts.filter(({ kind }) => kind === "slice").length;
  if (inlineCount <= limits.inlineSegments && sliceCount <= limits.slices) return parts;

  const lastPart = parts.at(-1);
  const inline = lastPart?.kind === "own" ? lastPart.segments.slice(-afterCompaction.inlineSegments) : [];
  const older = segments.slice(0, segments.length - inline.length);
  return [...compactIntoPages(partsIn(older, pages)), { kind: "own", segments: inline }];
}

function compactIntoPages(original: readonly IndexPart[]): readonly IndexPart[] {
  const parts = original.map((part): IndexPart => (part.kind === "own" ? { ...part, kind: "new" } : part));
  const sizeAt = (index: number): number => parts.at(index)?.segments.length ?? 0;
  const joinWithNext = (index: number): void => {
    const joined = parts.slice(index, index + 2).flatMap((part) => part.segments);
    parts.splice(index, 2, { kind: "new", segments: joined });
  };
  const lastAbsorbsPrevious = (): boolean => parts.at(-1)?.kind === "new" && sizeAt(-2) < growthFactor * sizeAt(-1);
  while (parts.length > 1 && lastAbsorbsPrevious()) joinWithNext(parts.length - 2);
  while (parts.length > afterCompaction.slices) {
    const pairSizes = parts.slice(1).map((_, index) => sizeAt(index) + sizeAt(index + 1));
    const smallest = pairSizes.reduce((a, b) => Math.min(a, b));
    joinWithNext(pairSizes.indexOf(smallest));
  }
  return parts;
}

/** Finds the longest slices of the pages. The segments between them are the record's own. */
function partsIn(segments: readonly Segment[], pages: readonly IndexPage[]): readonly IndexPart[] {
  const pagePositions = new Map(
    pages
      // If several pages have a segment, the longest one counts.
      .toSorted((a, b) => a.segments.length - b.segments.length)
      .flatMap((page) => page.segments.map((segment, from) => [pieceLocationKey(segment), { page, from }] as const)),
  );
  const parts: (IndexPart & { readonly segments: Segment[] })[] = [];
  for (const segment of segments) {
    const position = pagePositions.get(pieceLocationKey(segment));
    const current = parts.at(-1);
    const extendsSlice =
      current?.kind === "slice" &&
      current.page === position?.page &&
      current.from + current.segments.length === position.from;
    const extendsInline = current?.kind === "own" && !position;
    if (extendsSlice || extendsInline) current.segments.push(segment);
    else if (position) parts.push({ kind: "slice", ...position, segments: [segment] });
    else parts.push({ kind: "own", segments: [segment] });
  }
  return parts;
}
