import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import { isAmong } from "../../../jetstream/server-times.ts";
import { countText, timeText } from "../../../text/text.ts";
import type { BucketContents } from "./bucket-contents.ts";

/** Writes that may be older than the moment, and that neither a backup nor the live history has. */
export interface MomentGap {
  readonly warning: string;
  /** The time of the backup before them; RFC 3339. */
  readonly since: string | undefined;
  /** No backup is older than the moment. */
  readonly isBeforeBackups: boolean;
}

/** Undefined if every write before the moment is known. `backups`: oldest first. Pure. */
export function momentGap(
  backups: readonly BucketContents[],
  live: BucketContents,
  to: Date,
  isRestoredSince = false,
): MomentGap | undefined {
  if (backups.some(({ origin }) => origin.isOfMoment)) return undefined;
  const isOlder = (time: string | undefined): boolean => time !== undefined && Date.parse(time) <= to.getTime();
  // A backup with a later message lacks what that has replaced.
  const before = backups.findLast((one) => isOlder(one.origin.takenAt) && !Number.isFinite(one.firstLater));
  // Sequences compare only within one stream, and the bucket may have been created again.
  const { created } = (before ?? backups[0] ?? live).origin;
  const isRestoredBefore = before?.origin.restoredThrough !== undefined;
  const isSame = (one: BucketContents): boolean =>
    !(one === live && isRestoredSince) &&
    (!created || isRestoredBefore || isAmong(one.origin.created ?? created, [created]));
  const same = [...backups, live].filter(isSame);
  const since = before?.origin.takenAt && `after the backup of ${timeText(before.origin.takenAt)}`;
  const firstLater = Math.min(...same.map((one) => one.firstLater));
  const isSeenLater = Number.isFinite(firstLater) || same.some(({ origin }) => origin.isAfterMoment);
  if (since && !isSame(live) && !isSeenLater) {
    return {
      since: before?.origin.takenAt,
      isBeforeBackups: false,
      warning: `writes made ${since} may be missing, because the bucket was later ${isRestoredSince ? "restored" : "recreated"}`,
    };
  }
  const first = (before ? wholeThrough(before) : 0) + 1;
  const last = Math.min(firstLater - 1, Math.max(...same.map(({ origin }) => origin.lastSequence)));
  const written = SequenceRanges.from(first <= last ? [[first, last]] : []);
  const { count } = same.reduce((unseen, { sequences }) => unseen.difference(sequences), written);
  if (count === 0) return undefined;
  return {
    since: before?.origin.takenAt,
    isBeforeBackups: !since,
    warning:
      `${countText(count, "write")} ${since || "before the oldest backup"} ${count === 1 ? "is" : "are"} missing from both the backups and the bucket history. ` +
      "Affected keys may get an older value than they had at the specified time",
  };
}

/** The sequence up to which a backup has the last write of each key. */
function wholeThrough({ origin, subjects }: BucketContents): number {
  return subjects < (origin.subjects ?? 0) ? 0 : (origin.restoredThrough ?? origin.lastSequence);
}
