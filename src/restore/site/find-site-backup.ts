import { createHash } from "node:crypto";
import type { SiteAccess } from "../../jetstream/accounts/site-access.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isOtherSite, siteOf } from "../../jetstream/site-of.ts";
import { ifWritable, listReports, readIntactReport, writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import { ageOf, timeIn } from "../../repository/snapshots/times.ts";
import { latestTime } from "../../source/latest-time.ts";
import { isInterruption } from "../pending/restore-journal.ts";
import { withLosses } from "../undo/find-accidents.ts";
import type { RestoredSite } from "./restore-site.ts";
import { type SiteBackup, type SiteSelection, selectSite, timeBeforeLoss } from "./select-site.ts";

export interface SiteRequest extends Pick<SiteSelection, "snapshot" | "at" | "streams"> {
  readonly isMerge: boolean;
  /** The command as it was typed, as far as it tells one restore from another. */
  readonly words: readonly unknown[];
}

/** The backup that a command means. */
export interface FoundSiteBackup {
  readonly backup: SiteBackup;
  /** The moment, if the command names one. */
  readonly at: Date | undefined;
  /** When the interrupted run began that this one continues; RFC 3339. */
  readonly continues: string | undefined;
  /** Set if `latest` stops before backups that found the site empty. */
  readonly lostAt: Date | undefined;
  /** Call it before the site is changed. Returns false if the repository cannot be written. */
  begin(): Promise<boolean>;
  /** Call it with the result. An interrupted run stays open for the next one. */
  end(restored: RestoredSite): Promise<void>;
}

/** A report that a restore has begun or ended. `latest` and "10m ago" move on, and another host must know what they meant. */
interface RunReport {
  readonly command: string;
  readonly site: readonly string[];
  readonly at?: string | undefined;
  readonly latestAt?: string | undefined;
  readonly hasEnded: boolean;
}

const kind = "site-restore";
/** After this time the same command means a new restore. */
const validMs = 24 * 3_600_000;

/** Selects as `selectSite` does, or as an interrupted run of the same command did. Throws what that throws. */
export async function findSiteBackup(
  access: SiteAccess,
  repository: Repository,
  request: SiteRequest,
): Promise<FoundSiteBackup> {
  const { snapshot, streams, isMerge } = request;
  const api = new JetStreamApi(access.system);
  const own = { command: createHash("sha256").update(JSON.stringify(request.words)).digest("hex"), site: siteOf(api) };
  const earlier = await findInterrupted(repository, own);
  const dateOf = (time: string | undefined): Date | undefined => (time === undefined ? undefined : new Date(time));
  const at = dateOf(earlier?.at) ?? request.at ?? timeIn(snapshot);
  const isLatest = snapshot === "latest" && at === undefined;
  const lostAt = isLatest && !earlier ? await timeBeforeLoss(repository) : undefined;
  const latestAt = dateOf(earlier?.latestAt) ?? (isLatest ? await latestTime(repository, lostAt) : undefined);
  const backup = await selectSite(repository, {
    snapshot,
    at,
    latestAt,
    streams,
    withGone: isLatest && isMerge,
    withSafety: isMerge,
  });
  const states = isLatest && isMerge ? await withLosses(repository, { api }, backup.states) : backup.states;
  const write = (hasEnded: boolean): Promise<boolean> => {
    const report: RunReport = { ...own, at: at?.toISOString(), latestAt: latestAt?.toISOString(), hasEnded };
    return ifWritable(writeReport(repository, kind, report));
  };
  let isOpen = earlier !== undefined;
  return {
    backup: { ...backup, states },
    at,
    lostAt,
    continues: earlier?.since,
    begin: async () => (isOpen ||= await write(false)),
    end: async ({ isCarriedOut, comparison, results, failedAccounts }) => {
      const isInterrupted = [...results, ...failedAccounts].some(({ error }) => error && isInterruption(error));
      if (isOpen && isCarriedOut && comparison && !isInterrupted) await write(true);
    },
  };
}

async function findInterrupted(
  repository: Repository,
  { command, site }: Pick<RunReport, "command" | "site">,
): Promise<(RunReport & { readonly since: string }) | undefined> {
  const now = await repository.store.now();
  for (const name of (await listReports(repository, kind)).toReversed()) {
    if (ageOf(name.time, now) > validMs) break;
    const report = await readIntactReport<RunReport>(repository, name);
    if (report?.command !== command || isOtherSite(report.site, site)) continue;
    return report.hasEnded ? undefined : { ...report, since: name.time.toISOString() };
  }
  return undefined;
}
