import type { Catalogue } from "./catalogue.ts";
import { snapshotId, timeOf } from "./snapshot.ts";
import { isInFuture } from "./times.ts";

/** A small JSON object about the repository or its streams, such as the result of a drill. It is written once. */
export interface ReportName {
  /** "20261218T170500.123Z-5f1c9a02-drill-restore": when it was written, a random part, and its kind. */
  readonly id: string;
  /** The object's name. */
  readonly name: string;
  readonly kind: string;
  readonly time: Date;
}

/** The report kind for changes made on the web page. */
export const changeKind = "page-change";

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

const prefix = "reports/";

/** `kind` consists of lowercase letters, digits and hyphens. Throws the store's errors. */
export async function writeReport(repository: Reports, kind: string, content: object): Promise<ReportName> {
  const last = (await listReports(repository, kind)).at(-1);
  const now = await repository.store.now();
  // Names give the order, so a report's name follows the last one even if the clock has gone back.
  const place = new Date(Math.max(now.getTime(), Number(timeOf(last?.id ?? "") ?? 0) + 1));
  const report = reportName(`${prefix}${snapshotId(place)}-${kind}`, now);
  if (report === undefined) throw new RangeError(`"${kind}" is not a kind of report`);
  await repository.writeNote(report.name, content);
  return report;
}

/** Lists reports, oldest first. Without `kind`, it lists all of them. */
export async function listReports(repository: Reports, kind?: string): Promise<readonly ReportName[]> {
  const objects = await repository.store.list(prefix);
  return objects.flatMap(({ name, modified }) => {
    const report = reportName(name, modified);
    return report && (kind === undefined || report.kind === kind) ? [report] : [];
  });
}

/** The content of `writeReport`. Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
export function readReport(repository: Reports, { name }: Pick<ReportName, "name">): Promise<unknown> {
  return repository.readNote(name);
}

function reportName(name: string, written: Date): ReportName | undefined {
  const id = name.slice(prefix.length);
  const time = timeOf(id);
  const [, kind] = /^[^-]+-[0-9a-f]{8}-([a-z][a-z0-9-]*)$/.exec(id) ?? [];
  return time && kind ? { id, name, kind, time: isInFuture(time, written) ? written : time } : undefined;
}
