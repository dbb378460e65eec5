import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { shortNameList } from "../../text.ts";
import { targetOf, verbOf } from "./step-names.ts";

/** A group of more steps than this is shown in part. */
export const largeGroup = 8;
const shownOfLargeGroup = 2;

/**
 * Groups steps that differ only in their stream. A lost server may have held a thousand streams: of a large group the
 * first steps are shown, and the others are summed up in a line.
 */
export class StepGroups {
  readonly #groups = new Map<string, PlanStep[]>();

  constructor(steps: readonly PlanStep[]) {
    for (const step of steps) {
      const group = this.#groups.get(groupKey(step));
      if (group) group.push(step);
      else this.#groups.set(groupKey(step), [step]);
    }
  }

  isShown(step: PlanStep): boolean {
    const group = this.#groupOf(step);
    return group.length <= largeGroup || group.indexOf(step) < shownOfLargeGroup;
  }

  /** The line about the steps that are not shown, after the last one that is. */
  summaryAfter(step: PlanStep): readonly string[] {
    const group = this.#groupOf(step);
    if (group.length <= largeGroup || group[shownOfLargeGroup - 1] !== step) return [];
    const rest = group.slice(shownOfLargeGroup);
    const names = shortNameList(rest.map(targetOf));
    return ["", `   ... and ${rest.length} more like this: ${verbOf(step)} ${names} (--json has all)`];
  }

  #groupOf(step: PlanStep): readonly PlanStep[] {
    return this.#groups.get(groupKey(step)) ?? [];
  }
}

function groupKey({ kind, state, by, target, blockers }: PlanStep): string {
  // A step about a server is always shown.
  const server = target.stream === null ? target.server : null;
  return JSON.stringify([kind, state, by, server, target.stream !== null, blockers.map(({ code }) => code)]);
}
