// Resolves `latest` for restores. That is usually each stream's newest entry, with two exceptions that need an older one:
// - The entry is a safety backup. A restore took it before changing the stream, so it may be the broken state.
// - The entry has expired under per-stream retention.

import type { Catalogue } from "./catalogue.ts";
import { retryIfForgotten } from "./find-snapshot.ts";
import { type ExpiredEntry, findOlderBackups, type StreamName } from "./kept-backups.ts";
import { keyOf, lastRuns, mergeEntries } from "./latest-entries.ts";
import { SafetyBackupHistory } from "./safety-backup-history.ts";
import { isInShard } from "./shard.ts";
import type { RunSearch } from "./shard-runs.ts";
import type { Snapshot, StreamEntry } from "./snapshot.ts";

/** What `latest` means, by "ACCOUNT/STREAM". See RP-97 in docs/design/repository.md. */
export interface LastBackups {
  /** The last backup of each stream. A stream that only safety snapshots have is missing. */
  readonly entries: ReadonlyMap<string, StreamEntry>;
  /** The skipped safety backups: the newest of each stream that has had no regular backup since. */
  readonly saved: ReadonlyMap<string, StreamEntry>;
  /** The ids of the snapshots with the last backups of the streams in `saved` and `expired`. */
  readonly holders: ReadonlySet<string>;
  /** The streams whose last backup has expired. `entries` has an older backup instead, if there is one. */
  readonly expired: ReadonlyMap<string, ExpiredEntry>;
}

export interface LastBackupSearch extends Pick<RunSearch, "until" | "isExact"> {
  /** Safety snapshots count as backups. */
  readonly withSafety?: boolean | undefined;
  /** An older backup also stands in for the expired last backup of a stream that had been deleted. */
  readonly withDeleted?: boolean | undefined;
}

/**
 * Finds the last backup of each stream. It reads older snapshots only for the two exceptions above. Throws the store's
 * errors, and with `isExact` REPOSITORY_DAMAGED.
 */
export function readLastBackups(catalogue: Catalogue, search: LastBackupSearch = {}): Promise<LastBackups> {
  return retryIfForgotten(async () => {
    const runs = await lastRuns(catalogue, search);
    const backups = await skipSafetyBackups(catalogue, runs, search);
    return await skipExpiredBackups(catalogue, { ...backups, expired: expiredInLastRuns(runs) }, search);
  });
}

/** Takes each stream's newest entry in `runs`. If that is a safety backup, takes the last regular backup instead. */
async function skipSafetyBackups(
  catalogue: Catalogue,
  runs: readonly Snapshot[],
  search: LastBackupSearch,
): Promise<Omit<LastBackups, "expired">> {
  const newestEntries = mergeEntries(runs);
  const hasSafetyBackup = [...newestEntries.values()].some(({ isSafety }) => isSafety);
  if (search.withSafety || !hasSafetyBackup) return { entries: newestEntries, saved: new Map(), holders: new Set() };

  const history = new SafetyBackupHistory(catalogue, newestEntries.keys(), search);
  await history.readBackFrom(runs);
  const entries = new Map<string, StreamEntry>();
  const safetyBackups = new Map<string, StreamEntry>();
  const snapshotIds = new Set<string>();
  for (const [key, newest] of newestEntries) {
    const regular = history.lastRegularBackup(key);
    if (regular?.entry.takenAt === newest.takenAt) {
      entries.set(key, newest);
      continue;
    }
    safetyBackups.set(key, newest);
    if (regular === undefined) continue;
    entries.set(key, inheritDeletion(regular.entry, newest));
    snapshotIds.add(regular.snapshotId);
  }
  return { entries, saved: safetyBackups, holders: snapshotIds };
}

/** The backups that have expired from the newest run of their stream. */
function expiredInLastRuns(runs: readonly Snapshot[]): Map<string, ExpiredEntry> {
  const expired = new Map<string, ExpiredEntry>();
  for (const run of runs) {
    const isLastRunOf = (stream: StreamName): boolean => runs.findLast(({ shard }) => isInShard(stream, shard)) === run;
    const entries = run.expired?.filter(isLastRunOf) ?? [];
    for (const entry of entries) expired.set(keyOf(entry), entry);
  }
  return expired;
}

/** Replaces each expired last backup with the newest one that retention has kept. */
async function skipExpiredBackups(
  catalogue: Catalogue,
  backups: LastBackups,
  search: LastBackupSearch,
): Promise<LastBackups> {
  const candidates = possiblyExpired(catalogue, backups, search);
  const olderBackups = await findOlderBackups(catalogue, [...candidates.values()], search);
  const entries = new Map(backups.entries);
  const expired = new Map(backups.expired);
  const snapshotIds = new Set(backups.holders);
  for (const [key, { backup: retained, expiredAt: expiredBackupTime }] of olderBackups) {
    // The search passed no expired backup, so `entries` is already correct.
    if (expiredBackupTime === undefined) continue;
    const { account, stream, vanishedAt } = candidates.get(key) as ExpiredEntry;
    if (!expired.has(key)) expired.set(key, { account, stream, vanishedAt, takenAt: expiredBackupTime });
    if (retained === undefined) continue;
    entries.set(key, inheritDeletion(retained.entry, { vanishedAt }));
    snapshotIds.add(retained.holder);
  }
  return { ...backups, entries, holders: snapshotIds, expired };
}

/** The streams that may need an older backup in place of an expired one. */
function possiblyExpired(
  { timeline }: Catalogue,
  { saved: safetyBackups, expired }: LastBackups,
  { withDeleted }: LastBackupSearch,
): ReadonlyMap<string, ExpiredEntry> {
  // The backup before a safety backup may have expired too, and `skipSafetyBackups` does not search past that.
  const unchecked = timeline?.expiry.isPerStream ? safetyBackups : [];
  const confirmed = [...expired].filter(([, { vanishedAt }]) => withDeleted || vanishedAt === null);
  return new Map<string, ExpiredEntry>([...unchecked, ...confirmed]);
}

/** A deletion is recorded only on the stream's newest entry, so an older one that stands in must inherit it. */
const inheritDeletion = (entry: StreamEntry, newest: Pick<StreamEntry, "vanishedAt">): StreamEntry => ({
  ...entry,
  vanishedAt: entry.vanishedAt ?? newest.vanishedAt,
});
