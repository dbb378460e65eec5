// A stream's state at a point in time comes from two backups: its "base", the last one up to that time, and the next one,
// which has the messages published in between. Either may have "expired": per-stream retention removed it from its snapshot.
import type { Repository } from "../repository/repository.ts";
import type { SnapshotName } from "../repository/snapshots/catalogue.ts";
import { type ExpiredEntry, isNotedExpired, type StreamName } from "../repository/snapshots/kept-backups.ts";
import { type LastBackups, readLastBackups } from "../repository/snapshots/last-backups.ts";
import { lastRepeat } from "../repository/snapshots/last-repeat.ts";
import { keyOf } from "../repository/snapshots/latest-entries.ts";
import { isInShard } from "../repository/snapshots/shard.ts";
import { ShardCover } from "../repository/snapshots/shard-cover.ts";
import { isSafetySnapshot, type StreamEntry } from "../repository/snapshots/snapshot.ts";
import { existedAt } from "./bases-at.ts";
import type { StreamState } from "./stream-state.ts";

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
  const moment = at.toISOString();
  const search = new NextBackupSearch(repository, await lastBackupsAt(repository, at, withSafety), { at, withSafety });
  await search.run();
  await dropUnusableLaterBackups(repository, search, at);
  const { earlier, later, withPinnedBackups, expired, withExpiredNext } = search;
  // After a restore the stream had what the next backup shows, and no longer what the one before it shows.
  for (const [key, next] of later) {
    const last = withPinnedBackups.has(key) && earlier.get(key);
    if (last && (await wasRestoredBetween(repository, { last, next }, moment))) earlier.delete(key);
  }
  const states = new Map<string, StreamState>();
  for (const [key, base] of earlier) states.set(key, stateFromBase(base, later.get(key), at));
  for (const [key, next] of later) if (!earlier.has(key)) states.set(key, { entry: next, until: at });
  return { states, expired, withExpiredNext };
}

/**
 * A stream without an earlier backup can be read from its next one, but only if it existed at the requested time. A
 * later backup never stands in for an expired one: such a stream is reported as expired.
 */
async function dropUnusableLaterBackups(repository: Repository, search: NextBackupSearch, at: Date): Promise<void> {
  const { earlier, later, expired, expiredFirst } = search;
  for (const [key, entry] of later) {
    if (earlier.has(key)) continue;
    if (!(await existedAt(repository, entry, at))) {
      expiredFirst.delete(key);
      later.delete(key);
      continue;
    }
    const expiredBase = expired.get(key);
    // Even if the expired backup says that the stream was deleted, it had been recreated by then.
    if (expiredBase) expired.set(key, { ...expiredBase, vanishedAt: null });
    if (expiredBase || expiredFirst.has(key)) later.delete(key);
  }
  for (const [key, entry] of expiredFirst) if (!earlier.has(key)) expired.set(key, { ...entry, vanishedAt: null });
}

function stateFromBase(base: StreamEntry, next: StreamEntry | undefined, at: Date): StreamState {
  const moment = at.toISOString();
  const wasDeletedLater = base.vanishedAt !== null && base.vanishedAt > moment;
  const entry = wasDeletedLater ? { ...base, vanishedAt: null } : base;
  // The exact time of a backup selects all of it, even if the server's clock is ahead of the store's.
  return base.takenAt === moment ? { entry } : { entry, next, until: at };
}

type Bases = Pick<LastBackups, "entries" | "expired">;

/** The last backups up to a time. The exact time of a safety snapshot names it, as its id does. */
async function lastBackupsAt(repository: Repository, at: Date, withSafety: boolean): Promise<Bases> {
  const search = { until: at, isExact: true, withSafety, withDeleted: true };
  const { entries, saved, expired } = await readLastBackups(repository, search);
  if (saved.size === 0) return { entries, expired };
  const name = (await repository.snapshots()).find(({ time }) => time.getTime() === at.getTime());
  const snapshot = name && (await repository.readSnapshot(name));
  const namedFrom = snapshot && isSafetySnapshot(snapshot) ? snapshot.started : at.toISOString();
  const namedSafetyBackups = [...saved].filter(([, { takenAt }]) => takenAt >= namedFrom);
  return { entries: new Map([...entries, ...namedSafetyBackups]), expired };
}

/** After this many snapshots without a new backup of the remaining streams, a binary search is cheaper than a scan. */
const manyRepeats = 4;

/** Reads the snapshots after a time, until each stream has its next backup. All keys are "ACCOUNT/STREAM". */
class NextBackupSearch {
  /** The base of each stream. */
  readonly earlier: Map<string, StreamEntry>;
  /** The next backup of each stream. */
  readonly later = new Map<string, StreamEntry>();
  /** The streams whose next backup pins (keeps) backups from before a loss or a restore. */
  readonly withPinnedBackups = new Set<string>();
  /** The expired backups that would have been the base. */
  readonly expired: Map<string, ExpiredEntry>;
  /** The streams that no snapshot knows up to that time, and whose first backup after it has expired. */
  readonly expiredFirst = new Map<string, ExpiredEntry>();
  /** The streams for which the search has passed an expired backup before it found a next one. */
  readonly withExpiredNext = new Set<string>();
  readonly #repository: Repository;
  readonly #at: Date;
  readonly #moment: string;
  readonly #withSafety: boolean;

