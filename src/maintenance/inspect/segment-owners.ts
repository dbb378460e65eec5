import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { pieceLocationKey } from "../../repository/packs/pack-writer.ts";
import type { Repository } from "../../repository/repository.ts";
import { IndexPages } from "../../repository/snapshots/index-pages.ts";
import type { RecordUse } from "../../repository/snapshots/record-uses.ts";
import { countIn } from "../../repository/snapshots/segment-sieve.ts";
import { decodeRecord, isSlice, type Segment } from "../../repository/snapshots/stream-record.ts";
import { smallRequestConcurrency } from "../../repository/store/store.ts";
import { inParallel } from "../../system/in-parallel.ts";

/** A set of snapshots: their number, and the positions of the first and the last. */
export type SnapshotSpan = Readonly<Pick<RecordUse, "snapshots" | "first" | "last">>;

const noSnapshots: SnapshotSpan = { snapshots: 0, first: Number.POSITIVE_INFINITY, last: Number.NEGATIVE_INFINITY };

/** The sets must be disjoint. They are for one message, because a record has each sequence in only one segment. Pure. */
export const joinSpans = (one: SnapshotSpan, other = noSnapshots): SnapshotSpan => ({
  snapshots: one.snapshots + other.snapshots,
  first: Math.min(one.first, other.first),
  last: Math.max(one.last, other.last),
});

interface Owner {
  readonly live: SequenceRanges;
  readonly span: SnapshotSpan;
}

interface SliceOwner extends Owner {
  readonly from: number;
  readonly count: number;
}

interface ListedSegment {
  readonly segment: Segment;
  /** The records that list it themselves. */
  readonly owners: Owner[];
  /** Its index in each page that has it, with the records that list any slice of that page. */
  readonly inPages: { readonly index: number; readonly slices: readonly SliceOwner[] }[];
}

/**
 * The distinct segments in the records of a stream, and which snapshots have their messages. It keeps slices unexpanded,
 * so its size does not grow with records times segments.
 */
export class SegmentOwners {
  readonly #segments = new Map<string, ListedSegment>();

  /** Throws the repository's read errors. */
  static async read(repository: Repository, uses: readonly RecordUse[], signal?: AbortSignal): Promise<SegmentOwners> {
    const owners = new SegmentOwners();
    const pages = new IndexPages((place) => repository.readPiece(place));
    const slicesByPage = new Map<readonly Segment[], SliceOwner[]>();
    await inParallel(uses, smallRequestConcurrency, async (span) => {
      signal?.throwIfAborted();
      const { listed, live } = decodeRecord(await repository.readPiece(span.record));
      for (const item of listed) {
        if (!isSlice(item)) owners.#find(item).owners.push({ live, span });
        else {
          const { segments } = await pages.get(item);
          slicesByPage.getOrInsert(segments, []).push({ live, span, from: item.from, count: item.count });
        }
      }
    });
    for (const [segments, slices] of slicesByPage) {
      // A segment outside all slices may have been pruned.
      const listed = slices.reduce(
        (all, { from, count }) => all.union(SequenceRanges.from([[from, from + count - 1]])),
        new SequenceRanges(),
      );
      for (const [from, to] of listed)
        for (let index = from; index <= to; index++)
          owners.#find(segments[index] as Segment).inPages.push({ index, slices });
    }
    return owners;
  }

  addFollowed(segments: readonly Segment[]): void {
    for (const segment of segments) this.#find(segment);
  }

  get all(): readonly Segment[] {
    return [...this.#segments.values()].map(({ segment }) => segment);
  }

  /** Returns a function that gives the snapshots with one of the segment's messages, or undefined if it was never live. */
  snapshotsWith(segment: Segment): (sequence: number) => SnapshotSpan | undefined {
    const { owners: own, inPages } = this.#find(segment);
    const owners = own.concat(
      inPages.flatMap(({ index, slices }) => slices.filter(({ from, count }) => from <= index && index < from + count)),
    );
    // A segment of the log has no owner, and the stream once had each of its messages.
    if (owners.length === 0) return () => noSnapshots;
    const hasAll = ({ live }: Owner): boolean => countIn(segment, live) === segment.last - segment.first + 1;
    const { whole = [], partial = [] } = Object.groupBy(owners, (owner) => (hasAll(owner) ? "whole" : "partial"));
    const always = whole.reduce((all, { span }) => joinSpans(all, span), noSnapshots);
    return (sequence) => {
      let having = always;
      for (const { live, span } of partial) if (live.has(sequence)) having = joinSpans(having, span);
      return having.snapshots > 0 ? having : undefined;
    };
  }

  #find(segment: Segment): ListedSegment {
    return this.#segments.getOrInsertComputed(pieceLocationKey(segment), () => ({ segment, owners: [], inPages: [] }));
  }
}
