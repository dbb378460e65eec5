import { holderOf } from "../../jetstream/name-holder.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import type { MergeEffect } from "../../repository/restores/merge-notes.ts";
import type { Merge, Merged } from "../../source/merge/merge-histories.ts";
import type { Renumbering } from "../../source/merge/renumbering.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import type { BegunSwap, UnfinishedMerge } from "../journal/swap-journal.ts";
import type { LiveCopy } from "../plan/live-copies.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { PlannedAppend } from "./append/plan-append.ts";
import type { ConsumerNote } from "./consumers/unverified-consumers.ts";
import type { MergeDecision } from "./decide-merge.ts";
import type { LiveHistory } from "./live-history.ts";
import type { MergeCheck } from "./merge-check.ts";

/** A planned merge. Nothing has been changed yet. */
export interface PlannedMerge extends BegunSwap {
  /** Its plan is the one that people see. */
  readonly prepared: PreparedRestore;
  readonly effect: MergeEffect;
  readonly work: MergeDecision["work"];
  /** Set if the lost messages are published at the end of the live stream, in place of a swap. */
  readonly append?: PlannedAppend | undefined;
  /** Set if the server resets one consumer, in place of a swap. */
  readonly reset?: ConsumerMove | undefined;
  /** For the result. Their commands apply only once the merge has finished. */
  readonly notes: readonly ConsumerNote[];
  /** An earlier append has left its journal on the server. */
  readonly hasReceipts: boolean;
  /** Undefined if there is none, or only what a killed merge left half-made. */
  readonly live: LiveHistory | undefined;
  readonly merge: Merge;
  readonly merged: Merged;
  /** Compares the result with the inputs. */
  readonly check: MergeCheck;
  readonly unfinished: UnfinishedMerge | undefined;
  /** The live streams that copy from it. */
  readonly copies: readonly LiveCopy[];
  /** The names of the copies in its account that the same run merges. */
  readonly copiesInRun: readonly string[];
  readonly renumbering: Renumbering | undefined;
  /** Its live messages have to follow the new sequences of an origin. */
  readonly followsOrigin: boolean;
  /** False: the stream is still copying what its backup has, so the plan is outdated once it has copied more. */
  readonly isSettled: boolean;
  /** See `MergeOrder`. */
  readonly acceptsLateAcks: boolean;
  /** The creation time in its first backup. */
  readonly backupCreated: string | undefined;
}

/** When a killed merge began that has left the stream blocked or missing; RFC 3339. Pure. */
export const awaySince = ({ unfinished, live }: PlannedMerge): string | undefined =>
  !live || holderOf(live.info).stage ? unfinished?.since : undefined;

/** See `EndedStream.isLossConcealed`. Pure. */
export const isLossConcealed = ({ unfinished }: PlannedMerge): boolean =>
  unfinished?.saved.some((source) => !(source instanceof RepositorySource)) ?? false;

/**
 * Whether the merged stream has to be compared with its inputs. A single backup that is restored whole under a free name is
 * its own result, and the restore reads it back from the server. Pure.
 */
export const needsCheck = ({ live, backups, unfinished, merge }: PlannedMerge): boolean =>
  live !== undefined ||
  backups.length + (unfinished?.saved.length ?? 0) > 1 ||
  merge.returning.count < merge.older.sequences.count;

export const withPlan = (planned: PlannedMerge, plan: RestorePlan): PlannedMerge => ({
  ...planned,
  prepared: { ...planned.prepared, plan },
});
