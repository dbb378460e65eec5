import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { hasExpiredFrom } from "../snapshots/kept-backups.ts";
import { type LastBackups, readLastBackups } from "../snapshots/last-backups.ts";
import { keyOf, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { isInShard } from "../snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";

/** Runs may overlap, so the snapshot that made an entry need not be the first one after its time. */
const searched = 8;

/** What was seen stays true, and an agent asks again and again. */
const alreadySeen = new WeakMap<Catalogue, Set<string>>();

/** Tells whether ordinary backups have seen that a stream takes messages. It reads each snapshot once. */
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
    const seen = alreadySeen.get(this.#catalogue) ?? new Set<string>();
    alreadySeen.set(this.#catalogue, seen);
    if (seen.has(`${time} ${key}`)) return true;
    for (const until of new Set([undefined, ...alsoUpTo])) {
      const entry = (await this.#lastUpTo(until))?.entries.get(key);
      const run = entry && entry.takenAt > time ? await this.#runOf(entry) : undefined;
      const closed = [...(run?.blocked ?? []), ...(run?.restoring ?? [])];
      if (!run || run.started <= time || closed.some((one) => keyOf(one) === key)) continue;
      seen.add(`${time} ${key}`);
      return true;
    }
    return false;
  }

  async #lastUpTo(time: string | undefined): Promise<LastBackups | undefined> {
    if (!this.#lastBackups.has(time)) {
      const until = time === undefined ? undefined : new Date(time);
      this.#lastBackups.set(time, await readLastBackups(this.#catalogue, { until }).catch(unlessUnreadable));
    }
    return this.#lastBackups.get(time);
  }

  /** The first snapshot that lists an entry. Later ones repeat it, and say nothing about the stream at that time. */
  async #runOf(entry: StreamEntry): Promise<Snapshot | undefined> {
    this.#names ??= await this.#catalogue.snapshots();
    const from = Date.parse(entry.takenAt);
    const names = this.#names.filter(({ time, shard }) => time.getTime() >= from && isInShard(entry, shard));
    for (const name of names.slice(0, searched)) {
      if (!this.#snapshots.has(name.id))
        this.#snapshots.set(name.id, await this.#catalogue.readSnapshot(name).catch(unlessUnreadable));
      const snapshot = this.#snapshots.get(name.id);
      if (snapshot?.streams.some((one) => one.takenAt === entry.takenAt && keyOf(one) === keyOf(entry)))
        return snapshot;
      // This may have been that run.
      if (snapshot && hasExpiredFrom(snapshot, entry)) return undefined;
    }
    return undefined;
  }
}
