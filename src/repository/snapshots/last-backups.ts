import type { Catalogue } from "./catalogue.ts";
import { retryIfForgotten } from "./find-snapshot.ts";
import { keyOf, lastRuns, mergeEntries, readUndamaged } from "./latest-entries.ts";
import type { RunSearch } from "./shard-runs.ts";
import { isSafetySnapshot, type Snapshot, type StreamEntry } from "./snapshot.ts";

/** What `latest` means, by "ACCOUNT/STREAM". See RP-97 in docs/design/repository.md. */
export interface LastBackups {
  /** The last backup of each stream. A stream that only safety snapshots have is missing. */
  readonly entries: ReadonlyMap<string, StreamEntry>;
  /** The newest entry of each stream that a safety snapshot has saved since its last backup. */
  readonly saved: ReadonlyMap<string, StreamEntry>;
  /** The ids of the snapshots with the last backups of those streams. The newest snapshots no longer list them. */
  readonly holders: ReadonlySet<string>;
}

/** One state of a stream, and the newest snapshot that lists it. */
interface Listed {
  readonly entry: StreamEntry;
  readonly holder: string;
  /** Also if only another snapshot says so: bd56c26f does not repeat that. */
  readonly isSafety: boolean;
}

/**
 * Finds the last backups, and skips what restores have saved. It reads further snapshots only if a stream was
 * saved since its last backup. Throws the store's errors, and with `isExact` REPOSITORY_DAMAGED.
 */
export function readLastBackups(
  catalogue: Catalogue,
  search: Pick<RunSearch, "until" | "isExact"> = {},
): Promise<LastBackups> {
  return retryIfForgotten(async () => {
    const runs = await lastRuns(catalogue, search);
    const entries = mergeEntries(runs);
    const [saved, holders] = [new Map<string, StreamEntry>(), new Set<string>()];
    if (![...entries.values()].some(({ isSafety }) => isSafety)) return { entries, saved, holders };
    const states = new StatesOfStreams(entries.keys());
    states.add(runs);
    await readBack(catalogue, states, search);
    for (const [key, newest] of entries) {
      const last = states.lastBackup(key);
      if (last?.entry.takenAt === newest.takenAt) continue;
      saved.set(key, newest);
      if (last === undefined) entries.delete(key);
      else {
        // A backup that finds the stream gone notes that on its newest entry.
        entries.set(key, { ...last.entry, vanishedAt: last.entry.vanishedAt ?? newest.vanishedAt });
        holders.add(last.holder);
      }
    }
    return { entries, saved, holders };
  });
}

/** Reads older snapshots, until each stream has one from before its safety snapshots. */
async function readBack(
  catalogue: Catalogue,
  states: StatesOfStreams,
  { until, isExact }: Pick<RunSearch, "until" | "isExact">,
): Promise<void> {
  let wanted = until?.getTime() ?? Number.POSITIVE_INFINITY;
  for (const name of (await catalogue.snapshots()).toReversed()) {
    if (name.time.getTime() > wanted) continue;
    const snapshot = await (isExact ? catalogue.readSnapshot(name) : readUndamaged(catalogue, name));
    if (snapshot === undefined) continue;
    if (isSafetySnapshot(snapshot)) {
      states.add([snapshot]);
      continue;
    }
    states.add(await lastRuns(catalogue, { until: name.time, isExact }));
    // The snapshots in between only repeat what was saved.
    wanted = states.lastSavedBefore(name.time.getTime());
    if (wanted === Number.NEGATIVE_INFINITY) return;
  }
}

/** The states that snapshots list for some streams. */
class StatesOfStreams {
  /** By stream, and then by `takenAt`. */
  readonly #listed: ReadonlyMap<string, Map<string, Listed>>;

  constructor(keys: Iterable<string>) {
    this.#listed = new Map(Array.from(keys, (key) => [key, new Map()]));
  }

  /** `runs`: oldest first. Each call brings older ones. */
  add(runs: readonly Snapshot[]): void {
    for (const { id, streams } of runs.toReversed()) {
      for (const entry of streams) {
        const own = this.#listed.get(keyOf(entry));
        const known = own?.get(entry.takenAt) ?? { entry, holder: id, isSafety: false };
        own?.set(entry.takenAt, entry.isSafety ? { ...known, isSafety: true } : known);
      }
    }
  }

  lastBackup(key: string): Listed | undefined {
    return this.#newestFirst(key).find(({ isSafety }) => !isSafety);
  }

  /** Of the times at which streams were first saved since their last backups, the last one before `time`. All in ms. */
  lastSavedBefore(time: number): number {
    let last = Number.NEGATIVE_INFINITY;
    for (const key of this.#listed.keys()) {
      const all = this.#newestFirst(key);
      const backup = all.findIndex(({ isSafety }) => !isSafety);
      const first = all[(backup < 0 ? all.length : backup) - 1];
      const savedAt = Date.parse(first?.entry.takenAt ?? "");
      if (savedAt < time) last = Math.max(last, savedAt);
    }
    return last;
  }

  #newestFirst(key: string): readonly Listed[] {
    return [...(this.#listed.get(key)?.values() ?? [])].sort((a, b) => (a.entry.takenAt < b.entry.takenAt ? 1 : -1));
  }
}
