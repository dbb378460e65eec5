import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { sequenceDifference } from "../../formats/sequence-difference.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { reuse } from "../../repository/build-area.ts";
import type { KeyedHash } from "../../repository/keyed-hash.ts";
import { type CutSegment, SegmentCutter } from "../../repository/segment-cutter.ts";

/** Small enough to be kept of streams of any size, and different for any two that differ in one message. */
export interface Outline {
  readonly sequences: SequenceRanges;
  /** Runs of messages, each with a hash of their sequences, times, subjects, headers and payloads. */
  readonly runs: readonly Pick<CutSegment, "first" | "last" | "name">[];
}

/** Takes all messages of a stream in ascending order. */
export class Outliner {
  readonly #runs: Outline["runs"][number][] = [];
  readonly #cutter: SegmentCutter;

  constructor(hash: KeyedHash) {
    this.#cutter = new SegmentCutter(hash, ({ first, last, name, content }) => {
      this.#runs.push({ first, last, name });
      reuse(content);
    });
  }

  messages(batch: EntryBatch): void {
    this.#cutter.messages(batch);
  }

  room(): Promise<void> {
    return Promise.resolve();
  }

  finish(): Outline {
    this.#cutter.flush();
    return { sequences: this.#cutter.taken, runs: this.#runs };
  }
}

/** What differs, for a person; empty where every message is the same. Pure. */
export function compareOutlines(before: Outline, after: Outline): readonly string[] {
  const differences = [
    ...sequenceDifference(before.sequences.difference(after.sequences), "missing"),
    ...sequenceDifference(after.sequences.difference(before.sequences), "unexpected"),
  ];
  if (differences.length > 0) return differences;
  const known = new Set(before.runs.map(({ name }) => name));
  const changed = after.runs.filter(({ name }) => !known.has(name));
  return changed.slice(0, 5).map(({ first, last }) => `changed: one or more of the messages ${first} to ${last}`);
}
