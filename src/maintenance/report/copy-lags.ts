import type { CopyPoint, DatedTargets } from "../../repository/daily/daily-record.ts";
import type { CopyTarget } from "../../repository/reports/targets.ts";
import type { CopyLag, Interval } from "./period-report.ts";

export interface CopyFacts {
  /** Oldest first, like the next two. */
  readonly points: readonly CopyPoint[];
  /** When each run ended. */
  readonly backups: readonly number[];
  readonly targets: readonly DatedTargets[];
}

/** One element for each configured copy, and for each other destination that was updated in the period. Pure. */
export function copyLags(facts: CopyFacts, period: Interval): readonly CopyLag[] {
  const configured = facts.targets.at(-1)?.targets.copies ?? [];
  const nameOf = ({ name, address }: CopyPoint): string | undefined =>
    name ?? configured.find(({ place }) => place === address)?.name;
  const pointsByCopy = Map.groupBy(facts.points, (point) => nameOf(point) ?? point.address);
  const ofTargets = configured.map((copy) =>
    lagOf({ ...facts, points: pointsByCopy.get(copy.name) ?? [] }, period, copy),
  );
  const others = [...pointsByCopy].filter(([name]) => !configured.some((copy) => copy.name === name));
  const ofOthers = others.map(([, points]) => lagOf({ ...facts, points }, period));
  return [...ofTargets, ...ofOthers.filter(({ updates }) => updates > 0)];
}

function lagOf({ points, backups, targets }: CopyFacts, period: Interval, target?: CopyTarget): CopyLag {
  const upToEnd = points.filter(({ at }) => at <= period.until);
  const inPeriod = upToEnd.filter(({ at }) => at >= period.from);
  const last = upToEnd.at(-1);
  let maxLag: CopyLag["maxLag"];
  let next = 0;
  for (const [index, { newest }] of upToEnd.entries()) {
    const at = upToEnd[index + 1]?.at ?? period.until;
    while ((backups[next] ?? Number.POSITIVE_INFINITY) <= newest) next++;
    const ms = Math.max(0, at - (backups[next] ?? at));
    if (at >= period.from && ms >= (maxLag?.ms ?? 0)) maxLag = { ms, at };
  }
  const lag = {
    name: target?.name ?? last?.name,
    address: last?.address ?? target?.place ?? "",
    updates: inPeriod.length,
    lastUpdateAt: last?.at,
    maxLag,
  };
  const withinMs = target?.withinMs;
  if (!withinMs) return lag;
  if (maxLag && maxLag.ms > withinMs) return { ...lag, withinMs, verdict: "missed" };
  // Before its first recorded update, a copy may have been failing, or an earlier release may have updated it.
  const configuredAt = targets.find(({ targets: { copies } }) =>
    copies?.some(({ name }) => name === target.name),
  )?.since;
  const firstAt = upToEnd[0]?.at ?? Number.POSITIVE_INFINITY;
  const isKnown = firstAt <= Math.max(period.from, (configuredAt ?? 0) + withinMs);
  return { ...lag, withinMs, verdict: isKnown ? "met" : "unknown" };
}
