import type { Repository } from "../../repository/repository.ts";
import type { BackupHistories } from "../../repository/retention/backup-histories.ts";
import { planRetention } from "../../repository/retention/plan-retention.ts";
import { type ForgetPolicy, StreamPolicies } from "../../repository/retention/policy.ts";
import { readRetentionState } from "../../repository/retention/retention-facts.ts";
import { withExpired } from "../../repository/snapshots/expired-backups.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { isCopiedHold } from "./copy-holds.ts";

/** The backups that the policy of a copy would not remove at once. */
export interface WantedBackups {
  /** The ids of the snapshots that have one. */
  readonly snapshots: ReadonlySet<string>;
  /** The start of the log that some stream keeps, in ms. */
  readonly logSince: number;
  /** Moves the entries that are not wanted from `streams` to `expired`. */
  filter(snapshot: Snapshot): Snapshot;
}

/** Throws the store's errors, and OBJECT_MISSING if a snapshot is deleted meanwhile. */
export async function findWantedBackups(
  source: Repository,
  policy: ForgetPolicy,
  histories?: BackupHistories,
): Promise<WantedBackups> {
  const state = await readRetentionState(source, policy, histories);
  const plan = planRetention({ ...state, holds: state.holds.filter(isCopiedHold) }, policy);
  const removed = new Map(plan.streams.map((decision) => [keyOf(decision), decision.removed]));
  const positions = new Map(state.snapshots.map(({ id }, index) => [id, index + 1]));
  const policies = new StreamPolicies(policy);
  const allRules = [policy, ...(policy.perStream ?? []), ...(policy.atLeast ?? [])];
  return {
    snapshots: new Set(plan.snapshots.flatMap(({ snapshot, reasons }) => (reasons.length > 0 ? snapshot.id : []))),
    logSince: +state.now - Math.max(...allRules.map((rules) => policies.momentsMsIn(rules))),
    filter: (snapshot) =>
      withExpired(snapshot, (entry) => removed.get(keyOf(entry))?.has(positions.get(snapshot.id) ?? 0) === true),
  };
}
