import type { Accident } from "../../repository/daily/daily-record.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { accidentEntry, type ChangedStream, type HistoryEntry } from "../history/history-entries.ts";
import type { RecoveredAccident, Verdict } from "./period-report.ts";

export interface StreamOperation {
  readonly entry: HistoryEntry;
  readonly change: ChangedStream;
}

/** The restores and releases of each stream, by "ACCOUNT/STREAM". Pure. */
export function operationsByStream(entries: readonly HistoryEntry[]): ReadonlyMap<string, readonly StreamOperation[]> {
  const operations = entries.flatMap((entry) =>
    entry.streams.flatMap((change) => (change.closes || entry.kind === "release" ? { entry, change } : [])),
  );
  return Map.groupBy(operations, ({ change }) => keyOf(change));
}

export interface RecoveryFacts {
  /** Of the accident's stream, oldest first. */
  readonly operations: readonly StreamOperation[];
  /** The end of the first run after `openAt` that would have listed the accident. Undefined if there is none. */
  readonly goneAt: number | undefined;
  /** The end of what is known. */
  readonly until: number;
  readonly rtoMs: number | null;
}

/** A store may round its time down to seconds. */
const clockMarginMs = 1_000;

/** How an accident ended, and whether that took longer than the RTO. Pure. */
export function recoveryOf(accident: Accident, { operations, goneAt, until, rtoMs }: RecoveryFacts): RecoveredAccident {
  const entry = accidentEntry(accident);
  const timeOf = ({ change }: StreamOperation): number => Date.parse(change.at);
  // An attempt after which a backup still showed the accident has not ended it.
  const later = operations.filter((operation) => timeOf(operation) >= Date.parse(accident.openAt) - clockMarginMs);
  const namesIt = ({ entry: { kind }, change }: StreamOperation): boolean =>
    kind === "release" || Boolean(change.closes?.includes(accident.consumer ?? accident.backupAt));
  // A replacement ends a warning without naming it.
  const closing = later.find(namesIt) ?? later.findLast((operation) => timeOf(operation) <= (goneAt ?? 0));
  const endedAt = closing ? timeOf(closing) : goneAt;
  const elapsedMs = Math.max(0, Math.min(endedAt ?? until, until) - Date.parse(entry.at));
  // Without an audit event, it may have happened right after the last backup.
  const undetectedMs = entry.at === accident.audit?.at ? 0 : Date.parse(entry.at) - Date.parse(accident.backupAt);
  const rtoVerdict = (inTime: Verdict): Verdict | undefined => {
    if (rtoMs === null || accident.isWarning) return undefined;
    if (elapsedMs > rtoMs) return "missed";
    return elapsedMs + undetectedMs > rtoMs ? "unknown" : inTime;
  };
  if (endedAt === undefined || endedAt > until) return { entry, outcome: "open", verdict: rtoVerdict("unknown") };
  if (!closing) return { entry, outcome: "ended", verdict: rtoVerdict("unknown") && "unknown" };
  const closed = { entry, closedBy: closing.entry, recoveryMs: elapsedMs, undetectedMs };
  if (closing.entry.kind === "release") return { ...closed, outcome: "accepted" };
  return { ...closed, outcome: "recovered", verdict: rtoVerdict("met") };
}
