import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { isAmong } from "../../../jetstream/server-times.ts";
import { countText, timeText } from "../../../text/text.ts";
import type { BucketContents } from "./bucket-contents.ts";

/** Writes that may precede the requested point in time, and that neither a backup nor the live history has. */
export interface MomentGap {
  readonly warning: string;
  /** The time of the backup before them; RFC 3339. */
  readonly since: string | undefined;
  /** No backup precedes the point in time. */
  readonly isBeforeBackups: boolean;
}

/**
 * Checks whether the bucket's state at a point in time is fully known. The last backup before that time is the base.
 * Every sequence from the base up to the first write after that time must be in a backup or in the live history.
 * Returns undefined if that holds. `backups`: oldest first. `isRestoredSince`: the live bucket was rebuilt after
 * that time. Pure.
 */
export function momentGap(
  backups: readonly BucketContents[],
  live: BucketContents,
  to: Date,
  isRestoredSince = false,
): MomentGap | undefined {
  if (backups.some(({ origin }) => origin.isOfMoment)) return undefined;
  const base = backups.findLast((backup) => canBeBase(backup, to));
  const since = base?.origin.takenAt;
  const period = since ? `after the backup of ${timeText(since)}` : "before the oldest backup";

  // Sequences are comparable only within one incarnation of the bucket. The creation time identifies it, unless the
  // bucket was restored before the point in time, because a restore can change that time too.
  const { created } = (base ?? backups[0] ?? live).origin;
  const isBaseRestored = base?.origin.restoredThrough !== undefined;
  const isSameIncarnation = ({ origin }: BucketContents): boolean =>
    !created || isBaseRestored || isAmong(origin.created ?? created, [created]);
  const isLiveComparable = !isRestoredSince && isSameIncarnation(live);
  const comparable = backups.filter(isSameIncarnation);
  if (isLiveComparable) comparable.push(live);

  // Unknown writes can be counted only if something shows how far the sequences had advanced by the point in time.
  const coversTime =
    isLiveComparable || comparable.some((backup) => hasLaterWrite(backup) || backup.origin.isAfterMoment);
  if (since && !coversTime) {
    return {
      since,
      isBeforeBackups: false,
      warning: `writes made ${period} may be missing, because the bucket was later ${isRestoredSince ? "restored" : "recreated"}`,
    };
  }
  const count = countUnknownWrites(comparable, base ? completeThrough(base) : 0);
  if (count === 0) return undefined;
  return {
    since,
    isBeforeBackups: !since,
    warning:
      `${countText(count, "write")} ${period} ${count === 1 ? "is" : "are"} missing from both the backups and the bucket history. ` +
      "Affected keys may get an older value than they had at the specified time",
  };
}

const hasLaterWrite = ({ firstLater }: BucketContents): boolean => Number.isFinite(firstLater);

/** A backup that has a write from after the point in time lacks the value which that write replaced. */
const canBeBase = (backup: BucketContents, to: Date): boolean =>
  Date.parse(backup.origin.takenAt ?? "") <= to.getTime() && !hasLaterWrite(backup);

/** The sequence up to which a backup has the last write of each key. Zero if it may have missed keys. */
function completeThrough({ origin, subjects }: BucketContents): number {
  const hasMissedKeys = subjects < (origin.subjects ?? 0);
  return hasMissedKeys ? 0 : (origin.restoredThrough ?? origin.lastSequence);
}

function countUnknownWrites(allContents: readonly BucketContents[], after: number): number {
  const firstLater = Math.min(...allContents.map((contents) => contents.firstLater));
  const lastWritten = Math.max(...allContents.map(({ origin }) => origin.lastSequence));
  const last = Math.min(firstLater - 1, lastWritten);
  const written = SequenceRanges.from(after < last ? [[after + 1, last]] : []);
  return allContents.reduce((unknown, { sequences }) => unknown.difference(sequences), written).count;
}
