import { inEffect, type RestoreRecord } from "../restores/restore-records.ts";
import type { LossRecord } from "../snapshots/loss-record.ts";

interface OpenLoss {
  readonly isGone: boolean;
  /** The time of the last backup before each loss. */
  readonly backups: readonly string[];
}

/**
 * Whether a stream lacks only messages that a salvage could not read, so that an undo would fail. A release discards all
 * losses of a stream, so a stream with any recoverable loss does not qualify. `restores`: those of the stream. Pure.
 */
export function isSalvagedLoss(
  loss: OpenLoss,
  records: readonly Pick<LossRecord, "detectedAt">[],
  restores: readonly RestoreRecord[],
): boolean {
  // A loss detected after a salvage may include the salvaged messages.
  const salvagedBackups = inEffect(restores.filter(({ isElsewhere }) => !isElsewhere))
    .filter((restore) => records.every(({ detectedAt }) => detectedAt <= restore.at))
    .flatMap(({ compared = [] }) => compared)
    .flatMap((comparison) => (comparison.isSalvaged ? comparison.backups : []));
  return !loss.isGone && loss.backups.every((backup) => salvagedBackups.includes(backup));
}
