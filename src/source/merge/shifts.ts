import { SequenceRanges } from "../../formats/sequence-ranges.ts";

/** What is added to the sequences of a history, each amount from one sequence on. Amounts never fall. */
export class Shifts {
  readonly #steps: readonly (readonly [from: number, by: number])[];

  constructor(steps: readonly (readonly [from: number, by: number])[] = [[0, 0]]) {
    this.#steps = steps;
  }

  /** What is added to the last sequences. */
  get last(): number {
    return this.#steps.at(-1)?.[1] ?? 0;
  }

  /** The first sequence that moves. Infinity if none does. */
  get firstMoved(): number {
    return this.#steps.find(([, by]) => by > 0)?.[0] ?? Number.POSITIVE_INFINITY;
  }

  /** Moves all from a sequence on further. It must not be before an earlier step. */
  with(from: number, more: number): Shifts {
    return more > 0 ? new Shifts([...this.#steps, [from, this.last + more]]) : this;
  }

  place(sequence: number): number {
    return sequence + (this.#steps.findLast(([from]) => from <= sequence)?.[1] ?? 0);
  }

  /** A set in parts that move by the same amount. */
  split(sequences: SequenceRanges): { readonly sequences: SequenceRanges; readonly shift: number }[] {
    if (this.#steps.length === 1) return [{ sequences, shift: this.last }];
    return this.#steps.map(([from, shift], at) => {
      const [next = Number.MAX_SAFE_INTEGER] = this.#steps[at + 1] ?? [];
      return { sequences: sequences.above(from - 1).upTo(next - 1), shift };
    });
  }

  placeAll(sequences: SequenceRanges): SequenceRanges {
    return this.split(sequences)
      .map((part) => shifted(part.sequences, part.shift))
      .reduce((all, part) => all.union(part));
  }

  /** The sequences of `among` that get one of these places. */
  placedIn(places: SequenceRanges, among: SequenceRanges): SequenceRanges {
    return this.split(among)
      .map((part) => part.sequences.intersection(shifted(places, -part.shift)))
      .reduce((all, part) => all.union(part));
  }
}

/** The same set under other sequences. Those that would lie below 1 are left out. Pure. */
export function shifted(sequences: SequenceRanges, by: number): SequenceRanges {
  if (by === 0) return sequences;
  const moved = new SequenceRanges();
  for (const [first, last] of by < 0 ? sequences.above(-by) : sequences) moved.appendRun(first + by, last + by);
  return moved;
}
