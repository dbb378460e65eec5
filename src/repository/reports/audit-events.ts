import { inParallel } from "../../system/in-parallel.ts";
import type { AuditEvent } from "../snapshots/audit-event.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { smallRequestConcurrency } from "../store/store.ts";
import { listReports, type ReportName, readIntactReport, writeReport } from "./reports.ts";

type Reports = Pick<Catalogue, "store" | "readNote" | "writeNote">;

interface AuditReport {
  readonly events: readonly AuditEvent[];
}

const auditKind = "audit-events";

/** Stores the events in one report. The next backup of each stream checks them. Throws the store's errors. */
export async function recordAuditEvents(repository: Reports, events: readonly AuditEvent[]): Promise<void> {
  await writeReport(repository, auditKind, { events } satisfies AuditReport);
}

/** Reports never change, so a process reads each one once. */
const cache = new WeakMap<Reports, ReadonlyMap<string, readonly AuditEvent[]>>();

/**
 * The recorded events, oldest first. Damaged reports are skipped, and `verify` lists them. `listed`: an existing listing
 * of the reports. Throws the store's errors.
 */
export async function readAuditEvents(
  repository: Reports,
  listed?: readonly ReportName[],
): Promise<readonly AuditEvent[]> {
  const reports = (listed ?? (await listReports(repository))).filter(({ kind }) => kind === auditKind);
  const cached = cache.get(repository);
  const eventsByReport = new Map<string, readonly AuditEvent[]>();
  await inParallel(reports, smallRequestConcurrency, async (report) => {
    const events = cached?.get(report.name) ?? (await readIntactReport<AuditReport>(repository, report))?.events;
    if (events) eventsByReport.set(report.name, events);
  });
  cache.set(repository, eventsByReport);
  return reports.flatMap(({ name }) => eventsByReport.get(name) ?? []);
}
