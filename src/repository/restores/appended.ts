/** Lost messages that an undo has republished at the end of their stream. Stored, so that no undo adds them twice. */
export interface Appended {
  /** The creation time of the stream that got them. */
  readonly created: string;
  /** Spans of that stream's sequences that hold them, among other messages. */
  readonly at: readonly Span[];
  /** Their original positions, in order. A work queue deletes consumed messages, so this may be their only trace. */
  readonly originals: readonly OriginalRun[];
}

type Span = readonly [first: number, last: number];

/** Consecutive messages of a backup. The times are nanoseconds since 1970. */
export type OriginalRun = readonly [first: number, last: number, firstTime: string, lastTime: string];

/** Spans this close are joined: reading a few unrelated messages costs less than tracking many spans. */
const maxSpanGap = 1_000;

/** Joins the parts of one append: one entry for each stream, with as few runs and spans as possible. Pure. */
export function joinAppended(entries: readonly Appended[]): Appended[] {
  const byStream = Map.groupBy(entries, ({ created }) => created);
  return Array.from(byStream, ([created, ofStream]) => ({
    created,
    at: joinSpans(ofStream.flatMap(({ at }) => at)),
    originals: joinRuns(
      ofStream.flatMap(({ originals }) => originals),
      (run, next) => isAdjacent(run, next) || overlaps(run, next),
    ),
  }));
}

/**
 * The runs of several appends, in order. Adjacent ones stay apart: after a rollback they can be of different histories,
 * and a joined run would span messages that no append has had. Pure.
 */
export const listOriginals = (appends: readonly Appended[]): OriginalRun[] =>
  joinRuns(
    appends.flatMap(({ originals }) => originals),
    overlaps,
  );

function joinSpans(spans: readonly Span[]): Span[] {
  const joined: { first: number; last: number }[] = [];
  for (const [first, last] of spans.toSorted(([a], [b]) => a - b)) {
    const previous = joined.at(-1);
    if (previous && first <= previous.last + maxSpanGap) previous.last = Math.max(previous.last, last);
    else joined.push({ first, last });
  }
  return joined.map(({ first, last }) => [first, last]);
}

function joinRuns(
  runs: readonly OriginalRun[],
  canJoin: (run: OriginalRun, next: OriginalRun) => boolean,
): OriginalRun[] {
  const joined: OriginalRun[] = [];
  for (const run of runs.toSorted(byTimeAndSequence)) {
    const previous = joined.at(-1);
    if (previous && canJoin(previous, run)) joined[joined.length - 1] = extendRun(previous, run);
    else joined.push(run);
  }
  return joined;
}

const isAdjacent = ([, last]: OriginalRun, [nextFirst]: OriginalRun): boolean => nextFirst === last + 1;

/** Another backup may number the same messages differently, so both sequences and times must overlap. */
const overlaps = ([first, last, , lastTime]: OriginalRun, [nextFirst, , nextFirstTime]: OriginalRun): boolean =>
  first <= nextFirst && nextFirst <= last && BigInt(nextFirstTime) <= BigInt(lastTime);

function extendRun(run: OriginalRun, [, nextLast, , nextLastTime]: OriginalRun): OriginalRun {
  const [first, last, firstTime] = run;
  return nextLast > last ? [first, nextLast, firstTime, nextLastTime] : run;
}

const byTimeAndSequence = ([firstA, , timeA]: OriginalRun, [firstB, , timeB]: OriginalRun): number =>
  Number(BigInt(timeA) - BigInt(timeB)) || firstA - firstB;
