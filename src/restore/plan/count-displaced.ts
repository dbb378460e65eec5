import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { sumDisplaced } from "../../source/merge/within-limits.ts";
import type { RestorePlan } from "./restore-plan.ts";

/**
 * How many lost messages a swap has left out although they are newer than live ones, as after the rollback of a full
 * stream. The limits would have kept them, so they are still lost. Pure.
 */
export function countDisplaced({ action, config, merge }: RestorePlan): number {
  // A queue's loss must end, or its next undo would restore the jobs that workers have finished since this one.
  if (action !== "merge" || merge?.way !== "swap" || removesAcknowledged(config)) return 0;
  return sumDisplaced(merge.removedAgain);
}
