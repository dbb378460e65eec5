import type { DrillReport } from "../drill/cluster/drill-report.ts";
import { ExitCode } from "../errors.ts";
import type { DrillHistory, PastDrill } from "../maintenance/overview/last-drills.ts";
import {
  type DrilledMessages,
  type DrilledStream,
  type RestoreDrillReport,
  storedVerdict,
} from "../maintenance/overview/restore-drill-report.ts";
import { type DrilledMessagesJson, type PastDrillJson, type Summary, summaryJson } from "./summary-json.ts";

/** What a drill restored, and what differed. */
export function restoreDrillJson(report: RestoreDrillReport): Summary<"drill restore"> {
  const { isSkipped, snapshot, serverVersion, streams, site, seconds } = report;
  const exitCode = storedVerdict(report) || isSkipped ? ExitCode.ok : ExitCode.drillFailed;
  const content = { snapshot, server_version: serverVersion, streams: streams.map(streamJson), site, seconds };
  return summaryJson("drill restore", exitCode, { ...content, ...(isSkipped && { skipped: true }) });
}

function streamJson(drilled: DrilledStream): Summary<"drill restore">["streams"][number] {
  const { account, stream, takenAt, restoreSeconds, messages, consumers, differences, notes } = drilled;
  const about = { account, stream, taken_at: takenAt, ...backupJson(drilled), restore_seconds: restoreSeconds };
  return { ...about, messages, consumers, differences, notes, ...partialJson(drilled) };
}

function backupJson({
  backedUpAt,
  backupAgeSeconds,
}: DrilledStream): Pick<PastDrillJson, "backed_up_at" | "backup_age_seconds"> {
  return backedUpAt === undefined ? {} : { backed_up_at: backedUpAt, backup_age_seconds: backupAgeSeconds };
}

function partialJson({ partial }: DrilledStream): Pick<PastDrillJson, "partial"> {
  if (!partial) return {};
  const { restored, read, estimatedSeconds } = partial;
  return {
    partial: {
      restored: messagesJson(restored),
      read: messagesJson(read),
      estimated_restore_seconds: estimatedSeconds,
    },
  };
}

function messagesJson({ firstSequence, lastSequence, messages, bytes }: DrilledMessages): DrilledMessagesJson {
  return { first_seq: firstSequence, last_seq: lastSequence, messages, bytes };
}

export function drillHistoryJson(histories: readonly DrillHistory[]): Summary<"drill list"> {
  const streams = histories.map(({ account, stream, proven, failed }) => {
    return { account, stream, proven: pastJson(proven), failed: pastJson(failed) };
  });
  return summaryJson("drill list", ExitCode.ok, { streams });
}

function pastJson(past: PastDrill | undefined): PastDrillJson | null {
  if (past === undefined) return null;
  const { time, serverVersion, stream } = past;
  return {
    at: time.toISOString(),
    server_version: serverVersion,
    taken_at: stream.takenAt,
    ...backupJson(stream),
    messages: stream.messages,
    restore_seconds: stream.restoreSeconds,
    ...partialJson(stream),
  };
}

/** What a drill lost and got back. */
export function drillReportJson({ passed, version, steps, streams, ...rest }: DrillReport): Summary<"drill cluster"> {
  const exitCode = passed ? ExitCode.ok : ExitCode.drillFailed;
  return summaryJson("drill cluster", exitCode, { server_version: version, ...rest, steps, streams });
}
