// A stream's state at a point in time comes from two backups: its "base", the last one up to that time, and the next one,
// which has the messages published in between. Either may have "expired": per-stream retention removed it from its snapshot.
import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { type ExpiredEntry, isNotedExpired, type StreamName } from "../repository/snapshots/kept-backups.ts";
import { type LastBackups, readLastBackups } from "../repository/snapshots/last-backups.ts";
import { lastRepeat } from "../repository/snapshots/last-repeat.ts";
import { keyOf, unlessDamaged } from "../repository/snapshots/latest-entries.ts";
import { isInShard } from "../repository/snapshots/shard.ts";
import { ShardCover } from "../repository/snapshots/shard-cover.ts";
import { isSafetySnapshot, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import { existedAt } from "./bases-at.ts";
import { plainState, type StreamState } from "./stream-state.ts";

/** The backups around a time of the store, by "ACCOUNT/STREAM". */
export interface BackupsAround {
  readonly states: ReadonlyMap<string, StreamState>;
  /** The expired backups that would have been the base. `states` has an older backup of such a stream, or none. */
  readonly expired: ReadonlyMap<string, ExpiredEntry>;
  /** The streams whose first backup after that time has expired. */
  readonly withExpiredNext: ReadonlySet<string>;
}

/** Finds each stream's last backup up to a time, and its next one. Throws the repository's read errors. */
export async function backupsAt(repository: Repository, at: Date, withSafety: boolean): Promise<BackupsAround> {
  const lastBackups = await lastBackupsAt(repository, at, withSafety);
  const search = new NextBackupSearch(repository, lastBackups, { at, withSafety });
  await search.run();
  await dropUnusableNextBackups(repository, search, at);
  await dropBasesReplacedByRestore(repository, search, at);
  const { bases, nextBackups, expiredBases } = search;
  const withExpiredNext = await search.findExpiredNext();
  // Retention keeps a stream's last regular backup. If only safety backups follow it, nothing else can have expired.
  for (const key of lastBackups.saved.keys()) {
    if (bases.has(key) && !nextBackups.has(key) && !withExpiredNext.has(key)) expiredBases.delete(key);
  }
  const states = new Map<string, StreamState>();
  for (const [key, base] of bases) states.set(key, stateFromBase(base, nextBackups.get(key), at));
  for (const [key, next] of nextBackups) if (!bases.has(key)) states.set(key, { ...plainState(next), until: at });
  return { states, expired: expiredBases, withExpiredNext };
}

/** If a restore came between the base and `at`, the stream had what its next backup shows, and not what the base shows. */
async function dropBasesReplacedByRestore(repository: Repository, search: NextBackupSearch, at: Date): Promise<void> {
  const { bases, nextBackups, withPinnedBackups } = search;
  for (const [key, next] of nextBackups) {
    const base = bases.get(key);
    if (!base || !withPinnedBackups.has(key)) continue;
    // The first backup after a restore pins the previous one, and notes the time of the restore there.
    const [newestPinned] = (await repository.readRecord(next.record)).before;
    const restoredAt = newestPinned?.restoredAt ?? "";
    if (base.takenAt < restoredAt && restoredAt <= at.toISOString()) bases.delete(key);
  }
}

/**
 * A stream without an earlier backup can be read from its next one, but only if it existed at the requested time. A
 * later backup never stands in for an expired one: such a stream is reported as expired.
 */
async function dropUnusableNextBackups(repository: Repository, search: NextBackupSearch, at: Date): Promise<void> {
  const { bases, nextBackups, expiredBases, expiredFirstBackups } = search;
  for (const [key, entry] of nextBackups) {
    if (bases.has(key)) continue;
    if (!(await existedAt(repository, entry, at))) {
      expiredFirstBackups.delete(key);
      nextBackups.delete(key);
      continue;
    }
    const expiredBase = expiredBases.get(key);
    // Even if the expired backup says that the stream was deleted, it had been recreated by then.
    if (expiredBase) expiredBases.set(key, { ...expiredBase, vanishedAt: null });
    if (expiredBase || expiredFirstBackups.has(key)) nextBackups.delete(key);
  }
  for (const [key, entry] of expiredFirstBackups)
    if (!bases.has(key)) expiredBases.set(key, { ...entry, vanishedAt: null });
}

function stateFromBase(base: StreamEntry, next: StreamEntry | undefined, at: Date): StreamState {
  const atIso = at.toISOString();
  const wasDeletedLater = base.vanishedAt !== null && base.vanishedAt > atIso;
  const entry = wasDeletedLater ? { ...base, vanishedAt: null } : base;
  // The exact time of a backup selects all of it, even if the server's clock is ahead of the store's.
  return base.takenAt === atIso ? plainState(entry) : { ...plainState(entry), next, until: at };
}

type InitialBases = Pick<LastBackups, "entries" | "expired" | "saved">;

/** The last backups up to a time. The exact time of a safety snapshot names it, as its id does. */
async function lastBackupsAt(repository: Repository, at: Date, withSafety: boolean): Promise<InitialBases> {
  const search = { until: at, isExact: true, withSafety, withDeleted: true };
  const { entries, saved: safetyBackups, expired } = await readLastBackups(repository, search);
  if (safetyBackups.size === 0) return { entries, expired, saved: safetyBackups };
  const name = (await repository.snapshots()).find(({ time }) => time.getTime() === at.getTime());
  const snapshot = name && (await repository.readSnapshot(name));
  const namedFrom = snapshot && isSafetySnapshot(snapshot) ? snapshot.started : at.toISOString();
  const namedSafetyBackups = [...safetyBackups].filter(([, { takenAt }]) => takenAt >= namedFrom);
  return { entries: new Map([...entries, ...namedSafetyBackups]), expired, saved: safetyBackups };
}

/** After this many snapshots without a new backup of the remaining streams, a binary search is cheaper than a scan. */
const maxFruitlessReads = 4;

/** Reads the snapshots after a time, until each stream has its next backup. All keys are "ACCOUNT/STREAM". */
class NextBackupSearch {
  readonly bases: Map<string, StreamEntry>;
  readonly nextBackups = new Map<string, StreamEntry>();
  /** The streams whose next backup pins (keeps) backups from before a loss or a restore. */
  readonly withPinnedBackups = new Set<string>();
  /** The expired backups that would have been the base. */
  readonly expiredBases: Map<string, ExpiredEntry>;
  /** The streams that no snapshot knows up to that time, and whose first backup after it has expired. */
  readonly expiredFirstBackups = new Map<string, ExpiredEntry>();
  /** For each stream, the last snapshot without its backup that the search has passed before it found a next one. */
  readonly #lastExpiredIn = new Map<string, SnapshotName>();
  readonly #repository: Repository;
  readonly #at: Date;
  readonly #atIso: string;
  readonly #withSafety: boolean;

  constructor(
    repository: Repository,
    { entries, expired }: InitialBases,
    { at, withSafety }: { readonly at: Date; readonly withSafety: boolean },
  ) {
    this.bases = new Map(entries);
    this.expiredBases = new Map(expired);
    this.#repository = repository;
    this.#at = at;
    this.#atIso = at.toISOString();
    this.#withSafety = withSafety;
  }

  async run(): Promise<void> {
    const repository = this.#repository;
    const shardsSeen = new ShardCover();
    const snapshots = (await repository.snapshots()).filter(({ time }) => time > this.#at);
    let remaining: readonly StreamName[] = [];
    let fruitlessReads = 0;
    for (let index = 0; index < snapshots.length; index++) {
      const name = snapshots[index] as SnapshotName;
      // The first snapshot of a shard after the moment may have streams that no earlier one has.
      const isFirstOfShard = shardsSeen.add(name.shard);
      const remainingInShard = remaining.filter((stream) => isInShard(stream, name.shard));
      if (!isFirstOfShard && remainingInShard.every((stream) => isNotedExpired(repository, name, stream))) {
        for (const stream of remainingInShard) this.#lastExpiredIn.set(keyOf(stream), name);
        continue;
      }
      await this.#read(name, isFirstOfShard);
      const previousCount = remaining.length;
      remaining = this.#remainingStreams();
      if (remaining.length === 0 && shardsSeen.isComplete) break;
      fruitlessReads = shardsSeen.isComplete && remaining.length === previousCount ? fruitlessReads + 1 : 0;
      if (fruitlessReads < maxFruitlessReads) continue;
      // Skip the snapshots that only repeat the same backups of the remaining streams.
      index = await lastRepeat(repository, snapshots, index, remaining);
      fruitlessReads = 0;
    }
  }

  /** The streams whose first backup after the time has expired. An expired repeat of an older backup is no loss. */
  async findExpiredNext(): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    for (const name of new Set(this.#lastExpiredIn.values())) {
      for (const entry of (await this.#repository.readSnapshot(name)).expired ?? []) {
        const key = keyOf(entry);
        const isRepeat = entry.takenAt <= this.#atIso || entry.takenAt === this.nextBackups.get(key)?.takenAt;
        if (this.#lastExpiredIn.get(key) === name && !isRepeat) keys.add(key);
      }
    }
    return keys;
  }

  /** The streams whose next backup has not been found yet. */
  #remainingStreams(): readonly StreamName[] {
    const existing = [...this.bases.values()].filter(({ vanishedAt }) => vanishedAt === null);
    // A later snapshot may repeat the very backup that has expired from this one.
    const withExpiredBase = [...this.expiredBases].flatMap(([key, entry]) =>
      (this.bases.get(key)?.takenAt ?? "") < entry.takenAt ? entry : [],
    );
    return [...existing, ...withExpiredBase, ...this.expiredFirstBackups.values()].filter(
      (stream) => !this.nextBackups.has(keyOf(stream)),
    );
  }

  async #read(name: SnapshotName, isFirstOfShard: boolean): Promise<void> {
    const snapshot = await this.#repository.readSnapshot(name);
    for (const entry of snapshot.streams) {
      if (this.nextBackups.has(keyOf(entry))) continue;
      const isLater = entry.takenAt > this.#atIso;
      // A damaged record fails only its own stream, and only if that is read from it.
      const pinned = (isLater && (await earlierStreams(this.#repository, entry).catch(unlessDamaged))) || [];
      if (pinned.length > 0) this.withPinnedBackups.add(keyOf(entry));
      for (const backup of [...pinned, entry]) this.#addBackup(backup);
    }
    for (const key of snapshot.expired?.map(keyOf) ?? []) {
      const wasDeleted = Boolean(this.bases.get(key)?.vanishedAt);
      if (!this.nextBackups.has(key) && !wasDeleted) this.#lastExpiredIn.set(key, name);
    }
    if (!isFirstOfShard) return;
    for (const entry of snapshot.expired ?? []) this.#addExpiredBackup(entry);
  }

  /** A run takes a while: it may have looked at some streams before the moment, and at others after it. */
  #addBackup(entry: StreamEntry): void {
    const key = keyOf(entry);
    const base = this.bases.get(key);
    if (entry.takenAt > this.#atIso) {
      if (!this.nextBackups.has(key)) this.nextBackups.set(key, entry);
      return;
    }
    // A restore changes the stream right after its safety backup, so that is no base for a later time.
    if (entry.isSafety && !this.#withSafety && entry.takenAt < this.#atIso) return;
    if ((base?.takenAt ?? "") < entry.takenAt) {
      this.bases.set(key, entry);
    } else if (base?.takenAt === entry.takenAt && this.expiredBases.has(key)) {
      // In an off-site copy, the entries that recorded a deletion may be missing, so only a later repeat shows it.
      this.bases.set(key, { ...base, vanishedAt: base.vanishedAt ?? entry.vanishedAt });
    }
  }

  #addExpiredBackup(entry: ExpiredEntry): void {
    const key = keyOf(entry);
    const base = this.bases.get(key) ?? this.expiredBases.get(key);
    if (entry.takenAt > this.#atIso) {
      if (!base && !this.nextBackups.has(key)) this.expiredFirstBackups.set(key, entry);
    } else if (entry.takenAt > (base?.takenAt ?? "")) {
      this.expiredBases.set(key, {
        ...entry,
        vanishedAt: entry.vanishedAt && entry.vanishedAt <= this.#atIso ? entry.vanishedAt : null,
      });
    }
  }
}

/** The backups that an entry pins from before losses and restores, oldest first. Their snapshots may be forgotten. */
export async function earlierStreams(repository: Repository, entry: StreamEntry): Promise<readonly StreamEntry[]> {
  const { before } = await repository.readRecord(entry.record);
  const entries = before.map(async ({ record, packs, takenAt: pinnedAt }) => {
    // A damaged backup stays in the list, so that whoever needs it fails instead of using another one.
    const { takenAt = pinnedAt, live, through = 0 } = (await repository.readRecord(record).catch(unlessDamaged)) ?? {};
    return {
      ...entry,
      record,
      packs,
      takenAt,
      messages: live?.count ?? 0,
      lastSequence: through,
      vanishedAt: null,
      beforeLosses: undefined,
      isSafety: undefined,
    };
  });
  return (await Promise.all(entries)).reverse();
}
