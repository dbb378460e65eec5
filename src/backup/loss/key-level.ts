import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { KeyFall, KeyLevel, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { dayMs, hourMs } from "../../time/duration.ts";
import type { KeyCount } from "./count-keys.ts";
import { markersOf } from "./stream-change.ts";

/** Keys or objects that clients have deleted in bulk. */
export interface MassDeletion {
  readonly deleted: number;
  /** How many there were. */
  readonly of: number;
  /** The last backup before the first of them went. */
  readonly backup: KeyFall["backup"];
  /** An earlier backup has reported its beginning. */
  readonly isReported: boolean;
}

/** A mass deletion takes so many of the usual keys, and this share of them between two backups or over several. */
const least = { keys: 10, inOneStep: 0.2, inSteps: 0.5 };
/** This share of the keys may come and go on any day. */
const noise = 0.025;
/** A fall has ended after this time without another deletion. */
const pauseMs = hourMs;
/** Longer than a month, so that the level after a monthly clean-up stays usual. */
const rememberedMs = 35 * dayMs;

/** The backup that a bucket is compared with. */
export interface LastLevel {
  readonly level: KeyLevel;
  readonly backup: Pick<StreamEntry, "record" | "takenAt">;
  /** A person has released the deletion that was reported, so the next one is news. */
  readonly isReleased?: boolean | undefined;
  /** The last loss is a mass deletion that is neither undone nor released. */
  readonly isOpen?: boolean | undefined;
}

/** Pure. */
export function lastLevelOf({
  entry,
  record,
}: {
  readonly entry: StreamEntry;
  readonly record: StreamRecord;
}): LastLevel {
  const level = levelOf(record);
  const isOpen = entry.beforeLosses !== undefined && record.before[0]?.deletion !== undefined;
  return { level, backup: entry, isReleased: level.fall?.isReported && !isOpen, isOpen };
}

export interface Counted extends KeyCount {
  /** RFC 3339. */
  readonly at: string;
}

/** The level of a bucket without a history. Pure. */
export const firstLevel = ({ keys, markers, error, through, at }: Counted): KeyLevel => ({
  keys,
  markers: markers.all,
  error,
  through,
  usual: { keys, since: at },
});

/** The level at a backup, which an earlier release may have made without one. Pure. */
function levelOf(record: StreamRecord): KeyLevel {
  const { keyLevel, state, through, takenAt } = record;
  if (keyLevel) return keyLevel;
  const markers = Math.min(state.num_subjects ?? 0, markersOf(record));
  const keys = (state.num_subjects ?? 0) - markers;
  const own = record.stream.startsWith("OBJ_") ? Math.floor(keys / 2) : keys;
  return { keys: own, markers, error: markers, through, usual: { keys: own, since: takenAt } };
}

/**
 * Follows the number of a bucket's keys, and says whether clients have taken it far below its usual level. That is the
 * level at which the bucket has stayed, or the lowest one that it has come back from. Pure.
 */
export function nextLevel(last: LastLevel, now: Counted): { level: KeyLevel; deletion?: MassDeletion } {
  const { keys, at } = now;
  const before = last.level;
  const earlier = goesOn(last, keys) ? before.fall : undefined;
  const usual = earlier ? before.usual : usualAt(last, at);
  const step = Math.min(before.keys - keys, now.deletions);
  const level = { ...firstLevel(now), usual, fall: earlier };
  if (step <= 0) return { level };

  const { record, takenAt } = last.backup;
  const begun = earlier ?? { keys: before.keys, deleted: 0, backup: { record, takenAt } };
  const lowest = Math.min(keys, earlier?.lowest ?? keys);
  const fall = { ...begun, deleted: begun.deleted + step, lowest, at };
  // An open loss makes no level usual. If the application has refilled the bucket, a second deletion takes newer values.
  const { fellFrom = 0 } = usual;
  const isRefilled = last.isOpen && fall.keys > fellFrom * (1 - least.inOneStep);
  const usualKeys = Math.max(usual.keys, isRefilled ? fellFrom : 0);
  const isBelow = (from: number, deleted: number, share: number): boolean =>
    Math.min(deleted, Math.min(from, usualKeys) - keys) >= Math.max(least.keys, share * Math.min(from, usualKeys));
  const isReported = earlier?.isReported === true;
  // The undo finds the end of a reported deletion by key name. This only updates its count, and prevents a second loss.
  const isMass = isReported
    ? step >= least.keys
    : isBelow(before.keys, step, least.inOneStep) || isBelow(fall.keys, fall.deleted, least.inSteps);
  if (!isMass) return { level: { ...level, fall: isReported ? earlier : fall } };
  const deletion = { deleted: fall.deleted, of: fall.keys, backup: fall.backup, isReported };
  return { level: { ...level, fall: { ...fall, isReported: true } }, deletion };
}

/** A few new keys do not end a fall that has taken many, because the application goes on beside the accident. */
function goesOn({ level: { keys: before, fall }, backup, isReleased }: LastLevel, keys: number): boolean {
  if (!fall || isReleased || msBetween(fall.at, backup.takenAt) >= pauseMs) return false;
  return keys <= before || (keys - before <= (fall.keys - before) / 2 && fall.keys - keys >= 2 * noise * fall.keys);
}

/** The usual level, once the bucket is no longer falling. */
function usualAt({ level, backup }: LastLevel, now: string): KeyLevel["usual"] {
  const { usual, fall } = level;
  // The application may have added keys since the fall's end.
  const keys = Math.min(level.keys, fall?.lowest ?? level.keys);
  if (keys <= usual.keys * (1 + least.inOneStep)) {
    const fellFrom = fall && keys <= fall.keys * (1 - least.inOneStep) ? fall.keys : undefined;
    const since = fellFrom || keys < usual.keys * (1 - least.inOneStep) ? backup.takenAt : usual.since;
    return { keys: Math.min(keys, usual.keys), since, seenAt: backup.takenAt, fellFrom: fellFrom ?? usual.fellFrom };
  }
  // More keys are a burst, until they have stayed for as long as the level before them, or for a day.
  const { since, seenAt = since, fellFrom = 0 } = usual;
  // A clean-up of a few keys says nothing about many.
  const burstMs = keys <= 2 * fellFrom ? rememberedMs : Math.min(dayMs, msBetween(since, seenAt));
  return msBetween(seenAt, now) > burstMs ? { keys, since: seenAt, seenAt: backup.takenAt } : usual;
}

const msBetween = (from: string, to: string): number => Date.parse(to) - Date.parse(from);
