import {
  changesOnly,
  type DailyRecord,
  type FollowedSpan,
  followedRecordMs,
  mergeAccidents,
  mergeSpans,
  type StreamName,
} from "../../repository/daily/daily-record.ts";
import { coverage, type FileTargets } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { HistoryEntry } from "../history/history-entries.ts";
import { effectiveTargetFinder } from "../overview/effective-targets.ts";
import { targetsWithoutAgent } from "../overview/judged-facts.ts";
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
  /** Of today's configuration file. They apply where no targets are recorded. */
  readonly fileTargets: FileTargets | undefined;
}

export interface ReportRequest {
  readonly from: number;
  /** Default: now. */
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
  const until = Math.max(from, Math.min(typedUntil ?? now, now));
  const period = { from, until };
  const known = { from, until: Math.min(until, copiedAt ?? until) };
  const rules = targetRules(evidence, until);
  const recordedRuns = new Set(days.flatMap(({ runs }) => runs.map(({ id }) => id)));
  const pending = pendingSince(spans, now, until);
  const indexed: Indexed = {
    pending,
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
  const followedUntil = pending.size > 0 ? pending.values().reduce((first, time) => Math.min(first, time)) : undefined;
  return {
    address,
    site,
    followedUntil,
    createdAt: now,
    ...period,
    verdict,
    copiedAt,
    streams,
    verifications,
    copies,
    unreadable,
  };
}

/**
 * By "ACCOUNT/STREAM": the end of the last span of a running follower. It stores its evidence only every few minutes, so
 * the time since then is not due yet, rather than unknown.
 */
function pendingSince(spans: readonly FollowedSpan[], now: number, until: number): ReadonlyMap<string, number> {
  const lastSpans = new Map(spans.map((span) => [keyOf(span), span])).values();
  const running = lastSpans.filter((span) => !span.isClosed && now - span.until < 1.1 * followedRecordMs);
  return new Map(running.filter((span) => span.until < until).map((span) => [keyOf(span), span.until]));
}

/** Oldest first. The first is the fallback. */
function targetRules({ days, streams, fileTargets }: Evidence, until: number): readonly TargetRules[] {
  const ofAgent = changesOnly(days.flatMap(({ targets }) => targets));
  const ofFiles = changesOnly(days.flatMap((day) => day.fileTargets ?? []))
    .filter(({ since }) => since < (ofAgent[0]?.since ?? Number.POSITIVE_INFINITY))
    .map(({ since, targets }) => ({ since, targets: targetsWithoutAgent(streams, targets) }));
  const inOrder = [...ofFiles, ...ofAgent].filter(({ since }) => since <= until);
  const fallbackTargets = ofFiles[0]?.targets ?? targetsWithoutAgent(streams, fileTargets);
  return [{ since: 0, targets: fallbackTargets }, ...inOrder].map(({ since, targets }) => {
    const isCovered = coverage(targets);
    const targetOf = effectiveTargetFinder(targets);
    return { since, targets, targetOf: (stream) => (isCovered(stream) ? targetOf(stream) : undefined) };
  });
}
