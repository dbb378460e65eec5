import { inEffect, type RestoreRecord } from "../../repository/restores/restore-records.ts";
import type { UnreleasedLoss } from "../../repository/retention/unreleased-losses.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { LossRecord } from "../../repository/snapshots/loss-record.ts";

/**
 * Returns the keys of the streams that lack only messages that a salvage could not read, so that an undo would fail.
 * A release discards all losses of a stream, so a stream with any recoverable loss does not qualify. Pure.
 */
export function findSalvagedStreams(
  openLosses: readonly UnreleasedLoss[],
  lossRecords: ReadonlyMap<string, readonly Pick<LossRecord, "detectedAt">[]>,
  restores: readonly RestoreRecord[] = [],
): ReadonlySet<string> {
  const restoresByStream = Map.groupBy(
    restores.filter(({ isElsewhere }) => !isElsewhere),
    keyOf,
  );
  const isSalvaged = (loss: UnreleasedLoss): boolean => {
    const records = lossRecords.get(keyOf(loss)) ?? [];
    // A loss detected after a salvage may include the salvaged messages.
    const salvagedBackups = inEffect(restoresByStream.get(keyOf(loss)) ?? [])
      .filter((restore) => records.every(({ detectedAt }) => detectedAt <= restore.at))
      .flatMap(({ compared = [] }) => compared)
      .flatMap((comparison) => (comparison.isSalvaged ? comparison.backups : []));
    return !loss.isGone && loss.backups.every((backup) => salvagedBackups.includes(backup));
  };
  return new Set(openLosses.filter(isSalvaged).map(keyOf));
}
