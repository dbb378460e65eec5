import { keyOf } from "../snapshots/latest-entries.ts";
import { packsOf, type StreamEntry } from "../snapshots/snapshot.ts";
import { packsOfRecord, type StreamRecord } from "../snapshots/stream-record.ts";

/** What a run has stored, and no snapshot lists yet. The next run continues from there. */
export interface RunProgress {
  /** Streams that are finished. */
  readonly entries: readonly StreamEntry[];
  /** Streams that are stored in part, as if they ended with the last stored message. `takenAt` is the start of the run. */
  readonly parts: readonly StreamRecord[];
}

export type Stored = StreamEntry | StreamRecord;

export const noProgress: RunProgress = { entries: [], parts: [] };

export const countOf = ({ entries, parts }: RunProgress): number => entries.length + parts.length;

export const packsOfStored = (one: Pick<StreamEntry, "record" | "packs"> | StreamRecord): readonly string[] =>
  "record" in one ? [...packsOf({ streams: [one] })] : packsOfRecord(one);

export const packsOfProgress = ({ entries, parts }: RunProgress): ReadonlySet<string> =>
  new Set([...entries, ...parts].flatMap(packsOfStored));

export const progressWhere = ({ entries, parts }: RunProgress, isKept: (one: Stored) => boolean): RunProgress => ({
  entries: entries.filter(isKept),
  parts: parts.filter(isKept),
});

/**
 * The newest entry and the newest part of each stream, without those that a `committed` entry or a finished one has
 * overtaken. An older part does not count even if it is longer, as the stream may have been created again since. Pure.
 */
export function newestProgress(all: readonly RunProgress[], committed: readonly StreamEntry[]): RunProgress {
  const entries = newestAfter(
    all.flatMap(({ entries }) => entries),
    committed,
  );
  // Some stores tell whole seconds, so two runs can have the same time.
  const longestFirst = all.flatMap(({ parts }) => parts).sort((a, b) => b.through - a.through);
  return { entries, parts: newestAfter(longestFirst, [...committed, ...entries]) };
}

/** Of several with the same time, the first one counts. */
function newestAfter<One extends Stored>(all: readonly One[], entries: readonly StreamEntry[]): readonly One[] {
  const newest = new Map<string, One>();
  const timeOf = (stream: Stored): string => newest.get(keyOf(stream))?.takenAt ?? "";
  for (const one of all) if (one.takenAt > timeOf(one)) newest.set(keyOf(one), one);
  for (const entry of entries) if (entry.takenAt >= timeOf(entry)) newest.delete(keyOf(entry));
  return [...newest.values()];
}
