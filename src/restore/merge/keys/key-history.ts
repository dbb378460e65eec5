import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import { DeletedByAccident, lastMarkers } from "./deleted-by-accident.ts";
import type { KeysSituation, OldEntry } from "./keys-situation.ts";
import { type MomentGap, momentGap } from "./moment-gap.ts";

/**
 * Combines the backups, the mirrors and the live history of a bucket into the entry that each key should have. An entry
 * without a fingerprint is a delete marker.
 *
 * There are two modes: revert the bucket to a point in time, or restore only its lost keys.
 */
export class KeyHistory {
  /** Set if some writes before the point in time are unknown. */
  readonly gap: MomentGap | undefined;
  readonly deleted: DeletedByAccident;
  /** Empty when reverting to a point in time. */
  readonly backupsBeforeLoss: readonly BucketContents[];
  /** The entry that each key should have. */
  readonly wanted: ReadonlyMap<string, OldEntry>;
  /**
   * The last entry of each key before the incident's first event, used only to report keys that do not get it back. It
   * differs from `wanted` if, for example, the application rewrote the key after that event and a later backup has that value.
   */
  readonly beforeLoss: ReadonlyMap<string, OldEntry>;
  /** For a point in time: keys that were purged from the bucket, and that a mirror still serves. */
  readonly onlyInMirrors: ReadonlySet<string>;
  readonly #live: BucketContents;

  constructor(situation: KeysSituation) {
    const { live, backups, mirrors = [], to: pointInTime } = situation;
    this.#live = live;
    this.deleted = findDeletedByAccident(situation);
    if (pointInTime) {
      this.gap = situation.revision ? undefined : momentGap(backups, live, pointInTime, situation.isRestoredSince);
      // The live history may have writes from between the last backup and the point in time.
      this.wanted = chooseWanted([...backups, live], situation, this.deleted);
      this.backupsBeforeLoss = [];
      this.onlyInMirrors = valuesOnlyIn(mirrors, live);
    } else {
      this.gap = undefined;
      // Mirrors may still hold writes that are newer than the last backup.
      this.wanted = chooseWanted([...backups, ...mirrors], situation, this.deleted);
      this.backupsBeforeLoss = backups.filter(({ origin }) => !origin.isAfterLoss);
      this.onlyInMirrors = new Set();
    }
    const beforeIncident = this.backupsBeforeLoss.filter(({ origin }) => !origin.isWithinIncident);
    this.beforeLoss = newestEntries(beforeIncident, this.deleted);
  }

  /** Whether a restored value was written during the incident, and has replaced another one from before it. */
  replacesBaseline(key: string, { entry, from }: OldEntry): boolean {
    const baseline = this.beforeLoss.get(key)?.entry.fingerprint;
    return from.origin.isWithinIncident === true && baseline !== undefined && baseline !== entry.fingerprint;
  }

  /** The markers of the keys that a mass deletion may have removed, and that stay deleted although a value is known. */
  shortLivedMarkers({ backups, evidence = [], selection }: KeysSituation): BucketEntry[] {
    const allContents = [...backups, ...evidence, this.#live];
    const isShortLived = ({ name }: BucketEntry): boolean =>
      this.deleted.causeOf(name) === "accident" &&
      !this.wanted.has(name) &&
      allContents.some(({ beforeDeletion }) => beforeDeletion.has(name)) &&
      selection.has(name);
    return [...this.#live.newest.values().filter((entry) => this.deleted.has(entry) && isShortLived(entry))];
  }

  /** Every key that may need a change. */
  keys(): string[] {
    const unwanted = [...this.#live.newest.keys(), ...this.onlyInMirrors].filter((key) => !this.wanted.has(key));
    return [...this.wanted.keys(), ...unwanted];
  }
}

function findDeletedByAccident(situation: KeysSituation): DeletedByAccident {
  const { deletions = [], backups, evidence = [], mirrors = [], live, markers } = situation;
  if (deletions.length === 0) return new DeletedByAccident([], []);
  const beforeLoss = backups.filter(({ origin }) => !origin.isAfterLoss);
  const hadValue = (name: string): boolean => beforeLoss.some((backup) => lastValue(backup, name) !== undefined);
  const allContents = [...backups, ...evidence, ...mirrors, live];
  return new DeletedByAccident(deletions, markers ?? lastMarkers(allContents, deletions, hadValue));
}

/** The newest entry of each key up to the point in time, ignoring the markers of a mass deletion. */
function newestEntries(allContents: readonly BucketContents[], deleted: DeletedByAccident): Map<string, OldEntry> {
  const newest = new Map<string, OldEntry>();
  for (const from of allContents) {
    for (const [key, entry] of from.atMoment) {
      if (!deleted.has(entry) && supersedes(entry, newest.get(key))) newest.set(key, { entry, from });
    }
  }
  return newest;
}

function supersedes(entry: BucketEntry, previous: OldEntry | undefined): boolean {
  if (!previous) return true;
  if (entry.time !== previous.entry.time) return entry.time > previous.entry.time;
  // If several backups have the same entry, the first that has all of its chunks wins.
  return entry.sequence > previous.entry.sequence || !previous.from.isWhole(previous.entry);
}

/**
 * The newest entry of each key in `sources`. A key that a mass deletion removed gets its last value instead, which may be
 * an older revision behind the delete marker, or be in one of the extra backups from around the deletion.
 */
function chooseWanted(
  sources: readonly BucketContents[],
  { backups, evidence: extraBackups = [], live }: KeysSituation,
  deleted: DeletedByAccident,
): ReadonlyMap<string, OldEntry> {
  const isMassDeleted = (key: string): boolean => deleted.has(live.newest.get(key) ?? backups.at(-1)?.newest.get(key));
  const wanted = newestEntries(sources, deleted);
  for (const from of [...backups, ...extraBackups, live]) {
    for (const key of from.newest.keys()) {
      if (!isMassDeleted(key)) continue;
      const candidate = lastValue(from, key);
      if (!candidate || !from.isWhole(candidate)) continue;
      const bestSoFar = wanted.get(key)?.entry;
      // A key that came and went between two backups, such as a lock, stays deleted.
      const existedAtBackup = from !== live && candidate === from.newest.get(key);
      const isBetter = bestSoFar ? candidate.time > bestSoFar.time : existedAtBackup;
      if (isBetter) wanted.set(key, { entry: candidate, from });
    }
  }
  return wanted;
}

/** The key's newest entry, or the value before it if that entry is a delete marker. */
function lastValue({ newest, beforeDeletion }: BucketContents, name: string): BucketEntry | undefined {
  const entry = newest.get(name);
  return entry?.fingerprint === undefined ? beforeDeletion.get(name) : entry;
}

function valuesOnlyIn(mirrors: readonly BucketContents[], live: BucketContents): ReadonlySet<string> {
  const entries = mirrors.flatMap(({ newest }) => [...newest.values()]);
  const values = entries.filter(({ name, fingerprint }) => fingerprint !== undefined && !live.newest.has(name));
  return new Set(values.map(({ name }) => name));
}
