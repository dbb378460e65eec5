import { suggested } from "../../hints/shell-command.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/losses/unreleased-losses.ts";
import type { Repository } from "../../repository/repository.ts";
import { readRestores } from "../../repository/restores/restore-records.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { type DataInBackup, emptyReport, type LossReport, uncheckedReport } from "../plan/loss-report.ts";

/**
 * The open losses of streams that a run has left out or found back, and so has not compared with their backups.
 * `keys`: "ACCOUNT/STREAM". It throws nothing, because the restore is done.
 */
export async function openLossReports(
  repository: Repository,
  keys: readonly string[],
  wanted: Pick<DataInBackup, "isWanted"> = {},
): Promise<ReadonlyMap<string, LossReport>> {
  if (keys.length === 0) return new Map();
  try {
    const latest = await latestEntries(repository);
    const entries = keys.flatMap((key) => latest.get(key) ?? []);
    const losses = unreleasedLosses(entries, await readRestores(repository, { after: entries }));
    return new Map(losses.map((loss) => [keyOf(loss), reportOf(loss, wanted)]));
  } catch {
    const status = suggested`relight status`;
    return new Map(keys.map((key) => [key, uncheckedReport(key.slice(key.lastIndexOf("/") + 1), status)]));
  }
}

/** One merge brings back all losses of a stream. */
function reportOf(loss: UnreleasedLoss, wanted: Pick<DataInBackup, "isWanted">): LossReport {
  const command = suggested`relight restore latest ${keyOf(loss)} --if-exists merge`;
  const {
    stream,
    backups: [backup],
  } = loss;
  return {
    ...emptyReport,
    onlyInBackup: [
      { stream, reason: "missing", count: null, unit: "message", backup, isOpen: true, command, ...wanted },
    ],
  };
}
