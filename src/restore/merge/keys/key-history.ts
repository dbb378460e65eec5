import type { BucketContents } from "./bucket-contents.ts";
import type { BucketEntry } from "./bucket-entry.ts";
import { DeletedByAccident, lastMarkers } from "./deleted-by-accident.ts";
import type { KeysSituation, OldEntry } from "./keys-situation.ts";
import { type MomentGap, momentGap } from "./moment-gap.ts";

/**
 * Combines the backups, the mirrors and the live history of a bucket into the entry that each key should have. An entry
 * without a fingerprint is a delete marker.
 */
export class KeyHistory {
  /** Set if some writes before the point in time are unknown. */
  readonly gap: MomentGap | undefined;
  readonly deleted: DeletedByAccident;
  /** Empty for a point in time. */
  readonly backupsBeforeLoss: readonly BucketContents[];
  /** The entry that each key should have. */
  readonly wanted: ReadonlyMap<string, OldEntry>;
  /** The last entry of each key before the loss. */
  readonly beforeLoss: ReadonlyMap<string, OldEntry>;
  /** For a point in time: keys that were purged from the bucket, and that a mirror still serves. */
  readonly onlyInMirrors: ReadonlySet<string>;
  readonly #live: BucketContents;

  constructor(situation: KeysSituation) {
    const { live, backups, mirrors = [], to } = situation;
    this.#live = live;
    this.gap = to && momentGap(backups, live, to, situation.isRestoredSince);
    this.deleted = findDeletedByAccident(situation);
    const wanted = newestEntries(to ? [...backups, live] : [...backups, ...mirrors], this.deleted);
    addValuesBeforeDeletion(wanted, situation, this.deleted);
    this.wanted = wanted;
    this.backupsBeforeLoss = to ? [] : backups.filter(({ origin }) => !origin.isAfterLoss);
    this.beforeLoss = newestEntries(this.backupsBeforeLoss, this.deleted);
    this.onlyInMirrors = to ? valuesOnlyIn(mirrors, live) : new Set();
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
  return new DeletedByAccident(deletions, markers ?? lastMarkers(allContents, hadValue));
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
 * Updates `wanted` with the last value that each key had before a mass deletion. That value may be an older revision
 * behind a delete marker, or be in one of the extra backups from around the deletion (`evidence`).
 */
function addValuesBeforeDeletion(
  wanted: Map<string, OldEntry>,
  situation: KeysSituation,
  deleted: DeletedByAccident,
): void {
  const { backups, evidence = [], live } = situation;
  for (const from of [...backups, ...evidence, live]) {
    for (const key of from.newest.keys()) {
      const latestEntry = live.newest.get(key) ?? backups.at(-1)?.newest.get(key);
      if (!deleted.has(latestEntry)) continue;
      const entry = lastValue(from, key);
      if (!entry || !from.isWhole(entry)) continue;
      const previous = wanted.get(key);
      // A key that came and went between two backups, such as a lock, stays deleted.
      const existedAtBackup = from !== live && entry === from.newest.get(key);
      const isBetter = previous ? entry.time > previous.entry.time : existedAtBackup;
      if (isBetter) wanted.set(key, { entry, from });
    }
  }
}

function lastValue({ newest, beforeDeletion }: BucketContents, name: string): BucketEntry | undefined {
  const entry = newest.get(name);
  return entry?.fingerprint === undefined ? beforeDeletion.get(name) : entry;
}

function valuesOnlyIn(mirrors: readonly BucketContents[], live: BucketContents): ReadonlySet<string> {
  const entries = mirrors.flatMap(({ newest }) => [...newest.values()]);
  const values = entries.filter(({ name, fingerprint }) => fingerprint !== undefined && !live.newest.has(name));
  return new Set(values.map(({ name }) => name));
}
