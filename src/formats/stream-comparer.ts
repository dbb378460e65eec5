import { SequenceRanges } from "./sequence-ranges.ts";

/** How one copy of a stream differs from the others. */
export interface CopyFindings {
  readonly name: string;
  /** How many messages were read from it. */
  readonly read: number;
  /** Sequences that another copy has and this one lacks. */
  readonly missing: SequenceRanges;
  /** Sequences with another message than in most copies. Without a majority, every differing copy is listed. */
  readonly unlike: SequenceRanges;
}

/** A hash of a message. All copies must use the same function. */
type Digest = number | string;

interface Copy extends CopyFindings {
  read: number;
  sequences: number[];
  digests: Digest[];
  /** Index of the first message that is not compared yet. */
  at: number;
  upTo: number;
}

/**
 * Compares copies of a stream by the digests of their messages: replicas, a backup and its source, or a stream before
 * and after a restore. It keeps only the messages by which one copy is ahead of another, so the caller should read on
 * from the copy that is furthest behind. Pure.
 */
export class StreamComparer {
  readonly #copies: readonly Copy[];
  /** How many of the compared messages at least one copy has. */
  messages = 0;

  constructor(names: readonly string[]) {
    this.#copies = names.map((name) => ({
      name,
      sequences: [],
      digests: [],
      at: 0,
      upTo: 0,
      read: 0,
      missing: new SequenceRanges(),
      unlike: new SequenceRanges(),
    }));
  }

  /** The sequence up to which all copies were read. */
  get upTo(): number {
    return Math.min(...this.#copies.map(({ upTo }) => upTo));
  }

  /** Adds the next messages of a copy, in ascending order. The copy was then read up to `upTo`. */
  add(name: string, sequences: readonly number[], digests: readonly Digest[], upTo: number): void {
    const copy = this.#copy(name);
    copy.sequences = [...copy.sequences.slice(copy.at), ...sequences];
    copy.digests = [...copy.digests.slice(copy.at), ...digests];
    copy.at = 0;
    copy.upTo = Math.max(copy.upTo, upTo);
    copy.read += sequences.length;
    for (const end = this.upTo; ; this.messages++) {
      let sequence = Number.POSITIVE_INFINITY;
      for (const one of this.#copies) sequence = Math.min(sequence, one.sequences[one.at] ?? sequence);
      if (sequence > end) return;
      this.#compare(sequence);
    }
  }

  upToOf(name: string): number {
    return this.#copy(name).upTo;
  }

  /** The result, in the order of the names, once all copies were read completely. */
  findings(): readonly CopyFindings[] {
    return this.#copies.map(({ name, read, missing, unlike }) => ({ name, read, missing, unlike }));
  }

  #copy(name: string): Copy {
    const found = this.#copies.find((one) => one.name === name);
    if (!found) throw new RangeError(`${name} is not part of the comparison`);
    return found;
  }

  #compare(sequence: number): void {
    const holders: Copy[] = [];
    for (const copy of this.#copies) {
      if (copy.sequences[copy.at] === sequence) holders.push(copy);
      else copy.missing.append(sequence);
    }
    if (holders.some((holder) => digestOf(holder) !== digestOf(holders[0] as Copy))) {
      const [most, next, ...rest] = [...Map.groupBy(holders, digestOf).values()].sort((a, b) => b.length - a.length);
      // Without a majority nobody knows which message is right.
      const outvoted = most?.length === next?.length ? holders : [next ?? [], ...rest].flat();
      for (const { unlike } of outvoted) unlike.append(sequence);
    }
    for (const holder of holders) holder.at++;
  }
}

const digestOf = ({ digests, at }: Copy): Digest | undefined => digests[at];
