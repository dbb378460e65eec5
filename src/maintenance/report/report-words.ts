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
  Verdict,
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

/** "Missed: RPO of 2 streams, verifications. Unknown: copy offsite." */
export function headline(report: PeriodReport): string {
  const { verdict, streams } = report;
  if (verdict === "met") return `All targets were met for ${countText(streams.length, "stream")}.`;
  const [missed, unknown] = [targetsWith("missed", report), targetsWith("unknown", report)];
  if (streams.length === 0) unknown.unshift("no backup is recorded");
  if (isCopyBehind(report)) unknown.push("the time after the last copy");
  if (report.unreadable.length > 0) unknown.push(countText(report.unreadable.length, "unreadable record"));
  const sentence = (title: string, parts: readonly string[]) =>
    parts.length > 0 ? `${title}: ${parts.join(", ")}.` : [];
  return [sentence("Missed", missed), sentence("Unknown", unknown)].flat().join(" ");
}

function targetsWith(wanted: Verdict, { streams, verifications, copies }: PeriodReport): string[] {
  const ofStreams = (target: string, verdictsOf: (stream: StreamReport) => readonly (Verdict | undefined)[]) => {
    const count = streams.filter((stream) => verdictsOf(stream).includes(wanted)).length;
    return count > 0 ? `${target} of ${countText(count, "stream")}` : [];
  };
  return [
    ofStreams("RPO", ({ rpoVerdict, timeline }) => [rpoVerdict, ...timeline.map(({ verdict }) => verdict)]),
    ofStreams("RTO", ({ accidents }) => accidents.map(({ verdict }) => verdict)),
    ofStreams("drills", ({ drills }) => [drills.verdict]),
    verifications.verdict === wanted ? "verifications" : [],
    copies.filter(({ verdict }) => verdict === wanted).map(({ name }) => `copy ${name}`),
  ].flat();
}

const isCopyBehind = ({ copiedAt, until }: PeriodReport): boolean => copiedAt !== undefined && copiedAt < until;

/** Sentences about the end of the period. */
export function notices(report: PeriodReport): readonly string[] {
  const { copiedAt = 0, followedUntil } = report;
  return [
    isCopyBehind(report)
      ? `This repository is a copy, and knows nothing after its last update at ${minuteText(copiedAt)} UTC.`
      : [],
    followedUntil === undefined
      ? []
      : `The RPO of continuous backup is judged up to its last record at ${minuteText(followedUntil)} UTC.`,
  ].flat();
}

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
  streams.length === all && all > 1 ? "all" : shortNameList(streams, 2);

/** "Recovered after 12 min by alice@ops1 (undo)". */
export function outcomeText({
  outcome,
  recoveryMs = 0,
  undetectedMs = 0,
  closedBy,
  verdict,
}: RecoveredAccident): string {
  const who = closedBy?.by ? ` by ${actorText(closedBy.by)}` : "";
  const [min, max] = [lengthText(recoveryMs), lengthText(recoveryMs + undetectedMs)];
  const length = min === max ? min : `${min} to ${max}`;
  const text = {
    recovered: `Recovered after ${length}${who} (${closedBy?.kind})`,
    accepted: `Accepted after ${length}${who}`,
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
