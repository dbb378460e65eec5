import { ExitCode } from "../errors.ts";
import type { DrillHistory, PastDrill } from "../maintenance/overview/last-drills.ts";
import type { DrilledStream, RestoreDrillReport } from "../maintenance/overview/restore-drill-report.ts";
import { summaryJson } from "./summary-json.ts";

/** What a drill restored, and what differed. */
export function restoreDrillJson({ passed, snapshot, serverVersion, streams, seconds }: RestoreDrillReport): object {
  const exitCode = passed ? ExitCode.ok : ExitCode.drillFailed;
  const content = { snapshot, server_version: serverVersion, streams: streams.map(streamJson), seconds };
  return summaryJson("drill restore", exitCode, content);
}

function streamJson({ account, stream, takenAt, restoreSeconds, ...compared }: DrilledStream): object {
  const { messages, consumers, differences, notes } = compared;
  const about = { account, stream, taken_at: takenAt, restore_seconds: restoreSeconds };
  return { ...about, messages, consumers, differences, notes };
}

export function drillHistoryJson(histories: readonly DrillHistory[]): object {
  const streams = histories.map(({ account, stream, proven, failed }) => {
    return { account, stream, proven: pastJson(proven), failed: pastJson(failed) };
  });
  return summaryJson("drill list", ExitCode.ok, { streams });
}

function pastJson(past: PastDrill | undefined): object | null {
  if (past === undefined) return null;
  const { time, serverVersion, stream } = past;
  return {
    ...{ at: time.toISOString(), server_version: serverVersion, taken_at: stream.takenAt },
    ...{ messages: stream.messages, restore_seconds: stream.restoreSeconds },
  };
}
