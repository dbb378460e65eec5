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
/** The notice of a killed restore must not keep backups quiet for long. */
export const noticeValidMs = 3 * 60_000;
const renewMs = 60_000;

/** Keeps a notice in the repository until the result is disposed. Throws the store's errors, but only at first. */
export async function announceRestore(
  repository: Reports,
  restore: RestoreUnderWay,
  context: Context = {},
): Promise<AsyncDisposable> {
  const withdraw = ({ name }: ReportName): Promise<void> => repository.store.delete(name).catch(() => {});
  let notice = Promise.resolve(await writeReport(repository, kind, restore));
  const renew = async (last: ReportName): Promise<ReportName> => {
    const next = await writeReport(repository, kind, restore).catch(() => last);
    if (next !== last) await withdraw(last);
    return next;
  };
  const stop = clockOf(context).every(renewMs, () => {
    notice = notice.then(renew);
  });
  return {
    [Symbol.asyncDispose]: async () => {
      stop();
      await withdraw(await notice);
    },
  };
}

/**
 * Deletes the notices of killed restores, so that backups need not wait for them to expire. The caller holds the lock of
 * `streams` and has no notice yet, so one that names any of them is not of a running restore. Throws the store's errors.
 */
export async function withdrawKilled(repository: Reports, { account, streams, site }: RestoreUnderWay): Promise<void> {
  const validSince = new Date((await repository.store.now()).getTime() - noticeValidMs);
  const held = new Set(streams);
  for (const notice of await listReports(repository, kind, reportPrefix + snapshotId(validSince))) {
    const other = await readIntactReport<RestoreUnderWay>(repository, notice);
    const isHere = other?.account === account && !isOtherSite(other.site, site);
    if (isHere && other.streams.some((stream) => held.has(stream))) await repository.store.delete(notice.name);
  }
}

/**
 * The restores that run now. `reports`: a listing of all reports. Returns undefined if a notice has gone since, because
 * the listing then lacks what took its place. Throws the store's errors.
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
