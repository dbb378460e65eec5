import { timeText } from "../../text/text.ts";
import { dayMs, spanText } from "../../time/duration.ts";
import type { DrilledStream, RestoreDrillReport } from "./restore-drill-report.ts";

/** The backup that a drill has restored. */
export interface TestedBackup {
  /** RFC 3339. */
  readonly at: string;
  /** When the drill began. */
  readonly ageMs: number;
}

/**
 * Releases up to 1.4.0 recorded only when the stream had last changed. That dates the backup of a named snapshot well
 * enough, but would make each drill of an idle stream look old. So their drills of "latest" have no tested backup. Pure.
 */
export function testedBackup(
  { backedUpAt, backupAgeSeconds = 0, takenAt }: DrilledStream,
  { snapshot = "latest" }: Partial<RestoreDrillReport>,
  drilledAt: Date,
): TestedBackup | undefined {
  if (backedUpAt !== undefined) return { at: backedUpAt, ageMs: backupAgeSeconds * 1_000 };
  return snapshot === "latest" ? undefined : { at: takenAt, ageMs: drilledAt.getTime() - Date.parse(takenAt) };
}

/** Whether it is too old to stand for the backups at the time of the drill. `rpoMs`: of its stream. Pure. */
export const isOldBackup = ({ ageMs }: TestedBackup, rpoMs = 0): boolean => ageMs > Math.max(dayMs, rpoMs);

/** The oldest backup that a drill has restored. Undefined if its report does not tell. Pure. */
export function oldestTestedBackup(report: RestoreDrillReport, drilledAt: Date): TestedBackup | undefined {
  const backups = report.streams.flatMap((stream) => testedBackup(stream, report, drilledAt) ?? []);
  return backups.sort((a, b) => b.ageMs - a.ageMs)[0];
}

/** "2027-01-04 18:54:16 UTC (3 days old)". Pure. */
export const testedBackupText = ({ at, ageMs }: TestedBackup): string =>
  `${timeText(at)} (${spanText(ageMs, { inWords: true })} old)`;
