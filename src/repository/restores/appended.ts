/** Lost messages that were published again at the end of their stream. It is JSON. */
export interface Appended {
  /** The creation time of the stream that got them. */
  readonly created: string;
  /** Spans of that stream's sequences that hold them, among other messages. */
  readonly at: readonly (readonly [first: number, last: number])[];
  /** Which messages they were, in their order. A queue forgets them, so only these runs tell that it has had them. */
  readonly originals: readonly OriginalRun[];
}

/** Messages of a backup without a gap between them. The times are nanoseconds since 1970. */
export type OriginalRun = readonly [first: number, last: number, firstTime: string, lastTime: string];

/** Reading a few foreign messages costs less than a span for each window. */
const nearby = 1_000;

/** One entry for each stream, with as few runs and spans as possible. Pure. */
export function joinAppended(all: readonly Appended[]): Appended[] {
  return Array.from(
    Map.groupBy(all, ({ created }) => created),
    ([created, own]) => {
      const at: [number, number][] = [];
      for (const [first, last] of own.flatMap((one) => one.at).sort(([a], [b]) => a - b)) {
        const before = at.at(-1);
        if (before && first <= before[1] + nearby) before[1] = Math.max(before[1], last);
        else at.push([first, last]);
      }
      const originals: OriginalRun[] = [];
      for (const run of own.flatMap((one) => one.originals).sort(inOrder)) {
        const before = originals.at(-1);
        // Under other sequences, the same messages may be in a run of another backup.
        const isWithin = before && run[0] >= before[0] && run[0] <= before[1] && BigInt(run[2]) <= BigInt(before[3]);
        if (!before || !(isWithin || run[0] === before[1] + 1)) originals.push(run);
        else if (run[1] > before[1]) originals[originals.length - 1] = [before[0], run[1], before[2], run[3]];
      }
      return { created, at, originals };
    },
  );
}

const inOrder = (one: OriginalRun, other: OriginalRun): number =>
  Number(BigInt(one[2]) - BigInt(other[2])) || one[0] - other[0];
