import {
  type Accident,
  type DatedTargets,
  dayOf,
  type FollowedSpan,
  RunState,
  type StreamName,
} from "../../repository/daily/daily-record.ts";
import type { StreamTarget } from "../../repository/reports/targets.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { accidentTime } from "../history/history-entries.ts";
import type { DayOfRuns } from "./day-of-runs.ts";
import { judgeChecks } from "./judge-checks.ts";
import {
  type Check,
  type Interval,
  type JudgedInterval,
  type RecoveredAccident,
  type StreamReport,
  type Verdict,
  worstVerdict,
} from "./period-report.ts";
import { recoveryOf, type StreamOperation } from "./recoveries.ts";
import { type DatedRpo, RpoTimeline, type SweptRun } from "./rpo-timeline.ts";

export interface TargetRules extends DatedTargets {
  /** Undefined for an excluded stream. */
  readonly targetOf: (stream: StreamName) => StreamTarget | undefined;
}

/** The evidence, indexed for one pass for each stream. */
export interface Indexed {
  readonly period: Interval;
  /** The period, without the time after a copy's last update. */
  readonly known: Interval;
  readonly days: readonly DayOfRuns[];
  readonly rules: readonly TargetRules[];
  readonly spans: ReadonlyMap<string, readonly FollowedSpan[]>;
  /** The RPO of these streams is not judged after these times. */
  readonly pending: ReadonlyMap<string, number>;
  readonly accidents: ReadonlyMap<string, readonly Accident[]>;
  readonly operations: ReadonlyMap<string, readonly StreamOperation[]>;
  readonly drills: ReadonlyMap<string, readonly Check[]>;
}

/** The last interval for a kind of check, and from when checks were owed without a break. */
export function dueBy(rules: readonly TargetRules[], key: "verifiedWithinMs" | "provenWithinMs", firstSeenAt: number) {
  const promisedAt = rules[rules.findLastIndex(({ targets }) => !targets[key]) + 1]?.since ?? 0;
  return { withinMs: rules.at(-1)?.targets[key], dueFrom: Math.max(promisedAt, firstSeenAt) };
}

/** Undefined if the stream did not exist in the period, or was excluded throughout. Pure. */
export function reportStream(name: StreamName, indexed: Indexed): StreamReport | undefined {
  const { period, known, rules } = indexed;
  const targets = rules.map(({ since, targetOf }) => ({ since, target: targetOf(name) }));
  const target = targets.findLast((dated) => dated.target)?.target;
  if (!target) return undefined;
  const rpos = targets.map((dated) => ({ since: dated.since, rpoMs: dated.target?.loseAtMostMs }));
  const { timeline, lifetime } = sweepRuns(name, indexed, rpos);
  const accidents = accidentsInPeriod(name, indexed, target.backWithinMs);
  const isCovered = timeline.length > 0 || indexed.pending.has(keyOf(name));
  const existed = lifetime !== undefined && lifetime.until >= period.from && isCovered;
  if (!existed && accidents.length === 0) return undefined;

  const due = { ...dueBy(rules, "provenWithinMs", lifetime?.from ?? period.from), dueUntil: lifetime?.until };
  const drills = judgeChecks(indexed.drills.get(keyOf(name)) ?? [], known, due);
  const rpoVerdict = worstVerdict(timeline.map(({ verdict }) => verdict)) ?? "unknown";
  return {
    ...name,
    verdict: worstVerdict([rpoVerdict, drills.verdict, ...accidents.map(({ verdict }) => verdict)]) as Verdict,
    rpoMs: target.loseAtMostMs,
    rtoMs: target.backWithinMs,
    rpoVerdict,
    timeline,
    days: daysByVerdict(timeline),
    accidents,
    drills,
  };
}

const sameStates = new RegExp(
  Object.values(RunState)
    .map((state) => `${state}+`)
    .join("|"),
  "g",
);

/** `lifetime`: from the first run that saw the stream to the last one, or to the end of the period. */
function sweepRuns(name: StreamName, { period, known, days, spans, pending }: Indexed, rpos: readonly DatedRpo[]) {
  const sweep = new RpoTimeline(
    { from: period.from, until: pending.get(keyOf(name)) ?? period.until },
    rpos,
    spans.get(keyOf(name)) ?? [],
  );
  let firstSeenAt: number | undefined;
  let lastSeenAt = 0;
  let exists = false;
  for (const day of days) {
    const { runs, states, maxAgeMs } = day.ofStream(name);
    for (const { 0: series, index: first } of states.matchAll(sameStates)) {
      const state = series[0] as RunState;
      const last = first + series.length - 1;
      for (let index = first; index <= last; index++) {
        const run = runs[index] as SweptRun;
        sweep.addRun(run, state);
        const maySkip = state === RunState.backedUp && index === first && last > first + 1;
        if (maySkip && sweep.skipTo(runs[last - 1] as SweptRun, maxAgeMs)) index = last - 1;
        // A later run only tells that the stream existed, if no earlier one does.
        if (run.finished > period.until && lastSeenAt > 0) continue;
        exists = state !== RunState.absent;
        if (!exists) continue;
        firstSeenAt ??= run.finished;
        lastSeenAt = run.finished;
      }
    }
  }
  const lifetime =
    firstSeenAt === undefined ? undefined : { from: firstSeenAt, until: exists ? period.until : lastSeenAt };
  return { timeline: sweep.end(known.until), lifetime };
}

/** Those that were open at some time in the period. */
function accidentsInPeriod(name: StreamName, indexed: Indexed, rtoMs: number | null): readonly RecoveredAccident[] {
  const { period, known, days } = indexed;
  const operations = indexed.operations.get(keyOf(name)) ?? [];
  return (indexed.accidents.get(keyOf(name)) ?? []).flatMap((accident) => {
    const happenedAt = Date.parse(accidentTime(accident));
    if (happenedAt > period.until) return [];
    const openAt = Date.parse(accident.openAt);
    const runs = days.values().flatMap((day) => day.ofStream(name).runs);
    const goneAt = runs.find(({ started, finished }) => finished > openAt && started >= openAt)?.finished;
    const recovery = recoveryOf(accident, { operations, goneAt, until: known.until, rtoMs });
    const endedAt = Math.max(openAt, happenedAt + (recovery.recoveryMs ?? 0));
    return recovery.outcome === "open" || endedAt >= period.from ? recovery : [];
  });
}

function daysByVerdict(timeline: readonly JudgedInterval[]): StreamReport["days"] {
  const verdicts = new Map<number, Verdict | undefined>();
  for (const { from, until, verdict } of timeline) {
    for (let day = dayOf(from); day <= dayOf(until - 1); day++)
      verdicts.set(day, worstVerdict([verdict, verdicts.get(day)]));
  }
  const having = (wanted: Verdict): readonly number[] =>
    [...verdicts.keys()].filter((day) => verdicts.get(day) === wanted);
  return { met: having("met"), missed: having("missed"), unknown: having("unknown") };
}
