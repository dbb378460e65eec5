import { ignoring } from "../../errors.ts";
import { dayMs } from "../../time/duration.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { isUnreadable } from "../snapshots/latest-entries.ts";
import { snapshotId, timeOf } from "../snapshots/snapshot.ts";
import { isInFuture } from "../snapshots/times.ts";
import { isWithheld } from "../store/store.ts";

/** A small JSON object about the repository or its streams, such as the result of a drill. It is written once. */
export interface ReportName {
  /** "20261218T170500.123Z-5f1c9a02-drill-restore": when it was written, a random part, and its kind. */
  readonly id: string;
  /** The object's name. */
  readonly name: string;
  readonly kind: string;
  readonly time: Date;
}

/** Part of the reports of verifications, retention runs, copies and restores. Releases up to 1.2.0 did not record it. */
export interface TimedReport {
  readonly durationMs?: number | undefined;
}

/** The report kind for restore drills. */
export const restoreDrill = "drill-restore";

/** The agent deletes older reports, except the newest one of each kind. */
export const reportsKeptMs = 400 * dayMs;

export type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

export const reportPrefix = "reports/";

/** `kind` consists of lowercase letters, digits and hyphens. Throws the store's errors. */
export async function writeReport(repository: Reports, kind: string, content: object): Promise<ReportName> {
  const now = await repository.store.now();
  const last = (await listReports(repository, kind, reportPrefix + snapshotId(new Date(now.getTime() - 1)))).at(-1);
  // Names give the order, so a report's name follows the last one even if the clock has gone back.
  const place = new Date(Math.max(now.getTime(), Number(timeOf(last?.id ?? "") ?? 0) + 1));
  const report = reportName(`${reportPrefix}${snapshotId(place)}-${kind}`, now);
  if (report === undefined) throw new RangeError(`unknown report type "${kind}"`);
  await repository.writeNote(report.name, content);
  return report;
}

/**
 * Lists reports, oldest first. Without `kind`, it lists all of them. `after`: only those with a later name.
 * A folder that this user may not read counts as
 * empty, because reports must not stop a backup. `verify` names it.
 */
export async function listReports(
  repository: Reports,
  kind?: string,
  after?: string,
  isKnown?: (name: string) => boolean,
): Promise<readonly ReportName[]> {
  // A directory then need not look at the files of other kinds.
  const isUnwanted = kind === undefined ? isKnown : (name: string) => !name.endsWith(kind) || Boolean(isKnown?.(name));
  const objects = await repository.store.list(reportPrefix, after || undefined, isUnwanted).catch((error: unknown) => {
    if (isWithheld(error) && error.code === "FILE_SYSTEM") return [];
    throw error;
  });
  return objects.flatMap(({ name, modified }) => {
    const report = reportName(name, modified);
    return report && (kind === undefined || report.kind === kind) ? [report] : [];
  });
}

/** The content of `writeReport`. Throws OBJECT_MISSING, REPOSITORY_DAMAGED, and the store's errors. */
export async function readReport(repository: Reports, { name }: Pick<ReportName, "name">): Promise<unknown> {
  return await repository.readNote(name);
}

/** Returns undefined for a report that is deleted or cannot be read, which must not stop backups. `verify` names it. */
export async function readIntactReport<Content>(
  repository: Reports,
  report: Pick<ReportName, "name">,
): Promise<Content | undefined> {
  try {
    return (await readReport(repository, report)) as Content;
  } catch (error) {
    if (isUnreadable(error)) return undefined;
    throw error;
  }
}

/** For a report that must not fail the work it is about, as with read-only access. Returns whether it was written. */
export async function ifWritable(writing: Promise<unknown>): Promise<boolean> {
  return (await writing.then(() => true, ignoring("STORE_DENIED", "FILE_SYSTEM"))) ?? false;
}

function reportName(name: string, written: Date): ReportName | undefined {
  const id = name.slice(reportPrefix.length);
  const time = timeOf(id);
  const [, kind] = /^[^-]+-[0-9a-f]{8}-([a-z][a-z0-9-]*)$/.exec(id) ?? [];
  return time && kind ? { id, name, kind, time: isInFuture(time, written) ? written : time } : undefined;
}
