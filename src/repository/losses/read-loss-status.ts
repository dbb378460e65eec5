import { limitOf } from "../../jetstream/limit-of.ts";
import type { Repository } from "../repository.ts";
import { readRestores } from "../restores/restore-records.ts";
import { unlessDamaged } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import type { StreamRecord } from "../snapshots/stream-record.ts";
import { type LossStatusFinder, lossStatusFinder, type RestartPin } from "./loss-status.ts";

/** Reads the restores that can change the status of these last backups. Throws the store's errors. */
export async function readLossStatus(repository: Repository, after: readonly StreamEntry[]): Promise<LossStatusFinder> {
  return lossStatusFinder(await readRestores(repository, { after }));
}

/**
 * The backup before the latest restart of a memory stream, and for a bucket in a crash loop also the one before the first.
 * It leaves out one whose messages `max_age` would have removed by now. Throws the repository's read errors.
 */
export async function readRestartPins(
  repository: Repository,
  record: StreamRecord,
  now: string,
): Promise<readonly RestartPin[]> {
  const pins: RestartPin[] = [];
  for (const pin of record.before.filter(({ isRestart }) => isRestart)) {
    const pinned = await repository.readRecord(pin.record).catch(unlessDamaged);
    if (!pinned || pinned.live.count === 0) continue;
    const ageNs = (Date.parse(now) - Date.parse(pinned.state.last_ts)) * 1e6;
    if (ageNs <= limitOf(record.config.max_age)) pins.push(pin);
  }
  return pins;
}
