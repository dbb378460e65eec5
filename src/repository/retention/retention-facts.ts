import { systemClock } from "../../system/clock.ts";
import { currentDate } from "../../system/context.ts";
import { type LogExpiry, planExpiry } from "../log/expire-log.ts";
import { lossesIgnoringRestores } from "../losses/loss-status.ts";
import type { Repository } from "../repository.ts";
import { readSites } from "../sites/site-list.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { ExpiredBackups } from "../snapshots/expired-backups.ts";
import { readLastBackups } from "../snapshots/last-backups.ts";
import { keyOf, readableSnapshots } from "../snapshots/latest-entries.ts";
import { isReleased, type Release, readReleases } from "../snapshots/releases.ts";
import { newestCover } from "../snapshots/shard-cover.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { isInFuture } from "../snapshots/times.ts";
import { BackupHistories, type StreamHistory } from "./backup-histories.ts";
import { findFallbackBackups } from "./fallback-backups.ts";
import { readHolds } from "./holds.ts";
import type { RetentionFacts, StreamBackups } from "./plan-retention.ts";
import { type ForgetPolicy, isPerStream, StreamPolicies } from "./policy.ts";

export interface RetentionState extends RetentionFacts {
  readonly streams: readonly (StreamBackups & Pick<StreamHistory, "firstTakenAt">)[];
  /** The objects of the log that no stream keeps. */
  readonly expiredLog: LogExpiry["expired"];
  /** The last backup of each stream that is not released, by "ACCOUNT/STREAM". */
  readonly lastEntries: ReadonlyMap<string, StreamEntry>;
  /** The names and the content of the expiry notes, as of the listing of `snapshots`. */
  readonly expiryNotes: readonly string[];
  readonly expiredBackups: ExpiredBackups;
  readonly releases: readonly Release[];
}

/** Reads what `planRetention` needs. Throws the store's errors, and OBJECT_MISSING if a snapshot is deleted meanwhile. */
export async function readRetentionState(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
  histories = new BackupHistories(),
): Promise<RetentionState> {
  const snapshots = await catalogue.snapshots();
  const { notes: expiryNotes = [], backups: expiredBackups = new ExpiredBackups() } = catalogue.timeline?.expiry ?? {};
  const { damaged, failedRuns, restatements } = await histories.update(catalogue, snapshots);
  const now = await earlierClock(catalogue);
  const holds = await readHolds(catalogue, now);
  const releases = await readReleases(catalogue);
  const unreleased = [...histories.streams].flatMap(([key, { last }]) =>
    last && !isReleased(releases, last.entry) ? [[key, last] as const] : [],
  );
  const lastEntries = new Map(unreleased.map(([key, { entry }]) => [key, entry]));
  const lastSnapshots = new Map(unreleased.map(([key, { id }]) => [key, id]));
  // A safety snapshot does not take the place of the backup before it.
  const hasSafetyBackup = [...lastEntries.values()].some(({ isSafety }) => isSafety);
  const beforeSafety = hasSafetyBackup ? await readLastBackups(catalogue) : undefined;
  const lossTimes = [...lastEntries.values()].flatMap((entry) =>
    lossesIgnoringRestores(entry).map((takenAt) => ({ ...entry, takenAt })),
  );
  const beforeLosses = await findHolders(catalogue, { snapshots, histories }, lossTimes);
  const deletionTimes = releases.flatMap(({ account, stream, until, isExpectedDeletion }) => {
    // A release can end at the checkpoint of a killed run, which no snapshot has.
    const last = histories.streams.get(keyOf({ account, stream }))?.last?.entry;
    const takenAt = last && last.takenAt < until ? last.takenAt : until;
    return isExpectedDeletion ? { account, stream, takenAt } : [];
  });
  const beforeDeletions = await findHolders(catalogue, { snapshots, histories }, deletionTimes);
  const fallbacks = await findFallbackBackups(catalogue, snapshots, [...lastEntries.values()]);
  const streams = [...histories.streams].map(([key, { last: _last, ...history }]) => ({
    ...history,
    lastBackups: [lastSnapshots.get(key) ?? [], beforeSafety?.saved.has(key) ? [...beforeSafety.holders] : []].flat(),
    beforeLosses: beforeLosses.get(key) ?? [],
    fallbacks: fallbacks.get(key) ?? [],
    beforeDeletions: beforeDeletions.get(key) ?? [],
  }));
  const policies = new StreamPolicies(policy);
  const windows = new Set(isPerStream(policy) ? streams.map((stream) => policies.momentsMsOf(stream)) : []);
  if (!policy.streams) windows.add(policies.momentsMsIn(policy));
  const planLog = (momentsMs: number, last: RetentionState["lastEntries"]): Promise<LogExpiry> =>
    planExpiry(catalogue, { before: +now - momentsMs, snapshots, last });
  const log = policy.only || windows.size === 0 ? undefined : await planLog(Math.max(...windows), lastEntries);
  const followed = new Map<number, ReadonlySet<string>>();
  for (const momentsMs of log ? windows : []) {
    // An older object that stays for one stream's last state must not keep the backups of other streams.
    const { needed } = log && !isPerStream(policy) ? log : await planLog(momentsMs, new Map());
    followed.set(momentsMs, needed);
  }
  const readable = snapshots.filter(({ id }) => !damaged.has(id));
  return {
    now,
    snapshots,
    streams,
    holds,
    damaged,
    failedRuns,
    restatements,
    beforeClaims: policy.only ? [] : await findSnapshotsBeforeClaims(catalogue, readable),
    followed,
    expiredLog: log?.expired ?? [],
    lastEntries,
    releases,
    expiryNotes,
    expiredBackups,
  };
}

