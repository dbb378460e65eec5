import type { StreamInfo } from "../../jetstream/api-types.ts";
import { limitOf, overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";
import { currentDate } from "../../system/context.ts";
import { newestTime } from "../../time/newest-time.ts";
import { readAuditEvents } from "../reports/audit-events.ts";
import type { AuditEvent } from "../snapshots/audit-event.ts";
import type { Catalogue, SnapshotName } from "../snapshots/catalogue.ts";
import { keyOf, latestEntries, unlessUnreadable } from "../snapshots/latest-entries.ts";
import { continuesIncident, type LossRecord } from "../snapshots/loss-record.ts";
import { isInShard } from "../snapshots/shard.ts";
import { observedAt, type StreamEntry, wasMissing } from "../snapshots/snapshot.ts";
import { lossesIgnoringRestores } from "./loss-status.ts";
import { detectedLosses } from "./record-losses.ts";

/** An open loss without a stored loss record. */
interface UnrecordedLoss {
  readonly entry: StreamEntry;
  readonly backupAt: string;
}

/** From the last backup without a loss to the first one with it, if one has seen it. */
interface LossWindow {
  readonly notBefore: string;
  readonly seenAt: string | undefined;
}

type LossesByStream = ReadonlyMap<string, readonly LossRecord[]>;

/** How far to search from the backup before a loss. The next snapshots may be from runs over other streams. */
const snapshotsPerLoss = 8;
/** Bounds the reads of one call. */
const maxSnapshots = 64;

/**
 * Reads the loss records of open losses, which say what happened and when it was detected. A loss is open until it is
 * undone or released, and is identified by `backupAt`: the time of the last backup before it.
 *
 * Release 1.2 and earlier store no loss records, and drop those of later releases. A missing one is rebuilt from the
 * snapshot that detected the loss, as long as retention keeps that snapshot.
 */
export class LossReader {
  readonly #catalogue: Catalogue;
  /** By snapshot id. Snapshots never change. */
  readonly #detected = new Map<string, Promise<LossesByStream | undefined>>();
  #events: Promise<ReadonlyMap<string, readonly AuditEvent[]>> | undefined;

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue;
  }

  /** Fills in the `losses` of each entry. A loss that no backup detected has no record. Throws the store's errors. */
  async complete(entries: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
    const records = await this.#readRecords(entries);
    return entries.map((entry) => {
      const losses = records.get(keyOf(entry));
      return losses || entry.losses ? { ...entry, losses } : entry;
    });
  }

  /**
   * Returns the time window of a loss: from the last backup without it to the first backup with it, if one has seen it.
   * `intactAt`: when the state before the loss was first backed up. Throws the store's errors.
   *
   * For example, a stream is backed up at 09:00, is unchanged at 10:00, and is empty at 11:00. `intactAt` is 09:00, and
   * the window is 10:00 to 11:00.
   */
  async timesAround(latestEntry: StreamEntry, intactAt: string, backupAt = intactAt): Promise<LossWindow> {
    if (backupAt >= latestEntry.takenAt) return { notBefore: backupAt, seenAt: latestEntry.vanishedAt ?? undefined };
    const windowStart = backupBeforeNextLoss(latestEntry, intactAt);
    const lossesByStream = await this.#readRecords([latestEntry]);
    // A deleted stream has a second record once it exists again. It may have come and gone several times in between.
    const loss = lossesByStream.get(keyOf(latestEntry))?.findLast((record) => record.backupAt === windowStart);
    const windowEnd = loss?.seenAt ?? latestEntry.takenAt;
    return { notBefore: windowStart, seenAt: windowEnd };
  }

  /**
   * Finds the end of a repeated accident, because a window of {@link timesAround} ends at the first sighting. A repeat that
   * takes no backed-up message is no loss of its own. `live`: the stream, if neither a later loss nor a restore has changed
   * it. Returns undefined without evidence of a repeat. Throws the store's errors.
   */
  async lastRepeat(latestEntry: StreamEntry, window: LossWindow, live?: StreamInfo): Promise<string | undefined> {
    const shownByStream = live && (await this.#repeatShownBy(live, latestEntry, window));
    this.#events ??= readAuditEvents(this.#catalogue).then((events) => Map.groupBy(events, keyOf));
    // Until a backup has stored the stream again, each event belongs to this loss.
    const end = window.notBefore < latestEntry.takenAt ? (shownByStream ?? window.seenAt) : undefined;
    const isInWindow = ({ at, receivedAt }: AuditEvent): boolean =>
      receivedAt >= window.notBefore && (end === undefined || receivedAt <= end || at <= end);
    const events = (await this.#events).get(keyOf(latestEntry))?.filter(isInWindow) ?? [];
    return events.length > 1 ? newestTime(events.map(({ at }) => at)) : shownByStream;
  }

  /** The stream was recreated after the backup that saw the loss, or has lost messages that came after that backup. */
  async #repeatShownBy(
    { created, config, state }: StreamInfo,
    latestEntry: StreamEntry,
    { seenAt }: LossWindow,
  ): Promise<string | undefined> {
    const detectedAt = latestEntry.losses?.findLast((record) => record.seenAt === seenAt)?.detectedAt;
    if (seenAt === undefined || detectedAt === undefined) return undefined;
    const sighting = (await latestEntries(this.#catalogue, new Date(detectedAt))).get(keyOf(latestEntry));
    if (!sighting || observedAt(sighting) !== seenAt) return undefined;
    // An update or a restart can change the creation time too, but that leaves older messages in place.
    const firstMs = state.messages > 0 ? Date.parse(state.first_ts) : Number.POSITIVE_INFINITY;
    const isRecreated = Date.parse(seenAt) < Date.parse(created) && Date.parse(created) <= firstMs;
    const seenThrough = isRecreated || wasMissing(sighting) ? 0 : sighting.lastSequence;
    // A size limit leaves the stream about full.
    const mayHaveEvicted =
      currentDate().getTime() - Date.parse(seenAt) >= limitOf(config.max_age) / 1e6 ||
      state.messages >= limitOf(config.max_msgs) ||
      state.bytes >= limitOf(config.max_bytes) / 2;
    const keepsMessages = !removesAcknowledged(config) && !mayHaveEvicted;
    const removedBy = new Date(Math.min(firstMs, currentDate().getTime())).toISOString();
    // Overwrites remove the oldest entries of a bucket too, so there only a removal soon after the loss counts.
    const isRemoval = !overwritesMessages(config) || state.messages === 0 || continuesIncident(seenAt, removedBy);
    if (keepsMessages && isRemoval && state.first_seq > seenThrough + 1) return removedBy;
    return isRecreated && !wasMissing(sighting) ? new Date(created).toISOString() : undefined;
  }

  async #readRecords(entries: readonly StreamEntry[]): Promise<LossesByStream> {
    const records = new Map<string, readonly LossRecord[]>();
    for (const entry of entries) {
      const stored = storedRecords(entry);
      if (stored.length > 0) records.set(keyOf(entry), stored);
    }
    for await (const { key, record } of this.#rebuildRecords(entries.flatMap(unrecordedLosses))) {
      records.set(key, inDetectionOrder([record, ...(records.get(key) ?? [])]));
    }
    return records;
  }

  /** Searches for the snapshot that detected each loss. Recent losses go first, in case the read limit is reached. */
  async *#rebuildRecords(losses: readonly UnrecordedLoss[]): AsyncGenerator<{ key: string; record: LossRecord }> {
    if (losses.length === 0) return;
    const snapshots = await this.#catalogue.snapshots();
    const searched = new Set<SnapshotName>();
    for (const loss of losses.toSorted((a, b) => b.backupAt.localeCompare(a.backupAt))) {
      const key = keyOf(loss.entry);
      for (const snapshot of snapshotsToSearch(snapshots, loss)) {
        searched.add(snapshot);
        if (searched.size > maxSnapshots) return;
        const detected = await this.#detectedIn(snapshot);
        const record = detected?.get(key)?.find(({ backupAt }) => backupAt === loss.backupAt);
        if (!record) continue;
        yield { key, record };
        // If a deleted stream exists again, a later snapshot has a second record of the same loss.
        const wasRecreated = record.kind === "vanished" && loss.entry.vanishedAt === null;
        if (!wasRecreated) break;
      }
    }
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

/** The `backupAt` of the first open loss from `since` on. Returns `since` if the entry lists none. */
const backupBeforeNextLoss = ({ beforeLosses: newestFirst = [] }: StreamEntry, since: string): string =>
  newestFirst.findLast((backupAt) => backupAt >= since) ?? since;

/** The entry's own loss records, without those of closed losses. */
function storedRecords(entry: StreamEntry): readonly LossRecord[] {
  const openLossTimes = lossesIgnoringRestores(entry);
  return entry.losses?.filter(({ backupAt }) => openLossTimes.includes(backupAt)) ?? [];
}

function unrecordedLosses(entry: StreamEntry): readonly UnrecordedLoss[] {
  const recordedTimes = new Set(entry.losses?.map(({ backupAt }) => backupAt));
  return lossesIgnoringRestores(entry)
    .filter((backupAt) => !recordedTimes.has(backupAt))
    .map((backupAt) => ({ entry, backupAt }));
}

const snapshotsToSearch = (
  snapshots: readonly SnapshotName[],
  { entry, backupAt }: UnrecordedLoss,
): readonly SnapshotName[] =>
  snapshots
    .filter(({ time, shard }) => Number(time) >= Date.parse(backupAt) && isInShard(entry, shard))
    .slice(0, snapshotsPerLoss);

const inDetectionOrder = (records: LossRecord[]): LossRecord[] =>
  records.sort((a, b) => a.detectedAt.localeCompare(b.detectedAt));
