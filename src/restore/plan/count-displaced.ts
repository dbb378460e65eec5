import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { sumDisplaced } from "../../source/merge/within-limits.ts";
import type { RestorePlan } from "./restore-plan.ts";

/**
 * How many lost messages a merge has left out although they are newer than live ones, as after the rollback of a full
 * stream. The limits would have kept them, so they are still lost. Pure.
 */
export function countDisplaced({ action, config, merge }: RestorePlan): number {
  // A queue needs only its unprocessed jobs, and the comparison counts those: see `selectWanted`.
  if (action !== "merge" || removesAcknowledged(config)) return 0;
  return merge?.way === "swap" || merge?.way === "append" ? sumDisplaced(merge.removedAgain) : 0;
}
