import { listReports, type ReportName, readIntactReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { entriesOf } from "../../source/choose-state.ts";
import type { DrilledStream, RestoreDrillReport } from "./restore-drill-report.ts";
import { restoreDrill } from "./restore-drill-report.ts";
import { type TestedBackup, testedBackup } from "./tested-backups.ts";

/** A stream's part in one drill. */
export interface PastDrill {
  readonly time: Date;
  readonly serverVersion: string;
  readonly stream: DrilledStream;
  readonly backup: TestedBackup | undefined;
}

export interface DrillHistory {
  readonly account: string;
  readonly stream: string;
  /** Of the drills in which the stream came back as it was, that of the newest backup. */
  readonly proven: PastDrill | undefined;
  /** The last drill in which the stream differed, unless a backup that is not older has passed since. */
  readonly failed: PastDrill | undefined;
}

/** When each stream of the repository was last proven to restore. Throws what reading the repository throws. */
export async function lastDrills(repository: Repository): Promise<readonly DrillHistory[]> {
  const entries = [...(await entriesOf(repository, "latest")).values()].filter(wasPresent);
  const reports = await listReports(repository, restoreDrill);
  const found = await findDrills(reports, entries.map(keyOf), async (report) => {
    return await readIntactReport<RestoreDrillReport>(repository, report);
  });
  return entries.map((entry) => {
    const { proven, failed } = found.get(keyOf(entry)) ?? {};
    return { account: entry.account, stream: entry.stream, proven, failed };
  });
}

/** At least one of the two is set. */
export type FoundDrills = Pick<DrillHistory, "proven" | "failed">;

/**
 * Reads reports from the newest back, until each of the streams has passed a drill of what was then its latest backup.
 * Invariant: a drill of an older backup neither replaces nor ends the result for a newer one. Throws what `read` throws.
 */
export async function findDrills(
  reports: readonly ReportName[],
  keys: readonly string[],
  read: (report: ReportName) => Promise<RestoreDrillReport | undefined>,
): Promise<ReadonlyMap<string, FoundDrills>> {
  const open = new Set(keys);
  const found = new Map<string, FoundDrills>();
  for (const name of reports.toReversed()) {
    if (open.size === 0) break;
    const report = await read(name);
    if (report === undefined) continue;
    const { serverVersion = "", snapshot = "latest", streams = [] } = report;
    for (const stream of streams) {
      const key = keyOf(stream);
      if (!open.has(key)) continue;
      const drill = { time: name.time, serverVersion, stream, backup: testedBackup(stream, report, name.time) };
      const { proven, failed } = found.get(key) ?? {};
      const isSuperseded = proven !== undefined && backupTime(proven) >= backupTime(drill);
      const hasPassed = stream.differences.length === 0;
      if (hasPassed && snapshot === "latest") open.delete(key);
      if (isSuperseded) continue;
      found.set(key, hasPassed ? { proven: drill, failed } : { proven, failed: failed ?? drill });
    }
  }
  return found;
}

const backupTime = ({ backup, time }: PastDrill): string => backup?.at ?? time.toISOString();
