import { RelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { objectOf } from "../packs/pack-writer.ts";
import { BuildArea } from "./build-area.ts";
import type { KeyedHash } from "./keyed-hash.ts";
import type { CutSegment } from "./segment-cutter.ts";
import { OutlineBuilder } from "./segment-outline.ts";
import { onlySequences, SegmentReader } from "./segment-reader.ts";
import type { Segment } from "./stream-record.ts";

/** How many sequences of a set are in the range of a segment. */
export const countIn = ({ first, last }: Pick<Segment, "first" | "last">, sequences: SequenceRanges): number =>
  sequences.countUpTo(last) - sequences.countUpTo(first - 1);

/** The sequences of a set that are in the range of a segment. It does not scan the rest of the set. */
export function sequencesInSegment(
  { first, last }: Pick<Segment, "first" | "last">,
  sequences: SequenceRanges,
): SequenceRanges {
  const inRange = new SequenceRanges();
  for (const range = sequences.cursor(first); range.next() && range.first <= last;) {
    if (range.last >= first) inRange.appendRun(Math.max(first, range.first), Math.min(last, range.last));
  }
  return inRange;
}

/** Takes messages out of stored segments, so that the rest can be stored without them. */
export class SegmentSieve {
  readonly reader = new SegmentReader();
  readonly #area = new BuildArea(this.reader.kernels);
  readonly #sourceHash: KeyedHash;
  readonly #targetHash: KeyedHash;

  /** The hashes of the repository that has the segments, and of the one that gets them. */
  constructor(sourceHash: KeyedHash, targetHash = sourceHash) {
    this.#sourceHash = sourceHash;
    this.#targetHash = targetHash;
  }

  /**
   * Returns one segment with only the wanted messages. If there is none, it is empty and keeps its range. Throws
   * REPOSITORY_DAMAGED if the content is not what was stored.
   */
  keep(segment: Segment, content: Uint8Array, wanted: SequenceRanges): Omit<CutSegment, "marks"> {
    const { pack, offset, length: _length, ...metadata } = segment;
    const damaged = (): RelightError => {
      const message = `checksum mismatch for messages ${metadata.first} to ${metadata.last} in ${objectOf(pack)}`;
      return new RelightError("REPOSITORY_DAMAGED", message, { context: { pack, offset } });
    };
    if (this.#sourceHash.ofSegment(content) !== metadata.name) throw damaged();
    const outline = new OutlineBuilder();
    let { first, last, firstTime } = metadata;
    let messages = 0;
    const decodedCount = this.reader.read(content, (batch) => {
      const kept = onlySequences(batch, wanted);
      const { rows, count } = kept;
      if (count === 0) return;
      if (messages === 0) {
        first = rows.sequence[0] as number;
        firstTime = Number((rows.timestamp[0] as bigint) / 1_000_000_000n);
      }
      last = rows.sequence[count - 1] as number;
      messages += count;
      outline.add(kept, 0, count);
      this.#area.build(rows, 0, count);
    });
    const built = this.#area.takeView();
    if (decodedCount !== metadata.messages) throw damaged();
    const newOutline = outline.finish();
    if (messages === decodedCount) {
      return {
        ...metadata,
        // This gives a segment of an earlier release its list of chunks.
        ...(newOutline.chunks && newOutline),
        content,
        name: this.#targetHash === this.#sourceHash ? metadata.name : this.#targetHash.ofSegment(content),
      };
    }
    const name = this.#targetHash.ofSegment(built);
    return { first, last, firstTime, messages, bytes: built.length, name, ...newOutline, content: built.slice() };
  }
}
