import { type Context, clockOf } from "../../system/context.ts";
import { type ReportName, readReport, writeReport } from "../reports/reports.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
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
