import type { Catalogue, SnapshotName } from "../../repository/snapshots/catalogue.ts";
import { keyOf, unlessUnreadable } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import type { Snapshot, StreamEntry } from "../../repository/snapshots/snapshot.ts";

/** The first of these has the backup before the loss, and some may be of other streams. */
const searched = 8;

/** Finds the backups on both sides of a loss that a backup has reported. The streams of one incident share the reading. */
export class LossTimes {
  readonly #catalogue: Catalogue;
  readonly #snapshots = new Map<string, Promise<Snapshot | undefined>>();
  #names: Promise<readonly SnapshotName[]> | undefined;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** `last`: the stream's last backup. `recordTime`: that of the record before the loss. Throws the store's errors. */
  async around(
    last: StreamEntry,
    recordTime: string,
  ): Promise<{ readonly notBefore: string; readonly seenAt: string }> {
    const notBefore = last.beforeLosses?.findLast((time) => time >= recordTime) ?? recordTime;
    this.#names ??= this.#catalogue.snapshots();
    const later = (await this.#names).filter(
      ({ time, shard }) => time.toISOString() > notBefore && isInShard(last, shard),
    );
    for (const name of later.slice(0, searched)) {
      const entry = (await this.#read(name))?.streams.find((one) => keyOf(one) === keyOf(last));
      if (entry?.beforeLosses?.includes(notBefore)) return { notBefore, seenAt: entry.takenAt };
      if (entry?.vanishedAt && entry.takenAt === notBefore) return { notBefore, seenAt: entry.vanishedAt };
    }
    return { notBefore, seenAt: last.takenAt };
  }

  #read(name: SnapshotName): Promise<Snapshot | undefined> {
    const snapshot = this.#snapshots.get(name.id) ?? this.#catalogue.readSnapshot(name).catch(unlessUnreadable);
    this.#snapshots.set(name.id, snapshot);
    return snapshot;
  }
}
