import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { keyOf, lastRuns, readUndamaged } from "./latest-entries.ts";
import type { RunSearch } from "./shard-runs.ts";
import { isSafetySnapshot, type Snapshot, type StreamEntry } from "./snapshot.ts";

interface ListedBackup {
  readonly entry: StreamEntry;
  /** The newest snapshot that lists it. */
  readonly snapshotId: string;
  /** True if any snapshot flags it. An early release (commit bd56c26f) drops the flag when it repeats an entry. */
  readonly isSafety: boolean;
}

/**
 * Finds the regular backup that precedes each stream's safety backups.
 *
 * Snapshots repeat a stream's entry until the stream is backed up again, so the search can skip most of them. For
 * example, if the 12:00 snapshot lists a safety backup from 09:00, the search continues at 09:00.
 */
export class SafetyBackupHistory {
  readonly #catalogue: Catalogue;
  readonly #search: Pick<RunSearch, "until" | "isExact">;
  /** By "ACCOUNT/STREAM", and then by `takenAt`. */
  readonly #backups: ReadonlyMap<string, Map<string, ListedBackup>>;

  /** With `search.isExact`, a damaged snapshot is an error. Otherwise it is skipped. */
  constructor(catalogue: Catalogue, streamKeys: Iterable<string>, search: Pick<RunSearch, "until" | "isExact">) {
    this.#catalogue = catalogue;
    this.#search = search;
    this.#backups = new Map(Array.from(streamKeys, (key) => [key, new Map()]));
  }

  /** Reads older snapshots, until it has passed the safety backups of every stream. */
  async readBackFrom(newestSnapshots: readonly Snapshot[]): Promise<void> {
    const { until, isExact } = this.#search;
    this.#add(newestSnapshots);
    let unread = snapshotsUpTo(await this.#catalogue.snapshots(), until?.getTime() ?? Number.POSITIVE_INFINITY);
    while (unread.length > 0) {
      const regular = await this.#readBackToRegularSnapshot(unread);
      if (regular === undefined) return;
      // Runs can overlap, so the state at that time is spread over the last few snapshots.
      this.#add(await lastRuns(this.#catalogue, { until: regular.time, isExact }));
      const nextSafetyBackupMs = this.#safetyStartTimesMs().findLast((ms) => ms < regular.time.getTime());
      if (nextSafetyBackupMs === undefined) return;
      unread = snapshotsUpTo(unread, nextSafetyBackupMs);
    }
  }

  lastRegularBackup(key: string): ListedBackup | undefined {
    return this.#newestFirst(key).find(({ isSafety }) => !isSafety);
  }

  /** Adds the safety snapshots at the end of the list, and returns the regular snapshot before them. */
  async #readBackToRegularSnapshot(oldestFirst: readonly SnapshotName[]): Promise<SnapshotName | undefined> {
    const catalogue = this.#catalogue;
    for (const name of oldestFirst.toReversed()) {
      const snapshot = await (this.#search.isExact ? catalogue.readSnapshot(name) : readUndamaged(catalogue, name));
      if (snapshot === undefined) continue;
      if (!isSafetySnapshot(snapshot)) return name;
      this.#add([snapshot]);
    }
    return undefined;
  }

  #add(oldestFirst: readonly Snapshot[]): void {
    for (const { id, streams } of oldestFirst.toReversed()) {
      for (const entry of streams) {
        const byTime = this.#backups.get(keyOf(entry));
        if (!byTime) continue;
        const backup = byTime.get(entry.takenAt) ?? { entry, snapshotId: id, isSafety: false };
        byTime.set(entry.takenAt, entry.isSafety ? { ...backup, isSafety: true } : backup);
      }
    }
  }

  /** The time of each stream's first safety backup since its last known regular backup, oldest first. */
  #safetyStartTimesMs(): readonly number[] {
    const times = [...this.#backups.keys()].flatMap((key) => {
      const lastRegularAt = this.lastRegularBackup(key)?.entry.takenAt ?? "";
      const firstSafety = this.#newestFirst(key).findLast(({ entry }) => entry.takenAt > lastRegularAt);
      return firstSafety ? [Date.parse(firstSafety.entry.takenAt)] : [];
    });
    return times.sort((a, b) => a - b);
  }

  #newestFirst(key: string): readonly ListedBackup[] {
    return [...(this.#backups.get(key)?.values() ?? [])].sort((a, b) => (a.entry.takenAt < b.entry.takenAt ? 1 : -1));
  }
}

const snapshotsUpTo = (names: readonly SnapshotName[], untilMs: number): readonly SnapshotName[] =>
  names.filter(({ time }) => time.getTime() <= untilMs);
