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

/** Those sequences. It takes time only for that part of the set. */
export function sequencesInSegment(
  { first, last }: Pick<Segment, "first" | "last">,
  sequences: SequenceRanges,
): SequenceRanges {
  const found = new SequenceRanges();
  for (const range = sequences.cursor(first); range.next() && range.first <= last; ) {
    if (range.last >= first) found.appendRun(Math.max(first, range.first), Math.min(last, range.last));
  }
  return found;
}

/** Takes messages out of stored segments, so that the rest can be stored without them. */
export class SegmentSieve {
  readonly reader = new SegmentReader();
  readonly #area = new BuildArea(this.reader.kernels);
  readonly #stored: KeyedHash;
  readonly #target: KeyedHash;

  /** The hashes of the repository that has the segments, and of the one that gets them. */
  constructor(stored: KeyedHash, target = stored) {
    this.#stored = stored;
    this.#target = target;
  }

  /**
   * Returns one segment with only the wanted messages. If there is none, it is empty and keeps its range. Throws
   * REPOSITORY_DAMAGED if the content is not what was stored.
   */
  keep(segment: Segment, content: Uint8Array, wanted: SequenceRanges): Omit<CutSegment, "marks"> {
    const { pack, offset, length: _length, ...about } = segment;
    const damaged = (): RelightError => {
      const message = `checksum mismatch for messages ${about.first} to ${about.last} in ${objectOf(pack)}`;
      return new RelightError("REPOSITORY_DAMAGED", message, { context: { pack, offset } });
    };
    if (this.#stored.ofSegment(content) !== about.name) throw damaged();
    const outline = new OutlineBuilder();
    let { first, last, firstTime } = about;
    let messages = 0;
    const found = this.reader.read(content, (batch) => {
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
    if (found !== about.messages) throw damaged();
    if (messages === found) {
      return { ...about, content, name: this.#target === this.#stored ? about.name : this.#target.ofSegment(content) };
    }
    const name = this.#target.ofSegment(built);
    return { first, last, firstTime, messages, bytes: built.length, name, ...outline.finish(), content: built.slice() };
  }
}
