import { hourMs } from "../../../time/duration.ts";

/** The sequences between which a mass deletion was detected. It may have begun earlier and ended later. */
export interface DetectedDeletion {
  /** The last sequence of the backup before it. */
  readonly after: number;
  /** Equal to `after` for a loss that left no markers, such as a deletion whose markers were compacted at once. */
  readonly upTo: number;
  /** Set if deletions also preceded that backup: the last sequence of the backup before those. */
  readonly earliest?: number | undefined;
  /**
   * Set for a loss that left no markers: the server's time of the backup's last write. A rollback or a recreation reuses
   * sequences, so only its time shows that a marker is newer than the backup.
   */
  readonly lastWriteMs?: number | undefined;
}

export type MarkerPosition = Pick<DeleteMarker, "sequence" | "timeMs">;

/** Whether a marker was written after the backup, even if it has a reused sequence. Pure. */
export const isAfterLastWrite = ({ timeMs }: MarkerPosition, { lastWriteMs }: DetectedDeletion): boolean =>
  lastWriteMs !== undefined && timeMs > lastWriteMs;

/** Whether a marker is late enough to belong to the deletion. Pure. */
export const mayBelongTo = (marker: MarkerPosition, deletion: DetectedDeletion): boolean =>
  marker.sequence > (deletion.earliest ?? deletion.after) || isAfterLastWrite(marker, deletion);

/** Compares times first, because sequences can be reused. Pure. */
export const isLaterMarker = (marker: MarkerPosition, other: MarkerPosition | undefined): boolean =>
  !other || (marker.timeMs - other.timeMs || marker.sequence - other.sequence) > 0;

/** The last delete marker of a key or an object. */
export interface DeleteMarker {
  readonly name: string;
  readonly sequence: number;
  readonly timeMs: number;
  /** The key has a value in the backups before the loss. */
  readonly hadValue: boolean;
}

/**
 * `accident`: the mass deletion wrote the marker. `unrelated`: the application did, at another time. `uncertain`: either
 * may have, so the operator decides.
 */
export type MarkerCause = "accident" | "uncertain" | "unrelated";

/** The pace is the time that this many consecutive deletions take. */
const batchSize = 10;
/** Deletions still count as bulk at a fifth of the accident's pace, or at a batch per second. */
const maxSlowdown = 5;
const alwaysBulkBatchMs = 1_000;
/** A script may stall for this long without having ended. */
const toleratedStallMs = 5 * 60_000;

/**
 * Finds which keys a mass deletion took, by name and by the server's times of their markers. A backup only counts keys,
 * so new keys can hide the start or the end of a deletion from it.
 *
 * The longest run of bulk deletions in the detected range is taken as the accident. The markers before and after it are
 * classified by how closely they follow its pace. Pure.
 */
export function classifyMarkers(
  markers: readonly DeleteMarker[],
  deletion: DetectedDeletion,
): ReadonlyMap<DeleteMarker, MarkerCause> {
  const { earlier, detected, later } = groupMarkers(markers, deletion);
  if (detected.length === 0) {
    // If the deletion's markers were removed, nothing shows when it ended, so every later marker is suspect. After a
    // loss that left no markers, only deletions in bulk are.
    const hadMarkers = deletion.upTo > deletion.after;
    const suspects = hadMarkers ? later : inBatches(withValue(later), alwaysBulkBatchMs);
    return new Map(suspects.map((marker) => [marker, "uncertain"]));
  }

  const accident = measureAccident({ earlier, detected, later });
  return new Map([
    ...classifyDetected(detected, accident),
    ...classifyLater(later, accident),
    ...classifyEarlier(earlier, accident),
  ]);
}

/** The markers before, within and after the detected range, each in sequence order. */
type MarkerGroups = Readonly<Record<"earlier" | "detected" | "later", readonly DeleteMarker[]>>;

function groupMarkers(markers: readonly DeleteMarker[], deletion: DetectedDeletion): MarkerGroups {
  const { after: sequenceBeforeRange, upTo: lastSequenceInRange } = deletion;
  const candidates = markers.filter((marker) => mayBelongTo(marker, deletion)).sort((a, b) => a.sequence - b.sequence);
  const groups = Object.groupBy(candidates, (marker): keyof MarkerGroups => {
    if (marker.sequence > lastSequenceInRange || isAfterLastWrite(marker, deletion)) return "later";
    return marker.sequence > sequenceBeforeRange ? "detected" : "earlier";
  });
  return { earlier: [], detected: [], later: [], ...groups };
}