/** Returns the store's time, or this host's if that is much earlier. A clock that is ahead makes snapshots look old. */
export async function earlierClock({ store }: Catalogue): Promise<Date> {
  const now = await store.now();
  return isInFuture(now, systemClock.now()) ? currentDate() : now;
}

/** One stream's backup, by its `takenAt`. */
type BackupTime = Pick<StreamEntry, "account" | "stream" | "takenAt">;

/** By "ACCOUNT/STREAM", the ids of the first snapshots that have these backups. */
async function findHolders(
  catalogue: Catalogue,
  { snapshots, histories }: { readonly snapshots: readonly SnapshotName[]; readonly histories: BackupHistories },
  backups: readonly BackupTime[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const mayBeStored = (backup: BackupTime): boolean => {
    const firstTakenAt = histories.streams.get(keyOf(backup))?.firstTakenAt;
    return firstTakenAt !== undefined && firstTakenAt <= backup.takenAt;
  };
  const times = backups.filter(mayBeStored);
  const wanted = new Set(times.map((backup) => `${keyOf(backup)} ${backup.takenAt}`));
  const ids = new Map<string, readonly string[]>();
  if (wanted.size === 0) return ids;
  // Only a wrong clock dates a snapshot before its backups, so the earlier ones are read last.
  const [earliest = ""] = times.map(({ takenAt }) => takenAt).sort();
  const { later = [], earlier = [] } = Object.groupBy(snapshots, ({ time }) =>
    time.toISOString() < earliest ? "earlier" : "later",
  );
  for await (const { id, streams } of readableSnapshots(catalogue, [...later, ...earlier])) {
    for (const entry of streams) {
      const key = keyOf(entry);
      if (wanted.delete(`${key} ${entry.takenAt}`)) ids.set(key, [...(ids.get(key) ?? []), id]);
    }
    if (wanted.size === 0) break;
  }
  return ids;
}

/** The last snapshots of servers that claim the site back. If they get it, their next backup is compared with those. */
async function findSnapshotsBeforeClaims(
  repository: Catalogue | Repository,
  names: readonly SnapshotName[],
): Promise<readonly string[]> {
  if (!("site" in repository)) return [];
  const questions = (await readSites(repository)).flatMap(({ question }) => question ?? []);
  return questions.flatMap(({ site: claimed, displacedAt }) => {
    if (claimed !== repository.site?.id || !displacedAt) return [];
    return newestCover(names.filter(({ time }) => time.toISOString() < displacedAt)).items.map(({ id }) => id);
  });
}
