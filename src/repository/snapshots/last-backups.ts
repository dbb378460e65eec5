// Resolves `latest` for restores. That is usually each stream's newest entry, with two exceptions that need an older one:
// - The entry is a safety backup. A restore "saved" it before changing the stream, so it may be the broken state.
// - The entry has expired under per-stream retention.
import type { Catalogue } from "./catalogue.ts";
import { retryIfForgotten } from "./find-snapshot.ts";
import { type ExpiredEntry, findOlderBackups, type StreamName } from "./kept-backups.ts";
import { keyOf, lastRuns, mergeEntries, readUndamaged } from "./latest-entries.ts";
import { isInShard } from "./shard.ts";
import type { RunSearch } from "./shard-runs.ts";
import { isSafetySnapshot, type Snapshot, type StreamEntry } from "./snapshot.ts";

/** What `latest` means, by "ACCOUNT/STREAM". See RP-97 in docs/design/repository.md. */
export interface LastBackups {
  /** The last backup of each stream. A stream that only safety snapshots have is missing. */
  readonly entries: ReadonlyMap<string, StreamEntry>;
  /** The newest entry of each stream that a safety snapshot has saved since its last backup. */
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

/** One state of a stream, and the newest snapshot that lists it. */
interface ListedState {
  readonly entry: StreamEntry;
  readonly holder: string;
  /** True if any snapshot flags the state. An early release (commit bd56c26f) drops the flag when it repeats an entry. */
  readonly isSafety: boolean;
}

/**
 * Finds the last backups, and skips what restores have saved. It reads further snapshots only if a stream was saved
 * since its last backup, or that has expired. Throws the store's errors, and with `isExact` REPOSITORY_DAMAGED.
 */
export function readLastBackups(catalogue: Catalogue, search: LastBackupSearch = {}): Promise<LastBackups> {
  return retryIfForgotten(async () => {
    const runs = await lastRuns(catalogue, search);
    const backups: FoundBackups = {
      entries: mergeEntries(runs),
      saved: new Map(),
      holders: new Set(),
      expired: expiredInLastRuns(runs),
    };
    const hasSafety = !search.withSafety && [...backups.entries.values()].some(({ isSafety }) => isSafety);
    if (hasSafety) await skipSafetySnapshots(catalogue, runs, backups, search);
    await skipExpired(catalogue, backups, search);
    return backups;
  });
}

interface FoundBackups extends LastBackups {
  readonly entries: Map<string, StreamEntry>;
  readonly saved: Map<string, StreamEntry>;
  readonly holders: Set<string>;
  readonly expired: Map<string, ExpiredEntry>;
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

/** Moves each safety backup from `entries` to `saved`, and puts the last regular backup in its place. */
async function skipSafetySnapshots(
  catalogue: Catalogue,
  runs: readonly Snapshot[],
  { entries, saved, holders }: FoundBackups,
  search: LastBackupSearch,
): Promise<void> {
  const states = new StatesOfStreams(entries.keys());
  states.add(runs);
  await readBack(catalogue, states, search);
  for (const [key, newest] of entries) {
    const last = states.lastBackup(key);
    if (last?.entry.takenAt === newest.takenAt) continue;
    saved.set(key, newest);
    if (last === undefined) entries.delete(key);
    else {
      entries.set(key, withVanishing(last.entry, newest));
      holders.add(last.holder);
    }
  }
}

/** Replaces each expired last backup with the newest one that retention has kept. */
async function skipExpired(
  catalogue: Catalogue,
  { entries, saved, holders, expired }: FoundBackups,
  search: LastBackupSearch,
): Promise<void> {
  // The backup before a safety backup may have expired too, and `readBack` does not search past that.
  const toSearch = new Map<string, ExpiredEntry>(catalogue.timeline?.expiry.isPerStream ? saved : []);
  for (const [key, entry] of expired) if (search.withDeleted || entry.vanishedAt === null) toSearch.set(key, entry);
  for (const [key, { backup, expiredAt }] of await findOlderBackups(catalogue, [...toSearch.values()], search)) {
    // The search passed no expired backup, so `entries` is already correct.
    if (expiredAt === undefined) continue;
    const { account, stream, vanishedAt } = toSearch.get(key) as ExpiredEntry;
    if (!expired.has(key)) expired.set(key, { account, stream, vanishedAt, takenAt: expiredAt });
    if (backup === undefined) continue;
    entries.set(key, withVanishing(backup.entry, { vanishedAt }));
    holders.add(backup.holder);
  }
}

/** A deletion is recorded only on the stream's newest entry, so an older one that stands in must inherit it. */
const withVanishing = (entry: StreamEntry, newest: Pick<StreamEntry, "vanishedAt">): StreamEntry => ({
  ...entry,
  vanishedAt: entry.vanishedAt ?? newest.vanishedAt,
});

/** Reads older snapshots, until each stream has one from before its safety snapshots. */
async function readBack(
  catalogue: Catalogue,
  states: StatesOfStreams,
  { until, isExact }: Pick<RunSearch, "until" | "isExact">,
): Promise<void> {
  let searchUntil = until?.getTime() ?? Number.POSITIVE_INFINITY;
  for (const name of (await catalogue.snapshots()).toReversed()) {
    if (name.time.getTime() > searchUntil) continue;
    const snapshot = await (isExact ? catalogue.readSnapshot(name) : readUndamaged(catalogue, name));
    if (snapshot === undefined) continue;
    if (isSafetySnapshot(snapshot)) {
      states.add([snapshot]);
      continue;
    }
    states.add(await lastRuns(catalogue, { until: name.time, isExact }));
    // The snapshots in between only repeat what was saved.
    searchUntil = states.lastSavedBefore(name.time.getTime());
    if (searchUntil === Number.NEGATIVE_INFINITY) return;
  }
}

/** The states that snapshots list for some streams. */
class StatesOfStreams {
  /** By stream, and then by `takenAt`. */
  readonly #listed: ReadonlyMap<string, Map<string, ListedState>>;

