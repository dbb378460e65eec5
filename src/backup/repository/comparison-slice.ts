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
 * Chooses the segments that would be overdue at the next backup, if that comes after the same time as this one. The
 * slice is empty if none is due. Pure.
 */
export function dueSlice(record: StreamRecord, entry: StreamEntry, { now, withinMs }: SliceTimes): Slice {
  if (withinMs === 0) return wholeSlice(record, now);
  const known = entry.compared ?? { at: null, since: now, next: 0 };
  // After a clock was ahead, the round would otherwise rest until that time.
  const compared = known.since > now ? { ...known, since: now } : known;
  const nextBackup = Date.parse(now) + Math.max(0, Date.parse(now) - Date.parse(entry.takenAt));
  const share = (nextBackup - Date.parse(compared.since)) / (plannedShare * withinMs);
  const { segments, through } = record;
  const bytesOf = (some: StreamRecord["segments"]): number => some.reduce((sum, { bytes }) => sum + bytes, 0);
  const left = segments.filter(({ last }) => last >= compared.next);
  let budget = share * bytesOf(segments) - (bytesOf(segments) - bytesOf(left));
  if (compared.at === null) budget = Math.max(budget, firstRoundBytes);
  // Small streams that began together would all be due in the same run. Their names spread them out.
  const dueAt = 0.5 + crc32(`${entry.account}/${entry.stream}`) / 2 ** 33;
  let count = 0;
  for (const { bytes } of left) {
    if (budget < dueAt * bytes) break;
    budget -= bytes;
    count++;
  }
  // A merge may have joined a compared segment with the next one.
  const first = Math.min(compared.next, left[0]?.first ?? compared.next);
  if (count === left.length) return { first, last: through, compared: comparedInFull(now) };
  const last = left[count - 1]?.last;
  if (last === undefined) return { first: compared.next, last: compared.next - 1, compared };
  return { first, last, compared: { ...compared, next: last + 1 } };
}
