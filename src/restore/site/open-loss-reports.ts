import { suggested } from "../../hints/shell-command.ts";
import type { Repository } from "../../repository/repository.ts";
import { openLosses } from "../../repository/restores/open-losses.ts";
import { readRestores, restoresSince } from "../../repository/restores/restore-records.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { emptyReport, type LossReport, uncheckedReport } from "../plan/loss-report.ts";

/**
 * The open losses of streams that a run has left out or found back, and so has not compared with their backups.
 * `keys`: "ACCOUNT/STREAM". It throws nothing, because the restore is done.
 */
export async function openLossReports(
  repository: Repository,
  keys: readonly string[],
): Promise<ReadonlyMap<string, LossReport>> {
  if (keys.length === 0) return new Map();
  try {
    const latest = await latestEntries(repository);
    const entries = keys.flatMap((key) => latest.get(key) ?? []);
    const since = restoresSince(await readRestores(repository, { after: entries }));
    return new Map(entries.map((entry) => [keyOf(entry), reportOf(entry, openLosses(entry, since(entry)))]));
  } catch {
    const status = suggested`relight status`;
    return new Map(keys.map((key) => [key, uncheckedReport(key.slice(key.lastIndexOf("/") + 1), status)]));
  }
}

/** One merge brings back all losses of a stream. */
function reportOf(entry: StreamEntry, [backup]: readonly string[]): LossReport {
  if (backup === undefined) return emptyReport;
  const command = suggested`relight restore latest ${keyOf(entry)} --if-exists merge`;
  const { stream } = entry;
  return {
    ...emptyReport,
    onlyInBackup: [{ stream, reason: "missing", count: null, unit: "message", backup, isOpen: true, command }],
  };
}
