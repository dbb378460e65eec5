// Schedules the rolling comparison of a backup with the server. A round covers the whole stream within `withinMs`, and
// each run takes a slice in proportion to the elapsed time. In the stored `Compared`, `since` is the start of the
// round, `next` is its cursor, and `at` is the end of the last complete round.

import { crc32 } from "node:zlib";
import type { Compared, StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";

export const defaultCompareWithinMs = 7 * 24 * 3_600_000;
/** A round is planned to end after this share of its time, so that a late backup does not make it late. */
const plannedShare = 0.9;
/** A stream that was never compared may have been stored wrongly, so each run compares at least this much of it. */
const firstRoundBytes = 256 * 1024 * 1024;

/** The sequences that a run compares with the server. */
export interface Slice {
  readonly first: number;
  readonly last: number;
  /** The state of the comparison afterwards. */
  readonly compared: Compared;
}

export interface SliceTimes {
  /** RFC 3339. */
  readonly now: string;
  /** Every message is compared once in this time. */
  readonly withinMs: number;
}

export const comparedInFull = (now: string): Compared => ({ at: now, since: now, next: 0 });

/** Makes the next backup compare the whole stream. */
export const markComparisonOverdue = ({ at }: Compared): Compared => ({
  at,
  since: new Date(0).toISOString(),
  next: 0,
});

export const wholeSlice = ({ through }: StreamRecord, now: string): Slice => ({
  first: 0,
  last: through,
  compared: comparedInFull(now),
});

/**
 * Chooses the segments that would be overdue at the next backup, assuming that the interval between backups stays the
 * same. If none is due, the slice is empty (`last < first`). Pure.
 */
export function dueSlice(record: StreamRecord, entry: StreamEntry, { now, withinMs }: SliceTimes): Slice {
  if (withinMs === 0) return wholeSlice(record, now);
  const stored = entry.compared ?? { at: null, since: now, next: 0 };
  // After a clock was ahead, the round would otherwise stall until that time.
  const compared = stored.since > now ? { ...stored, since: now } : stored;
  const nextBackup = Date.parse(now) + Math.max(0, Date.parse(now) - Date.parse(entry.takenAt));
  const dueShare = (nextBackup - Date.parse(compared.since)) / (plannedShare * withinMs);

  const { segments, through } = record;
  const bytesOf = (subset: StreamRecord["segments"]): number => subset.reduce((sum, { bytes }) => sum + bytes, 0);
  const remaining = segments.filter(({ last }) => last >= compared.next);
  const comparedBytes = bytesOf(segments) - bytesOf(remaining);
  let budget = dueShare * bytesOf(segments) - comparedBytes;
  if (compared.at === null) budget = Math.max(budget, firstRoundBytes);

  // Jitter between 0.5 and 1, so that small streams that began together are not all due in the same run.
  const jitter = 0.5 + crc32(`${entry.account}/${entry.stream}`) / 2 ** 33;
  let count = 0;
  for (const { bytes } of remaining) {
    if (budget < jitter * bytes) break;
    budget -= bytes;
    count++;
  }

  // A merge may have joined a compared segment with the next one.
  const first = Math.min(compared.next, remaining[0]?.first ?? compared.next);
  if (count === remaining.length) return { first, last: through, compared: comparedInFull(now) };
  const last = remaining[count - 1]?.last;
  if (last === undefined) return { first: compared.next, last: compared.next - 1, compared };
  return { first, last, compared: { ...compared, next: last + 1 } };
}
