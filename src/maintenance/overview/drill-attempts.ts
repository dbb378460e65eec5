import { keyOf } from "../../repository/latest-entries.ts";
import { timeText } from "../../text.ts";
import type { Failure } from "./alarm.ts";
import type { DrillAttempt, RepositoryFacts } from "./facts.ts";

/** The streams whose last drill began and has no report, by "ACCOUNT/STREAM". Pure. */
export function unfinishedDrills({ newest, drills, streams }: RepositoryFacts): ReadonlyMap<string, DrillAttempt> {
  const present = new Set(streams.filter(({ vanishedAt }) => vanishedAt === null).map(keyOf));
  const attempts = newest["drill-attempts"]?.content.attempts ?? [];
  const open = attempts.filter(({ stream, at }) => present.has(stream) && (drills.get(stream)?.lastAt ?? "") < at);
  return new Map(open.map((one) => [one.stream, one]));
}

/** What to record before a drill of these streams begins. Pure. */
export function nextAttempts(facts: RepositoryFacts, streams: readonly string[], at: string): readonly DrillAttempt[] {
  const open = new Map(unfinishedDrills(facts));
  for (const stream of streams) open.set(stream, { stream, at, count: (open.get(stream)?.count ?? 0) + 1 });
  return [...open.values()];
}

export const unfinishedFailure = ({ stream, at }: DrillAttempt): Failure => ({
  text: `the drill of ${stream} that began at ${timeText(at)} did not end`,
  hint: "If the agent was killed for its use of disk or memory, give it more, or set `space` below `drill`.",
});
