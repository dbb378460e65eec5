import type { AgentReports, CopyReport } from "../../../maintenance/overview/facts.ts";
import { partialText } from "../../../maintenance/overview/partial-drills.ts";
import {
  type RestoreDrillReport,
  restoreDrill,
  storedVerdict,
} from "../../../maintenance/overview/restore-drill-report.ts";
import type { TimedReport } from "../../../repository/reports/reports.ts";
import { type RestoreRecord, restoreKind } from "../../../repository/restores/restore-records.ts";
import { restoreText } from "../../../repository/restores/restore-text.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { isSafetySnapshot, type Snapshot } from "../../../repository/snapshots/snapshot.ts";
import { findingsText } from "../../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../../repository/verify/verification-reports.ts";
import { countText, formatBytes, groupDigits, shortNameList } from "../../../text/text.ts";
import type { NotedChange } from "../changes/change-log.ts";
import { backupRow } from "../documents/backups-document.ts";

/** `action`: something that a user started in the web UI. */
export const activityKinds = ["backup", "restore", "verification", "drill", "retention", "copy", "action"] as const;
export type ActivityKind = (typeof activityKinds)[number];

/** What a stored record says about one run. */
export interface Outcome {
  /** `unfinished`: only the start is recorded, so the run is in progress or was interrupted. */
  readonly result: "ok" | "warning" | "failed" | "unfinished" | "unknown";
  readonly text: string;
  readonly errors: readonly string[];
  readonly durationMs?: number | undefined;
  readonly user?: string | undefined;
}

const maxErrors = 3;

function outcome(text: string, problems: readonly (string | false | undefined)[], durationMs?: number): Outcome {
  const errors = problems.flatMap((problem) => problem || []);
  const omitted = errors.splice(maxErrors).length;
  if (omitted > 0) errors.push(`${countText(omitted, "more error")} not shown`);
  return { result: errors.length > 0 ? "failed" : "ok", text, errors, durationMs };
}

export const unreadableOutcome: Outcome = { result: "unknown", text: "The record cannot be read", errors: [] };

export function backupOutcome(snapshot: Snapshot): Outcome {
  const { addedBytes, notes } = backupRow(snapshot);
  // A snapshot also carries over the entries of streams that its run did not read.
  const streams = snapshot.streams.filter(({ takenAt }) => takenAt >= snapshot.started).length;
  const subject = isSafetySnapshot(snapshot) ? "Safety backup before a restore" : countText(streams, "stream");
  const hasFailure = snapshot.unexpected.some(({ code }) => code === "failed");
  const completed = notes.length > 0 ? "warning" : "ok";
  return {
    result: hasFailure ? "failed" : completed,
    text: `${subject}, ${formatBytes(addedBytes)} added`,
    errors: notes,
    durationMs: Math.max(0, Date.parse(snapshot.finished) - Date.parse(snapshot.started)),
  };
}

function restoreOutcome({
  streams,
  durationMs,
}: TimedReport & { readonly streams: readonly RestoreRecord[] }): Outcome {
  const [first] = streams;
  const text =
    first && streams.length === 1
      ? `${keyOf(first)}: ${restoreText(first)}`
      : `Restored ${countText(streams.length, "stream")}: ${shortNameList(streams.map(keyOf))}`;
  return outcome(text, [], durationMs);
}

function verificationOutcome(report: VerifiedRepository & TimedReport): Outcome {
  const { snapshots, packs, read, lifecycle, durationMs } = report;
  const text = `Checked ${countText(snapshots, "snapshot")}, and read ${groupDigits(read)} of ${countText(packs, "pack")}`;
  return outcome(text, [findingsText(report), lifecycle?.expiry?.text], durationMs);
}

function drillOutcome(report: RestoreDrillReport): Outcome {
  const { streams, site, seconds } = report;
  const differences = streams.map((stream) => stream.differences[0] && `${keyOf(stream)}: ${stream.differences[0]}`);
  const text = `Restore test of ${countText(streams.length, "stream")}${partialText(streams) ? " (partial)" : ""}`;
  return {
    ...outcome(text, [...(site?.differences ?? []), ...differences], seconds.total * 1_000),
    result: storedVerdict(report) ? "ok" : "failed",
  };
}

function retentionOutcome({
  forgotten,
  kept,
  freedBytes,
  lockFailure,
  durationMs,
}: AgentReports["retention"]): Outcome {
  const text = `Deleted ${countText(forgotten, "snapshot")}, kept ${groupDigits(kept)}, freed ${formatBytes(freedBytes)}`;
  return outcome(text, [lockFailure?.text], durationMs);
}

function copyOutcome({ place, copied, damaged, failure, durationMs }: CopyReport): Outcome {
  // The report of a failed run repeats the other fields of the previous run.
  if (failure) return outcome(`Copy to ${place}`, [failure.text], durationMs);
  const damage = damaged.length > 0 && `failed to copy ${countText(damaged.length, "damaged snapshot")}`;
  return outcome(`Copied ${countText(copied, "snapshot")} to ${place}`, [damage], durationMs);
}

interface ReportType {
  readonly kind: ActivityKind;
  /** Takes the content of a report of that kind. */
  readonly describe: (report: never) => Outcome;
}

/** Undefined for a report that does not record a run. */
export function findReportType(reportKind: string): ReportType | undefined {
  if (reportKind === restoreKind) return { kind: "restore", describe: restoreOutcome };
  if (reportKind === restoreDrill) return { kind: "drill", describe: drillOutcome };
  if (reportKind === "retention") return { kind: "retention", describe: retentionOutcome };
  if (reportKind.startsWith("verification")) return { kind: "verification", describe: verificationOutcome };
  if (reportKind.startsWith("copy-")) return { kind: "copy", describe: copyOutcome };
  return undefined;
}

/** Takes the first and the last record of one action. */
export function actionOutcome(start: NotedChange, latest: NotedChange): Outcome {
  const { what, user, state, text, time } = latest;
  if (state === "begun") return { result: "unfinished", text: what, errors: [], user };
  const durationMs = start === latest ? undefined : time.getTime() - start.time.getTime();
  return { ...outcome(what, [state === "failed" && text], durationMs), user };
}