  constructor(
    repository: Repository,
    { entries, expired }: Bases,
    { at, withSafety }: { readonly at: Date; readonly withSafety: boolean },
  ) {
    this.earlier = new Map(entries);
    this.expired = new Map(expired);
    this.#repository = repository;
    this.#at = at;
    this.#moment = at.toISOString();
    this.#withSafety = withSafety;
  }

  async run(): Promise<void> {
    const repository = this.#repository;
    const cover = new ShardCover();
    const names = (await repository.snapshots()).filter(({ time }) => time > this.#at);
    let remaining: readonly StreamName[] = [];
    let repeats = 0;
    for (let index = 0; index < names.length; index++) {
      const name = names[index] as SnapshotName;
      // The first snapshot of a shard after the moment may have streams that no earlier one has.
      const isFirstOfShard = cover.add(name.shard);
      const ofShard = remaining.filter((stream) => isInShard(stream, name.shard));
      if (!isFirstOfShard && ofShard.every((stream) => isNotedExpired(repository, name, stream))) {
        for (const stream of ofShard) this.withExpiredNext.add(keyOf(stream));
        continue;
      }
      await this.#read(name, isFirstOfShard);
      const before = remaining.length;
      remaining = this.#remainingStreams();
      if (remaining.length === 0 && cover.isComplete) break;
      repeats = cover.isComplete && remaining.length === before ? repeats + 1 : 0;
      if (repeats < manyRepeats) continue;
      index = await lastRepeat(repository, names, index, remaining);
      repeats = 0;
    }
  }

  /** The streams whose next backup has not been found yet. */
  #remainingStreams(): readonly StreamName[] {
    const existing = [...this.earlier.values()].filter(({ vanishedAt }) => vanishedAt === null);
    // A later snapshot may repeat the very backup that has expired from this one.
    const withExpiredBase = [...this.expired].flatMap(([key, entry]) =>
      (this.earlier.get(key)?.takenAt ?? "") < entry.takenAt ? entry : [],
    );
    return [...existing, ...withExpiredBase, ...this.expiredFirst.values()].filter(
      (stream) => !this.later.has(keyOf(stream)),
    );
  }

  async #read(name: SnapshotName, isFirstOfShard: boolean): Promise<void> {
    const snapshot = await this.#repository.readSnapshot(name);
    for (const entry of snapshot.streams) {
      if (this.later.has(keyOf(entry))) continue;
      const pinned = entry.takenAt > this.#moment ? await earlierStreams(this.#repository, entry) : [];
      if (pinned.length > 0) this.withPinnedBackups.add(keyOf(entry));
      for (const backup of [...pinned, entry]) this.#recordBackup(backup);
    }
    for (const key of snapshot.expired?.map(keyOf) ?? []) {
      const wasDeleted = Boolean(this.earlier.get(key)?.vanishedAt);
      if (!this.later.has(key) && !wasDeleted) this.withExpiredNext.add(key);
    }
    if (!isFirstOfShard) return;
    for (const entry of snapshot.expired ?? []) this.#recordExpired(entry);
  }

  /** A run takes a while: it may have looked at some streams before the moment, and at others after it. */
  #recordBackup(entry: StreamEntry): void {
    const key = keyOf(entry);
    const base = this.earlier.get(key);
    if (entry.takenAt > this.#moment) {
      if (!this.later.has(key)) this.later.set(key, entry);
      return;
    }
    // A restore changes the stream right after its safety backup, so that is no base for a later time.
    if (entry.isSafety && !this.#withSafety && entry.takenAt < this.#moment) return;
    if ((base?.takenAt ?? "") < entry.takenAt) {
      this.earlier.set(key, entry);
    } else if (base?.takenAt === entry.takenAt && this.expired.has(key)) {
      // In an off-site copy, the entries that recorded a deletion may be missing, so only a later repeat shows it.
      this.earlier.set(key, { ...base, vanishedAt: base.vanishedAt ?? entry.vanishedAt });
    }
  }

  #recordExpired(entry: ExpiredEntry): void {
    const key = keyOf(entry);
    const base = this.earlier.get(key) ?? this.expired.get(key);
    if (entry.takenAt > this.#moment) {
      if (!base && !this.later.has(key)) this.expiredFirst.set(key, entry);
    } else if (entry.takenAt > (base?.takenAt ?? "")) {
      this.expired.set(key, {
        ...entry,
        vanishedAt: entry.vanishedAt && entry.vanishedAt <= this.#moment ? entry.vanishedAt : null,
      });
    }
  }
}

/** Whether a restore after the backup `last`, and up to a moment, made the stream that `next` shows. */
async function wasRestoredBetween(
  repository: Repository,
  { last, next }: { readonly last: StreamEntry; readonly next: StreamEntry },
  moment: string,
): Promise<boolean> {
  const [newestPinned] = (await repository.readRecord(next.record)).before;
  const restoredAt = newestPinned?.restoredAt ?? "";
  return last.takenAt < restoredAt && restoredAt <= moment;
}

/** The backups that an entry pins from before losses and restores, oldest first. Their snapshots may be forgotten. */
export async function earlierStreams(repository: Repository, entry: StreamEntry): Promise<readonly StreamEntry[]> {
  const { before } = await repository.readRecord(entry.record);
  const entries = before.map(async ({ record, packs }) => {
    const { takenAt, live, through } = await repository.readRecord(record);
    return {
      ...entry,
      record,
      packs,
      takenAt,
      messages: live.count,
      lastSequence: through,
      vanishedAt: null,
      beforeLosses: undefined,
      isSafety: undefined,
    };
  });
  return (await Promise.all(entries)).reverse();
}
