import { pieceLocationKey } from "../packs/pack-writer.ts";
import type { IndexPage, Segment } from "./stream-record.ts";

/** Consecutive segments of a record, and where they are listed: in the record, in a new page, or in a stored one. */
export type IndexPart =
  | { readonly kind: "own" | "new"; readonly segments: readonly Segment[] }
  | { readonly kind: "slice"; readonly segments: readonly Segment[]; readonly page: IndexPage; readonly from: number };

/** What a record may hold. */
const most = { own: 32, slices: 12 };
/** What is left when it held more. The last segments stay in the record, because merges will replace them. */
const left = { own: 16, slices: 8 };
/** A new page takes in the one before it, unless that is this many times as long. */
const growth = 4;

/** Divides a record's segments so that the record is small, and little is written that `pages` have already. Pure. */
export function planIndex(segments: readonly Segment[], pages: readonly IndexPage[]): readonly IndexPart[] {
  const found = partsIn(segments, pages);
  const own = found.filter(({ kind }) => kind === "own");
  if (own.flatMap((part) => part.segments).length <= most.own && found.length - own.length <= most.slices) return found;

  const last = found.at(-1);
  const tail = last?.kind === "own" ? last.segments.slice(-left.own) : [];
  const parts = partsIn(segments.slice(0, segments.length - tail.length), pages).map(
    (part): IndexPart => (part.kind === "own" ? { ...part, kind: "new" } : part),
  );
  const sizeAt = (index: number): number => parts.at(index)?.segments.length ?? 0;
  const join = (index: number): void => {
    const joined = parts.slice(index, index + 2).flatMap((part) => part.segments);
    parts.splice(index, 2, { kind: "new", segments: joined });
  };
  while (parts.length > 1 && parts.at(-1)?.kind === "new" && sizeAt(-2) < growth * sizeAt(-1)) join(parts.length - 2);
  while (parts.length > left.slices) {
    const sums = parts.slice(1).map((_, index) => sizeAt(index) + sizeAt(index + 1));
    join(sums.indexOf(sums.reduce((a, b) => Math.min(a, b))));
  }
  return [...parts, { kind: "own", segments: tail }];
}

/** Finds the longest slices of the pages. The segments between them are the record's own. */
function partsIn(segments: readonly Segment[], pages: readonly IndexPage[]): readonly IndexPart[] {
  const listed = new Map(
    pages
      // If several pages have a segment, the longest one counts.
      .toSorted((a, b) => a.segments.length - b.segments.length)
      .flatMap((page) => page.segments.map((segment, from) => [pieceLocationKey(segment), { page, from }] as const)),
  );
  const parts: (IndexPart & { readonly segments: Segment[] })[] = [];
  for (const segment of segments) {
    const at = listed.get(pieceLocationKey(segment));
    const open = parts.at(-1);
    const isNext =
      open?.kind === "slice" ? open.page === at?.page && open.from + open.segments.length === at.from : !at;
    if (open && isNext) open.segments.push(segment);
    else parts.push(at ? { kind: "slice", ...at, segments: [segment] } : { kind: "own", segments: [segment] });
  }
  return parts;
}
