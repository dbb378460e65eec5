import {
  actorText,
  type EntryKind,
  entryText,
  errorMeaning,
  type HistoryEntry,
  restoreKinds,
} from "../../../maintenance/history/history-entries.ts";
import { verificationText } from "../../../maintenance/history/history-records.ts";
import type { AgentReports, CopyReport } from "../../../maintenance/overview/facts.ts";
import { partialText } from "../../../maintenance/overview/partial-drills.ts";
import {
  type RestoreDrillReport,
  restoreDrill,
  storedVerdict,
} from "../../../maintenance/overview/restore-drill-report.ts";
import { operationKinds } from "../../../repository/history/history-record.ts";
import type { TimedReport } from "../../../repository/reports/reports.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";
import { isSafetySnapshot, type Snapshot } from "../../../repository/snapshots/snapshot.ts";
import { findingsText } from "../../../repository/verify/findings.ts";
import type { VerifiedRepository } from "../../../repository/verify/verification-reports.ts";
import { countText, formatBytes, groupDigits } from "../../../text/text.ts";
import { backupRow } from "../documents/backups-document.ts";

/** `action`: a change that a person or a program has made, rather than the agent. */
export const activityKinds = [
  "backup",
  "accident",
  "restore",
  "verification",
  "drill",
  "retention",
  "copy",
  "action",
] as const;
export type ActivityKind = (typeof activityKinds)[number];

/** What a stored record says about one run. */
export interface Outcome {
  /** `unfinished`: only the start is recorded, so the run is in progress or was interrupted. */
  readonly result: "ok" | "warning" | "failed" | "loss" | "unfinished" | "unknown";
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

const verificationOutcome = (report: VerifiedRepository & TimedReport): Outcome =>
  outcome(verificationText(report), [findingsText(report), report.lifecycle?.expiry?.text], report.durationMs);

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
  if (reportKind === restoreDrill) return { kind: "drill", describe: drillOutcome };
  if (reportKind === "retention") return { kind: "retention", describe: retentionOutcome };
  if (reportKind.startsWith("verification")) return { kind: "verification", describe: verificationOutcome };
  if (reportKind.startsWith("copy-")) return { kind: "copy", describe: copyOutcome };
  return undefined;
}

/** The filters that show an entry of the audit log. The first is its type. Empty if a report's row shows the same. */
export function activityKindsOf({ kind, by }: HistoryEntry): readonly ActivityKind[] {
  if (kind === "accident") return [kind];
  const ofActor = by && by.via !== "agent" ? (["action"] as const) : [];
  return restoreKinds.includes(kind) ? ["restore", ...ofActor] : ofActor;
}

/** The entries that a filter may show. */
export function entryKindsOf(filter: ActivityKind | undefined): readonly EntryKind[] {
  if (filter === undefined) return ["accident", ...operationKinds];
  const kinds: Partial<Record<ActivityKind, readonly EntryKind[]>> = {
    accident: ["accident"],
    restore: restoreKinds,
    action: operationKinds,
  };
  return kinds[filter] ?? [];
}

const entryResults = { started: "unfinished", ok: "ok", incomplete: "warning", failed: "failed" } as const;

export function entryOutcome(entry: HistoryEntry): Outcome {
  const { result, error, web, by, durationMs } = entry;
  const reason = web?.text ?? (error && errorMeaning(error));
  return {
    result: result ? entryResults[result] : "loss",
    text: entryText(entry),
    errors: result === "failed" && reason ? [reason] : [],
    durationMs,
    user: by && actorText(by),
  };
}
