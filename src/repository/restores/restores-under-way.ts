// A restore may delete a stream before it creates it again, which a concurrent backup would report as a loss. So a running
// restore keeps a "notice" in the repository: a heartbeat that it renews every minute, and that expires after a crash.
import { isOtherSite } from "../../jetstream/site-of.ts";
import { type Context, clockOf } from "../../system/context.ts";
import {
  listReports,
  type ReportName,
  readIntactReport,
  readReport,
  reportPrefix,
  writeReport,
} from "../reports/reports.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { snapshotId } from "../snapshots/snapshot.ts";
import { ageOf } from "../snapshots/times.ts";

/** Streams that a running restore may delete and create. A backup does not take that for a loss. */
export interface RestoreUnderWay {
  readonly account: string;
  readonly streams: readonly string[];
  /** See `siteOf`. */
  readonly site: readonly string[];
}

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const kind = "restore-under-way";
/** The notice of a killed restore must not suppress loss detection for long. */
export const noticeValidMs = 3 * 60_000;
const renewMs = 60_000;

/** Keeps a notice in the repository until the result is disposed. Throws if the first write fails; renewals are best effort. */
export async function announceRestore(
  repository: Reports,
  restore: RestoreUnderWay,
  context: Context = {},
): Promise<AsyncDisposable> {
  const withdraw = ({ name }: ReportName): Promise<void> => repository.store.delete(name).catch(() => {});
  let notice = Promise.resolve(await writeReport(repository, kind, restore));
  const renew = async (previous: ReportName): Promise<ReportName> => {
    const next = await writeReport(repository, kind, restore).catch(() => previous);
    if (next !== previous) await withdraw(previous);
    return next;
  };
  const stopRenewing = clockOf(context).every(renewMs, () => {
    // Chained, so that renewals and the final withdrawal never overlap.
    notice = notice.then(renew);
  });
  return {
    [Symbol.asyncDispose]: async () => {
      stopRenewing();
      await withdraw(await notice);
    },
  };
}

/**
 * Deletes the notices of killed restores, so that backups need not wait for them to expire. The caller holds the lock of
 * `streams` and has no notice yet, so any notice that names one of them is stale. Throws the store's errors.
 */
export async function withdrawKilled(repository: Reports, { account, streams, site }: RestoreUnderWay): Promise<void> {
  const validSince = new Date((await repository.store.now()).getTime() - noticeValidMs);
  const lockedStreams = new Set(streams);
  for (const notice of await listReports(repository, kind, reportPrefix + snapshotId(validSince))) {
    const other = await readIntactReport<RestoreUnderWay>(repository, notice);
    const isSameTarget = other?.account === account && !isOtherSite(other.site, site);
    if (isSameTarget && other.streams.some((stream) => lockedStreams.has(stream)))
      await repository.store.delete(notice.name);
  }
}

/**
 * The restores that run now. `reports`: a listing of all reports. Returns undefined if a listed notice is gone: the
 * listing is then stale, and lacks the renewed notice or the restore's record. Throws the store's errors.
 */
export async function readUnderWay(
  repository: Reports,
  reports: readonly ReportName[],
  now: Date,
): Promise<readonly RestoreUnderWay[] | undefined> {
  const notices = reports.filter((report) => report.kind === kind && ageOf(report.time, now) < noticeValidMs);
  try {
    return await Promise.all(notices.map((report) => readReport(repository, report) as Promise<RestoreUnderWay>));
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}
