import {
  type DailyRecord,
  type FollowedSpan,
  followedRecordMs,
  mergeAccidents,
  mergeSpans,
  type StreamName,
} from "../../repository/daily/daily-record.ts";
import { coverage, type Targets } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { HistoryEntry } from "../history/history-entries.ts";
import { effectiveTargetFinder } from "../overview/effective-targets.ts";
import { copyLags } from "./copy-lags.ts";
import { DayOfRuns } from "./day-of-runs.ts";
import { judgeChecks } from "./judge-checks.ts";
import { type Check, type PeriodReport, type Verdict, worstVerdict } from "./period-report.ts";
import { operationsByStream } from "./recoveries.ts";
import { dueBy, type Indexed, reportStream, type TargetRules } from "./report-stream.ts";

/** What a repository knows about a period, and about enough time around it. */
export interface Evidence extends Pick<PeriodReport, "address" | "site" | "unreadable"> {
  readonly repositoryId: string;
  readonly now: number;
  /** Oldest first. */
  readonly days: readonly DailyRecord[];
  /** Of all days, by account and name. */
  readonly streams: readonly StreamName[];
  readonly operations: readonly HistoryEntry[];
  /** By "ACCOUNT/STREAM", oldest first. */
  readonly drills: ReadonlyMap<string, readonly Check[]>;
  /** They apply until an agent has stored its own. */
  readonly fallbackTargets: Targets;
}

export interface ReportRequest {
  readonly from: number;
  /** Default: now, or the last record of a running follower. */
  readonly until?: number | undefined;
  /** Picks some of the recorded streams. Default: all. */
  readonly select?: ((streams: readonly StreamName[]) => readonly StreamName[]) | undefined;
}

/** Pure. */
export function buildReport(
  evidence: Evidence,
  { from, until: typedUntil, select = (all) => all }: ReportRequest,
): PeriodReport {
  const { days, now, address, site, unreadable } = evidence;
  const spans = mergeSpans(days.flatMap(({ followed }) => followed));
  const backups = days.flatMap(({ runs }) => runs.map(({ finished }) => finished));
  const points = days.flatMap(({ copies }) => copies).sort((a, b) => a.at - b.at);
  const lastUpdate = points.findLast(({ repository }) => repository === evidence.repositoryId)?.at;
  // A copy that has got backups of its own since has become the main repository.
  const copiedAt = lastUpdate !== undefined && lastUpdate >= (backups.at(-1) ?? 0) ? lastUpdate : undefined;
  const until = Math.max(from, Math.min(typedUntil ?? defaultEnd(spans, now), now));
  const period = { from, until };
  const known = { from, until: Math.min(until, copiedAt ?? until) };
  const rules = targetRules(evidence, until);
  const recordedRuns = new Set(days.flatMap(({ runs }) => runs.map(({ id }) => id)));
  const indexed: Indexed = {
    period,
    known,
    days: days.map((day) => new DayOfRuns(day, recordedRuns)),
    rules,
    spans: Map.groupBy(spans, keyOf),
    accidents: Map.groupBy(mergeAccidents(days.flatMap(({ accidents }) => accidents)), keyOf),
    operations: operationsByStream(evidence.operations),
    drills: evidence.drills,
  };
  const streams = select(evidence.streams).flatMap((name) => reportStream(name, indexed) ?? []);

  const verified = evidence.operations.filter(({ kind }) => kind === "verification");
  const verifications = judgeChecks(
    verified.map(({ at, result, summary }) => ({ at: Date.parse(at), hasPassed: result === "ok", text: summary })),
    known,
    dueBy(rules, "verifiedWithinMs", backups[0] ?? from),
  );
  const copies = copyLags({ points, backups, targets: rules }, known);
  const verdicts = [...streams, verifications, ...copies].map(({ verdict }) => verdict);
  if (streams.length === 0 || unreadable.length > 0 || known.until < until) verdicts.push("unknown");
  const verdict = worstVerdict(verdicts) as Verdict;
  return { address, site, createdAt: now, ...period, verdict, copiedAt, streams, verifications, copies, unreadable };
}

/** A running follower stores its evidence only every few minutes. Those minutes are not due yet, rather than unknown. */
function defaultEnd(spans: readonly FollowedSpan[], now: number): number {
  const lastSpans = new Map(spans.map((span) => [keyOf(span), span])).values();
  const running = lastSpans.filter(({ until, isClosed }) => !isClosed && now - until < 1.1 * followedRecordMs);
  return running.reduce((end, { until }) => Math.min(end, until), now);
}

/** Oldest first. The first is the fallback. */
function targetRules({ days, fallbackTargets }: Evidence, until: number): readonly TargetRules[] {
  const stored = new Map(days.flatMap(({ targets }) => targets.map((dated) => [dated.since, dated] as const)));
  const inOrder = [...stored.values()].filter(({ since }) => since <= until).sort((a, b) => a.since - b.since);
  return [{ since: 0, targets: fallbackTargets }, ...inOrder].map(({ since, targets }) => {
    const isCovered = coverage(targets);
    const targetOf = effectiveTargetFinder(targets);
    return { since, targets, targetOf: (stream) => (isCovered(stream) ? targetOf(stream) : undefined) };
  });
}