function measureAccident({ earlier, detected, later }: MarkerGroups): Accident {
  const paceMs = medianBatchMs(withValue(detected));
  const maxBulkBatchMs = Math.max(alwaysBulkBatchMs, maxSlowdown * paceMs);
  const maxStallMs = Math.max(toleratedStallMs, maxBulkBatchMs);
  const bulk = new Set(
    [earlier, withValue(detected), withValue(later)].flatMap((group) => inBatches(group, maxBulkBatchMs)),
  );
  const detectedBulk = detected.filter((marker) => bulk.has(marker));
  const run = detectedBulk.length > 0 ? largestRun(detectedBulk, Math.max(hourMs, maxBulkBatchMs)) : detected;
  const startMs = (run[0] as DeleteMarker).timeMs;
  const endMs = (run.at(-1) as DeleteMarker).timeMs;
  return { startMs, endMs, paceMs, maxStallMs, bulk };
}

/** The timing of the main run of deletions. */
interface Accident {
  readonly startMs: number;
  readonly endMs: number;
  /** How long a batch of deletions typically took. */
  readonly paceMs: number;
  /** The longest pause after which it may have continued. */
  readonly maxStallMs: number;
  /** The markers that were written in quick batches, at any time. */
  readonly bulk: ReadonlySet<DeleteMarker>;
}

type Classified = Iterable<readonly [DeleteMarker, MarkerCause]>;

function classifyDetected(markers: readonly DeleteMarker[], { endMs, maxStallMs }: Accident): Classified {
  const isStraggler = ({ timeMs }: DeleteMarker): boolean => timeMs > endMs + maxStallMs;
  // Many stragglers may be a slower accident that followed a routine cleanup.
  const stragglerCause = withValue(markers.filter(isStraggler)).length >= batchSize ? "uncertain" : "unrelated";
  return markers.map((marker) => [marker, isStraggler(marker) ? stragglerCause : "accident"]);
}

/** Extends the accident forward for as long as the deletions keep its pace. */
function* classifyLater(markers: readonly DeleteMarker[], accident: Accident): Classified {
  const { paceMs, maxStallMs, bulk } = accident;
  let { endMs } = accident;
  for (const marker of markers) {
    const gapMs = marker.timeMs - endMs;
    const maxGapMs = bulk.has(marker) ? maxStallMs : paceMs;
    if (marker.hadValue && gapMs <= maxGapMs) {
      endMs = marker.timeMs;
      yield [marker, "accident"];
    } else {
      yield [marker, gapMs <= maxStallMs || bulk.has(marker) ? "uncertain" : "unrelated"];
    }
  }
}

/** The backup before the loss accepted these deletions, so only an uninterrupted run counts as the accident. */
function* classifyEarlier(markers: readonly DeleteMarker[], accident: Accident): Classified {
  const { paceMs, maxStallMs, bulk } = accident;
  let { startMs } = accident;
  // Bulk deletions before a pause may be an earlier part of the accident, so they extend the uncertain period.
  let bulkStartMs = startMs;
  for (const marker of markers.toReversed()) {
    if (startMs - marker.timeMs <= paceMs) {
      startMs = marker.timeMs;
      bulkStartMs = marker.timeMs;
      yield [marker, "accident"];
    } else if (bulkStartMs - marker.timeMs <= maxStallMs) {
      if (bulk.has(marker)) bulkStartMs = marker.timeMs;
      yield [marker, "uncertain"];
    } else {
      yield [marker, "unrelated"];
    }
  }
}

/** Locks and other short-lived keys must not set the pace. */
const withValue = (markers: readonly DeleteMarker[]): DeleteMarker[] => markers.filter(({ hadValue }) => hadValue);

/** The duration of each window of `batchSize` consecutive markers. */
const batchDurations = (markers: readonly DeleteMarker[]): number[] =>
  markers.slice(batchSize - 1).map(({ timeMs }, index) => timeMs - (markers[index] as DeleteMarker).timeMs);

function medianBatchMs(markers: readonly DeleteMarker[]): number {
  const durations = batchDurations(markers).sort((a, b) => a - b);
  return durations[Math.floor(durations.length / 2)] ?? 0;
}

/** The markers that belong to a window of at most `maxMs`. */
function inBatches(markers: readonly DeleteMarker[], maxMs: number): DeleteMarker[] {
  const durations = batchDurations(markers);
  let batchEnd = 0;
  return markers.filter((_, index) => {
    if ((durations[index] ?? Number.POSITIVE_INFINITY) <= maxMs) batchEnd = index + batchSize;
    return index < batchEnd;
  });
}

/** The longest run of markers without a pause of more than `maxPauseMs`. The later one wins a tie. */
function largestRun(markers: readonly DeleteMarker[], maxPauseMs: number): readonly DeleteMarker[] {
  let start = 0;
  let largestStart = 0;
  let largestEnd = 0;
  for (const [index, { timeMs }] of markers.entries()) {
    if (timeMs - (markers[index - 1]?.timeMs ?? timeMs) > maxPauseMs) start = index;
    if (index + 1 - start >= largestEnd - largestStart) {
      largestStart = start;
      largestEnd = index + 1;
    }
  }
  return markers.slice(largestStart, largestEnd);
}
