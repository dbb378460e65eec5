import { listReports, type ReportName, readIntactReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { wasPresent } from "../../repository/snapshots/snapshot.ts";
import { entriesOf } from "../../source/choose-state.ts";
import type { DrilledStream, RestoreDrillReport } from "./restore-drill-report.ts";
import { restoreDrill } from "./restore-drill-report.ts";

/** A stream's part in one drill. */
export interface PastDrill {
  readonly time: Date;
  readonly serverVersion: string;
  readonly stream: DrilledStream;
}

export interface DrillHistory {
  readonly account: string;
  readonly stream: string;
  /** The last drill in which the stream came back as it was. */
  readonly proven: PastDrill | undefined;
  /** The last drill, if the stream differed in it. */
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
    const { latest, proven } = found.get(keyOf(entry)) ?? {};
    return { account: entry.account, stream: entry.stream, proven, failed: latest === proven ? undefined : latest };
  });
}

export interface FoundDrills {
  readonly latest: PastDrill;
  /** The last one in which the stream came back as it was. */
  readonly proven: PastDrill | undefined;
}

/** Reads reports from the newest back, until each of the streams was found proven. Throws what `read` throws. */
export async function findDrills(
  reports: readonly ReportName[],
  keys: readonly string[],
  read: (report: ReportName) => Promise<RestoreDrillReport | undefined>,
): Promise<ReadonlyMap<string, FoundDrills>> {
  const open = new Set(keys);
  const found = new Map<string, FoundDrills>();
  for (const report of reports.toReversed()) {
    if (open.size === 0) break;
    const { serverVersion = "", streams = [] } = (await read(report)) ?? {};
    for (const stream of streams) {
      const key = keyOf(stream);
      if (!open.has(key)) continue;
      const drill: PastDrill = { time: report.time, serverVersion, stream };
      const proven = stream.differences.length > 0 ? undefined : drill;
      found.set(key, { latest: found.get(key)?.latest ?? drill, proven });
      if (proven) open.delete(key);
    }
  }
  return found;
}
