import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { hasExpiredFrom } from "../snapshots/kept-backups.ts";
import { type LastBackups, readLastBackups } from "../snapshots/last-backups.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { isInShard } from "../snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";

/** Runs may overlap, so the snapshot that made an entry need not be the first one after its time. */
const maxSnapshotsToSearch = 8;

/** Caches positive answers. They never change, and an agent asks repeatedly. */
const confirmedOpen = new WeakMap<Catalogue, Set<string>>();

/**
 * Finds out whether a regular backup saw a stream "open": accepting messages, and not blocked by a merge or a restore.
 * That shows that someone has repaired the stream after an interrupted merge. Each snapshot is read once.
 */
export class OpenInBackups {
  readonly #catalogue: Catalogue;
  readonly #lastBackups = new Map<string | undefined, LastBackups | undefined>();
  readonly #snapshots = new Map<string, Snapshot | undefined>();
  #names: readonly SnapshotName[] | undefined;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /**
   * Whether a run that began after `time` found the stream `key` open. It looks at the stream's last backup, and at the
   * last one up to each time in `alsoUpTo`. What cannot be read is no evidence. Throws the store's errors.
   */
  async wasOpenAfter(key: string, time: string, alsoUpTo: readonly string[]): Promise<boolean> {
    const cache = confirmedOpen.get(this.#catalogue) ?? new Set<string>();
    confirmedOpen.set(this.#catalogue, cache);
    const cacheKey = `${time} ${key}`;
    if (cache.has(cacheKey)) return true;
    for (const until of new Set([undefined, ...alsoUpTo])) {
      const entry = (await this.#readLastBackupsUntil(until))?.entries.get(key);
      if (!entry || entry.takenAt <= time) continue;
      const run = await this.#findCreatingRun(entry);
      if (!run || run.started <= time || wasBlockedIn(run, key)) continue;
      cache.add(cacheKey);
      return true;
    }
    return false;
  }

  async #readLastBackupsUntil(time: string | undefined): Promise<LastBackups | undefined> {
    if (!this.#lastBackups.has(time)) {
      const until = time === undefined ? undefined : new Date(time);
      this.#lastBackups.set(time, await readLastBackups(this.#catalogue, { until }).catch(unlessUnreadable));
    }
    return this.#lastBackups.get(time);
  }

  /** The first snapshot that lists an entry. Later ones repeat it, and say nothing about the stream at that time. */
  async #findCreatingRun(entry: StreamEntry): Promise<Snapshot | undefined> {
    this.#names ??= await this.#catalogue.snapshots();
    const from = Date.parse(entry.takenAt);
    const names = this.#names.filter(({ time, shard }) => time.getTime() >= from && isInShard(entry, shard));
    for (const name of names.slice(0, maxSnapshotsToSearch)) {
      if (!this.#snapshots.has(name.id))
        this.#snapshots.set(name.id, await this.#catalogue.readSnapshot(name).catch(unlessUnreadable));
      const snapshot = this.#snapshots.get(name.id);
      if (snapshot?.streams.some((listed) => listed.takenAt === entry.takenAt && keyOf(listed) === keyOf(entry)))
        return snapshot;
      // This may be the run that made the entry, so a later snapshot proves nothing.
      if (snapshot && hasExpiredFrom(snapshot, entry)) return undefined;
    }
    return undefined;
  }
}

const wasBlockedIn = ({ blocked = [], restoring = [] }: Snapshot, key: string): boolean =>
  [...blocked, ...restoring].some((stream) => keyOf(stream) === key);
