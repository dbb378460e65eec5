// The wording that the table and the HTML file share. Everything here is pure.
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { countText, groupDigits, shortNameList } from "../../text/text.ts";
import { dayMs, hourMs } from "../../time/duration.ts";
import { actorText } from "../history/history-entries.ts";
import type {
  Checks,
  CopyLag,
  JudgedInterval,
  PeriodReport,
  RecoveredAccident,
  StreamReport,
} from "./period-report.ts";

/** "2027-01-09 14:02", in UTC. */
export const minuteText = (ms: number): string => new Date(ms).toISOString().slice(0, 16).replace("T", " ");

/** `day`: see `dayOf`. */
export const dateOfDay = (day: number): string => minuteText(day * dayMs).slice(0, 10);

/** "2 d 23 h". An auditor compares it with a target, so one unit is too rough. */
export function lengthText(ms: number): string {
  const units = [
    ["d", dayMs],
    ["h", hourMs],
    ["min", 60_000],
    ["s", 1_000],
  ] as const;
  const first = units.findIndex(([, size]) => ms >= size);
  if (first < 0) return ms === 0 ? "0 s" : "under 1 s";
  const parts = units.slice(first, first + 2).map(([unit, size], index) => {
    const rest = index === 0 ? ms : ms % (units[first]?.[1] ?? 1);
    return rest < size ? [] : `${Math.floor(rest / size)} ${unit}`;
  });
  return parts.flat().join(" ");
}

export function headline({ verdict, streams }: PeriodReport): string {
  if (verdict === "met") return `All targets were met for ${countText(streams.length, "stream")}.`;
  if (streams.length === 0) return "Unknown: no backups are recorded for this period.";
  const count = (wanted: string): number => streams.filter((stream) => stream.verdict === wanted).length;
  const counts = ["missed", "unknown", "met"].flatMap((wanted) =>
    count(wanted) > 0 ? `${groupDigits(count(wanted))} ${wanted}` : [],
  );
  const summary = verdict === "missed" ? "Targets were missed." : "Part of the period has no evidence.";
  return `${summary} Streams: ${counts.join(", ")}.`;
}

export const copyNotice = ({ copiedAt, until }: PeriodReport): string | undefined =>
  copiedAt !== undefined && copiedAt < until
    ? `This repository is a copy, and knows nothing after its last update at ${minuteText(copiedAt)} UTC.`
    : undefined;

/** "27 of 30". */
export const daysMetText = ({ days: { met, missed, unknown } }: StreamReport): string =>
  `${met.length} of ${met.length + missed.length + unknown.length}`;

export interface SharedGap extends JudgedInterval {
  readonly streams: readonly string[];
}

/** An outage is one row, however many streams it has hit. Oldest first. */
export function sharedGaps(streams: readonly StreamReport[]): readonly SharedGap[] {
  const gaps = streams.flatMap((stream) =>
    stream.timeline.filter(({ verdict }) => verdict !== "met").map((gap) => ({ ...gap, key: keyOf(stream) })),
  );
  const groups = Map.groupBy(gaps, ({ from, until, verdict }) => `${minuteText(from)} ${minuteText(until)} ${verdict}`);
  return [...groups.values()]
    .map((group) => ({ ...(group[0] as JudgedInterval), streams: [...new Set(group.map(({ key }) => key))] }))
    .sort((a, b) => a.from - b.from);
}

export const affectedText = ({ streams }: SharedGap, all: number): string =>
  streams.length === all && all > 1 ? `all ${groupDigits(all)}` : shortNameList(streams, 2);

/** "Recovered after 12 min by alice@ops1 (undo)". */
export function outcomeText({ outcome, recoveryMs = 0, closedBy, verdict }: RecoveredAccident): string {
  const who = closedBy?.by ? ` by ${actorText(closedBy.by)}` : "";
  const text = {
    recovered: `Recovered after ${lengthText(recoveryMs)}${who} (${closedBy?.kind})`,
    accepted: `Accepted after ${lengthText(recoveryMs)}${who}`,
    ended: "No longer open, and no recovery is recorded",
    open: "Not recovered",
  }[outcome];
  return verdict ? `${text}. RTO ${verdict}` : text;
}

/** "28 passed, 1 failed". */
export function checkCounts({ checks }: Checks): string {
  const failed = checks.filter(({ hasPassed }) => !hasPassed).length;
  if (checks.length === 0) return "none recorded";
  return `${groupDigits(checks.length - failed)} passed${failed > 0 ? `, ${groupDigits(failed)} failed` : ""}`;
}

/** "28 passed (target: one every 2 d, met)". */
export function checksText(checks: Checks): string {
  const { withinMs, verdict } = checks;
  return `${checkCounts(checks)} (${withinMs ? `target: one every ${lengthText(withinMs)}, ${verdict}` : "no target"})`;
}

/** The cells after the name of a copy: updates, last update, longest lag, target and result. */
export const copyCells = ({ updates, lastUpdateAt, maxLag, withinMs, verdict }: CopyLag): readonly string[] => [
  groupDigits(updates),
  lastUpdateAt === undefined ? "none recorded" : minuteText(lastUpdateAt),
  maxLag ? lengthText(maxLag.ms) : "unknown",
  withinMs ? lengthText(withinMs) : "none",
  verdict ?? "",
];