  constructor(keys: Iterable<string>) {
    this.#listed = new Map(Array.from(keys, (key) => [key, new Map()]));
  }

  /** `runs`: oldest first. Each call brings older ones. */
  add(runs: readonly Snapshot[]): void {
    for (const { id, streams } of runs.toReversed()) {
      for (const entry of streams) {
        const byTime = this.#listed.get(keyOf(entry));
        if (!byTime) continue;
        const state = byTime.get(entry.takenAt) ?? { entry, holder: id, isSafety: false };
        byTime.set(entry.takenAt, entry.isSafety ? { ...state, isSafety: true } : state);
      }
    }
  }

  lastBackup(key: string): ListedState | undefined {
    return this.#newestFirst(key).find(({ isSafety }) => !isSafety);
  }

  /**
   * Where the search continues, in ms. Takes each stream's first safety backup since its last known regular backup, and
   * returns the latest of them before `time`, or -Infinity if there is none.
   */
  lastSavedBefore(time: number): number {
    let last = Number.NEGATIVE_INFINITY;
    for (const key of this.#listed.keys()) {
      const states = this.#newestFirst(key);
      const backupIndex = states.findIndex(({ isSafety }) => !isSafety);
      const savedSinceBackup = backupIndex < 0 ? states : states.slice(0, backupIndex);
      const firstSaved = savedSinceBackup.at(-1);
      if (!firstSaved) continue;
      const savedAt = Date.parse(firstSaved.entry.takenAt);
      if (savedAt < time) last = Math.max(last, savedAt);
    }
    return last;
  }

  #newestFirst(key: string): readonly ListedState[] {
    return [...(this.#listed.get(key)?.values() ?? [])].sort((a, b) => (a.entry.takenAt < b.entry.takenAt ? 1 : -1));
  }
}
