import { chunksOf, objectDescription } from "../archive/read/bucket-content.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { messagesOf } from "../formats/message-batches.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";

interface ObjectName {
  /** Of all its descriptions, in ascending order. nats.js updates an object without a rollup. */
  readonly sequences: number[];
  /** The subject of the chunks that its last description refers to. */
  chunks: string | undefined;
}

/**
 * Finds the names that objects were renamed from. A client describes the same chunks under the new name, and then purges
 * the old one. A purge has no timestamp, so a point in time after the rename would have both names, and deleting either
 * would destroy the other.
 */
export class FormerNames {
  readonly #names = new Map<string, ObjectName>();
  /** By the subject of chunks: the sequence of their last description. */
  readonly #lastDescribed = new Map<string, number>();

  /** Takes the descriptions of an object store, in ascending order. */
  readonly add = (batch: EntryBatch): void => {
    for (const message of messagesOf(batch)) {
      const meta = objectDescription(message);
      const name = this.#names.getOrInsert(message.subject, { sequences: [], chunks: undefined });
      name.sequences.push(message.sequence);
      name.chunks = meta && !meta.deleted ? chunksOf(message, meta)?.subject : undefined;
      if (name.chunks !== undefined) this.#lastDescribed.set(name.chunks, message.sequence);
    }
  };

  /** The descriptions under the old names, for the renames after a sequence. */
  renamedAfter(sequence: number): SequenceRanges {
    const isFormer = ({ sequences, chunks }: ObjectName): boolean =>
      chunks !== undefined && (this.#lastDescribed.get(chunks) ?? 0) > Math.max(sequence, sequences.at(-1) ?? 0);
    const former = [...this.#names.values()].filter(isFormer).flatMap(({ sequences }) => sequences);
    return SequenceRanges.from(former.sort((a, b) => a - b).map((one) => [one, one]));
  }
}
