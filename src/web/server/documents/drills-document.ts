import type { PastDrillReport } from "../../../drill/restore/sign-report.ts";
import { keyOf } from "../../../repository/latest-entries.ts";
import type { DrillDocument, DrillRow } from "../api.ts";

/** Pure. */
export function drillRow({ id, at, report: { passed, streams, seconds } }: PastDrillReport): DrillRow {
  const messages = streams.reduce((sum, one) => sum + one.messages, 0);
  return { ...{ id, at, passed, messages }, streams: streams.length, totalMs: seconds.total * 1_000 };
}

const phases = {
  start: "Start a nats-server",
  restore: "Restore",
  restart: "Kill the server, and start it again",
  compare: "Compare every message and consumer",
} as const;

/** Pure. */
export function drillDocument(drill: PastDrillReport): Omit<DrillDocument, "signature"> {
  const { serverVersion, streams, seconds } = drill.report;
  return {
    ...{ ...drillRow(drill), serverVersion },
    phases: Object.entries(phases).map(([phase, name]) => ({
      ...{ name, ms: seconds[phase as keyof typeof phases] * 1_000 },
    })),
    results: streams.map(({ differences, notes, messages, ...stream }) => ({
      ...{ stream: keyOf(stream), messages, passed: differences.length === 0 },
      text: [...differences, ...notes].join("; ") || "the same",
    })),
  };
}
