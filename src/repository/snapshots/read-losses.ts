import type { Catalogue, SnapshotName } from "./catalogue.ts";
import { keyOf, unlessUnreadable } from "./latest-entries.ts";
import type { LossRecord } from "./loss-record.ts";
import { backupsWithLosses, detectedLosses } from "./record-losses.ts";
import { isInShard } from "./shard.ts";
import type { StreamEntry } from "./snapshot.ts";

/** An open loss without a stored record. `backupAt`: the time of the last backup before it. */
interface UnrecordedLoss {
  readonly entry: StreamEntry;
  readonly backupAt: string;
}

type LossesByStream = ReadonlyMap<string, readonly LossRecord[]>;

/** How far to search from the backup before a loss. The next snapshots may be from runs over other streams. */
const snapshotsPerLoss = 8;
/** Bounds the reads of one call. */
const maxSnapshots = 64;

/**
 * Reads the records of open losses, which say what happened and when it was detected.
 *
 * Release 1.2 and earlier store none, and drop those of later releases. Such a record
 * is rebuilt from the snapshot that detected the loss, as long as retention keeps that.
 */
export class LossReader {
  readonly #catalogue: Catalogue;
  /** By snapshot id. Snapshots never change. */
  readonly #detected = new Map<string, Promise<LossesByStream | undefined>>();

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** Fills in the `losses` of each entry. A loss that a restore has opened has no record. Throws the store's errors. */
  async complete(entries: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
    const records = await this.#readRecords(entries);
    return entries.map((entry) => {
      const losses = records.get(keyOf(entry));
      return losses || entry.losses ? { ...entry, losses } : entry;
    });
  }

  async #readRecords(entries: readonly StreamEntry[]): Promise<LossesByStream> {
    const records = new Map<string, readonly LossRecord[]>();
    const unrecorded: UnrecordedLoss[] = [];
    for (const entry of entries) {
      const openLossTimes = backupsWithLosses(entry);
      const stored = entry.losses?.filter(({ backupAt }) => openLossTimes.includes(backupAt)) ?? [];
      if (stored.length > 0) records.set(keyOf(entry), stored);
      for (const backupAt of openLossTimes)
        if (!stored.some((record) => record.backupAt === backupAt)) unrecorded.push({ entry, backupAt });
    }
    if (unrecorded.length > 0) await this.#rebuildInto(records, unrecorded);
    return records;
  }

  /** Searches for the snapshot that detected each loss. Recent losses go first, in case the read limit is reached. */
  async #rebuildInto(records: Map<string, readonly LossRecord[]>, losses: readonly UnrecordedLoss[]): Promise<void> {
    const snapshots = await this.#catalogue.snapshots();
    const searched = new Set<SnapshotName>();
    const newestFirst = losses.toSorted((a, b) => b.backupAt.localeCompare(a.backupAt));
    for (const { entry, backupAt } of newestFirst) {
      const key = keyOf(entry);
      const sinceBackup = snapshots.filter(
        ({ time, shard }) => Number(time) >= Date.parse(backupAt) && isInShard(entry, shard),
      );
      for (const snapshot of sinceBackup.slice(0, snapshotsPerLoss)) {
        searched.add(snapshot);
        if (searched.size > maxSnapshots) return;
        const detected = await this.#detectedIn(snapshot);
        const record = detected?.get(key)?.find((loss) => loss.backupAt === backupAt);
        if (!record) continue;
        records.set(key, inDetectionOrder([record, ...(records.get(key) ?? [])]));
        // If a deleted stream exists again, a later snapshot has a second record of the same loss.
        const wasRecreated = record.kind === "vanished" && entry.vanishedAt === null;
        if (!wasRecreated) break;
      }
    }
  }

  /**
   * When backups last saw a stream without a loss, and first saw it with that loss. `pinnedAt`: the time of the record
   * before the loss. Throws the store's errors.
   */
  async timesAround(
    last: StreamEntry,
    pinnedAt: string,
  ): Promise<{ readonly notBefore: string; readonly seenAt: string }> {
    // Runs reuse the record of an unchanged stream, so the last intact backup can be later than its record. The list is
    // sorted newest first, so this finds the earliest time from `pinnedAt` on.
    const notBefore = last.beforeLosses?.findLast((time) => time >= pinnedAt) ?? pinnedAt;
    const record = (await this.#readRecords([last])).get(keyOf(last))?.find(({ backupAt }) => backupAt === notBefore);
    return { notBefore, seenAt: record?.seenAt ?? last.takenAt };
  }

  async #detectedIn(name: SnapshotName): Promise<LossesByStream | undefined> {
    const reading = this.#detected.get(name.id) ?? this.#catalogue.readSnapshot(name).then(detectedLosses);
    this.#detected.set(name.id, reading);
    return await reading.catch((error: unknown) => {
      // Failures are not cached.
      this.#detected.delete(name.id);
      return unlessUnreadable(error);
    });
  }
}

const inDetectionOrder = (records: LossRecord[]): LossRecord[] =>
  records.sort((a, b) => a.detectedAt.localeCompare(b.detectedAt));
