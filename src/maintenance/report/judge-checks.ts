import type { Check, Checks, Interval } from "./period-report.ts";

interface Due {
  readonly withinMs: number | null | undefined;
  /** From when checks were owed, as far as the records go back. */
  readonly dueFrom: number;
  /** When the stream was last seen. */
  readonly dueUntil?: number | undefined;
}

/**
 * Judges drills or verifications: none may fail, and one must pass at least every `withinMs`. `checks`: oldest first,
 * with those of the `withinMs` before the period. Pure.
 */
export function judgeChecks(
  checks: readonly Check[],
  { from, until }: Interval,
  { withinMs, dueFrom, dueUntil = until }: Due,
): Checks {
  const inPeriod = checks.filter(({ at }) => at >= from && at <= until);
  const hasFailed = inPeriod.some(({ hasPassed }) => !hasPassed);
  if (!withinMs) return { checks: inPeriod, verdict: hasFailed ? "missed" : undefined };
  const passes = checks.filter(({ at, hasPassed }) => hasPassed && at <= until).map(({ at }) => at);
  const end = Math.min(until, dueUntil);
  const times = [dueFrom, ...passes.filter((at) => at > dueFrom && at < end), end];
  const isOverdue = times.some((time, index) => time > from && time - (times[index - 1] ?? time) > withinMs);
  if (hasFailed || isOverdue) return { checks: inPeriod, withinMs, verdict: "missed" };
  return { checks: inPeriod, withinMs, verdict: passes.length > 0 ? "met" : "unknown" };
}
