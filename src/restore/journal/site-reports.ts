import { isOtherSite } from "../../jetstream/site-of.ts";
import { listReports, readIntactReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { ageOf } from "../../repository/snapshots/times.ts";
import { hashOf, type StoredRun, validMs } from "./run-place.ts";

/** The release bd56c26f wrote one report when the restore of a site began, and one when it ended. */
interface SiteReport {
  readonly command: string;
  readonly site: readonly string[];
  readonly at?: string | undefined;
  readonly latestAt?: string | undefined;
  readonly hasEnded: boolean;
}

const kind = "site-restore";

/** Finds the restore of a site that such a report has left open. Throws the store's errors. */
export async function findReportedRun(
  repository: Repository,
  key: string,
  site: readonly string[],
): Promise<readonly StoredRun[]> {
  for (const name of (await listReports(repository, kind)).toReversed()) {
    if (ageOf(name.time, await repository.store.now()) > validMs) break;
    const report = await readIntactReport<SiteReport>(repository, name);
    if (report?.command !== hashOf(key) || isOtherSite(report.site, site)) continue;
    if (report.hasEnded) break;
    const { at, latestAt } = report;
    const head = { since: name.time.toISOString(), times: { at, latestAt }, site: report.site };
    const remove = async (): Promise<void> => void (await writeReport(repository, kind, { ...report, hasEnded: true }));
    return [{ head, lines: [], remove }];
  }
  return [];
}
