import { inheritedPriorities, inOrder } from "../job/schedule.ts";
import type { PlannedStream, SiteStep } from "./site-plan.ts";

export interface Ordered extends Pick<PlannedStream, "key" | "account" | "origins"> {
  readonly priority: number;
  /** It has an origin that another process restores. Other streams must not wait with it. */
  readonly waits?: boolean | undefined;
}

/** Streams that stay together. */
interface Group {
  readonly streams: Ordered[];
  priority: number;
  /** How many times the way from its first origin leaves an account or a domain. */
  depth?: number;
}

/**
 * Groups streams into steps, so that origins come before their copies, and high priorities first. In a cycle, one
 * stream comes before its origin. `keepsRelatives`: an origin and its copies in one account share a step, as a merge
 * needs it. Pure.
 */
export function planSiteSteps(streams: readonly Ordered[], keepsRelatives: boolean): SiteStep[] {
  const groups = new Map(streams.map((one): [string, Group] => [one.key, { streams: [one], priority: one.priority }]));
  const accountOf = (group: Group): string => group.streams[0]?.account ?? "";
  for (const { key, account, origins } of keepsRelatives ? streams : []) {
    for (const origin of origins) {
      const own = groups.get(key) as Group;
      const other = groups.get(origin);
      if (!other || other === own || accountOf(other) !== account) continue;
      other.streams.push(...own.streams);
      other.priority = Math.max(other.priority, own.priority);
      for (const moved of own.streams) groups.set(moved.key, other);
    }
  }
  const keyOf = (group: Group): string => group.streams[0]?.key ?? "";
  const originsOf = (group: Group): Group[] =>
    group.streams.flatMap(({ origins }) => origins.flatMap((key) => groups.get(key) ?? []));
  const tasks = [...new Set(groups.values())].map((group) => {
    return { key: keyOf(group), after: originsOf(group).map(keyOf), priority: group.priority, group };
  });
  const priorities = inheritedPriorities(tasks);
  const ordered = inOrder(tasks).map(({ group }) => group);
  const earlier = new Map<Group, readonly Group[]>();
  for (const group of ordered) {
    const origins = originsOf(group).filter(({ depth }) => depth !== undefined);
    const depthAfter = (origin: Group): number =>
      (origin.depth ?? 0) + (accountOf(origin) === accountOf(group) ? 0 : 1);
    group.depth = Math.max(group.streams.some(({ waits }) => waits) ? 1 : 0, ...origins.map(depthAfter));
    group.priority = priorities.get(keyOf(group)) ?? 0;
    earlier.set(group, origins);
  }
  const sorted = ordered.toSorted((a, b) => b.priority - a.priority || (a.depth ?? 0) - (b.depth ?? 0));
  const steps = [...Map.groupBy(sorted, (group) => `${group.priority} ${group.depth} ${accountOf(group)}`).values()];
  const stepOf = new Map(steps.flatMap((step, index) => step.map((group) => [group, index] as const)));
  return steps.map((step, index) => ({
    account: accountOf(step[0] as Group),
    streams: step.flatMap((group) => group.streams.map(({ key }) => key)),
    after: [...new Set(step.flatMap((group) => earlier.get(group) ?? []).map((origin) => stepOf.get(origin) ?? index))]
      .filter((other) => other !== index)
      .sort((a, b) => a - b),
  }));
}
