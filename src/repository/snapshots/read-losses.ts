import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { keyOf, unlessUnreadable } from "./latest-entries.ts";
import type { LossRecord } from "./loss-record.ts";
import { backupsWithLosses, detectedLosses } from "./record-losses.ts";
import { isInShard } from "./shard.ts";
import type { StreamEntry } from "./snapshot.ts";

type LossesByStream = ReadonlyMap<string, readonly LossRecord[]>;

/** The first of these has the backup before the loss, and some may be runs over other streams. */
const snapshotsPerLoss = 8;
const maxSnapshots = 64;

/**
 * Reads the records of open losses. Release 1.2 and earlier store none, and drop those of later releases. Such a record
 * is rebuilt from the snapshot that detected the loss, as long as retention keeps that.
 */
export class LossReader {
  readonly #catalogue: Catalogue;
  /** By snapshot id. Snapshots never change. */
  readonly #detected = new Map<string, Promise<LossesByStream | undefined>>();

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** The entries with their `losses` complete. A loss that a restore has opened has no record. Throws the store's errors. */
  async complete(entries: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
    const records = await this.#read(entries);
    return entries.map((entry) => {
      const losses = records.get(keyOf(entry));
      return losses || entry.losses ? { ...entry, losses } : entry;
    });
  }

  async #read(entries: readonly StreamEntry[]): Promise<LossesByStream> {
    const records = new Map<string, readonly LossRecord[]>();
    const unrecorded: { readonly entry: StreamEntry; readonly backupAt: string }[] = [];
    for (const entry of entries) {
      const open = backupsWithLosses(entry);
      const stored = entry.losses?.filter(({ backupAt }) => open.includes(backupAt)) ?? [];
      if (stored.length > 0) records.set(keyOf(entry), stored);
      for (const backupAt of open)
        if (!stored.some((record) => record.backupAt === backupAt)) unrecorded.push({ entry, backupAt });
    }
    if (unrecorded.length === 0) return records;

    const names = await this.#catalogue.snapshots();
    const searched = new Set<SnapshotName>();
    for (const { entry, backupAt } of unrecorded.sort((a, b) => b.backupAt.localeCompare(a.backupAt))) {
      const later = names.filter(({ time, shard }) => Number(time) >= Date.parse(backupAt) && isInShard(entry, shard));
      for (const name of later.slice(0, snapshotsPerLoss)) {
        if (!searched.has(name) && searched.add(name).size > maxSnapshots) return records;
        const record = (await this.#detectedIn(name))?.get(keyOf(entry))?.find((loss) => loss.backupAt === backupAt);
        if (record) records.set(keyOf(entry), inDetectionOrder([record, ...(records.get(keyOf(entry)) ?? [])]));
        // A stream that has vanished may be created again, which is a second record of the same loss.
        if (record && (record.kind !== "vanished" || entry.vanishedAt !== null)) break;
      }
    }
    return records;
  }

  /**
   * When backups last saw a stream without a loss, and first saw it with that loss. `pinnedAt`: the time of the record
   * before the loss. Throws the store's errors.
   */
  async timesAround(
    last: StreamEntry,
    pinnedAt: string,
  ): Promise<{ readonly notBefore: string; readonly seenAt: string }> {
    const notBefore = last.beforeLosses?.findLast((time) => time >= pinnedAt) ?? pinnedAt;
    const record = (await this.#read([last])).get(keyOf(last))?.find(({ backupAt }) => backupAt === notBefore);
    return { notBefore, seenAt: record?.seenAt ?? last.takenAt };
  }

  async #detectedIn(name: SnapshotName): Promise<LossesByStream | undefined> {
    const reading = this.#detected.get(name.id) ?? this.#catalogue.readSnapshot(name).then(detectedLosses);
    this.#detected.set(name.id, reading);
    return await reading.catch((error: unknown) => {
      this.#detected.delete(name.id);
      return unlessUnreadable(error);
    });
  }
}

const inDetectionOrder = (records: LossRecord[]): LossRecord[] =>
  records.sort((a, b) => a.detectedAt.localeCompare(b.detectedAt));
