// Applies a retention policy: read the state, plan with the pure `planRetention`, then delete.
//
// Dependents are deleted first, so that a crash at any step leaves a consistent repository: the log builds on snapshots,
// and snapshots on packs. Packs are left to `prune`. See docs/design/retention.md.

import { recordBeforeRemoval } from "../daily/update-daily-records.ts";
import { recordOperation } from "../history/operation.ts";
import type { LogExpiry } from "../log/expire-log.ts";
import { findMissingSnapshots } from "../reports/missing-snapshots.ts";
import type { Repository } from "../repository.ts";
import { removeTruncatedObjects } from "../runs/truncated-objects.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { deleteSnapshots } from "../snapshots/receipts.ts";
import { deleteSpare, tryDelete } from "../store/deletions.ts";
import { RefusedWrites } from "../store/refused-writes.ts";
import { smallRequestConcurrency } from "../store/store.ts";
import { affectedSnapshots, describeForget } from "./describe-forget.ts";
import { expireBackups } from "./expire-backups.ts";
import { type ForgetDecision, planRetention, type RetentionPlan } from "./plan-retention.ts";
import { checkPolicy, type ForgetPolicy, isPerStream } from "./policy.ts";
import { type RetentionState, readRetentionState } from "./retention-facts.ts";
import { deleteSpentNotes } from "./spent-notes.ts";
import { LogTrim, type LogTrimResult } from "./trim-log.ts";
import { noteUnwanted } from "./unwanted.ts";

export type { ForgetPolicy };

export interface ForgetOptions {
  readonly dryRun?: boolean | undefined;
  /** A soft limit on how much of the log one run rewrites. */
  readonly maxRewriteBytes?: number | undefined;
}

export interface ForgetResult extends RetentionPlan {
  /** What a policy per stream has removed from log objects that other streams still need, and what is left. */
  readonly log: LogTrimResult;
}

interface StateAndPlan {
  readonly state: RetentionState;
  readonly plan: RetentionPlan;
}

/**
 * Removes the backups that `planRetention` does not keep. A prune frees their space. Idempotent and crash-safe.
 *
 * A snapshot that the store refuses to delete is returned as kept. If reading the snapshots fails, it throws before it
 * deletes anything. If the store refuses a write, it deletes what it can, and then throws that error.
 * Throws USAGE for a policy with an unknown key, a wrong value or no rule.
 */
export async function forgetBackups(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
  { dryRun = false, maxRewriteBytes }: ForgetOptions = {},
): Promise<ForgetResult> {
  checkPolicy(policy);
  const writes = new RefusedWrites();
  if (!dryRun) await writes.attempt(() => removeTruncatedObjects(catalogue));

  const requested = await readAndPlan(catalogue, policy);
  const logTrim = await LogTrim.prepare(catalogue, requested.state, { policy, maxRewriteBytes });
  const needsMarker = needsPerStreamFormat(requested.plan, policy) || logTrim.planned.rewritten > 0;
  if (dryRun) return { ...requested.plan, log: logTrim.planned };
  return await recordOperation({ repository: catalogue, kind: "forget" }, async (operation) => {
    const { snapshots } = requested.state;
    const affected = affectedSnapshots(requested.plan, policy);
    if (affected.length > 0) operation.begin(describeForget(requested.plan, policy));
    await recordBeforeRemoval(catalogue, snapshots, affected);
    const result = await applyPlan(catalogue, policy, { requested, logTrim, needsMarker, writes });
    if (affected.length > 0) operation.replace(describeForget(result, policy));
    return result;
  });
}

interface PlannedForget {
  readonly requested: StateAndPlan;
  readonly logTrim: Awaited<ReturnType<typeof LogTrim.prepare>>;
  readonly needsMarker: boolean;
  readonly writes: RefusedWrites;
}

async function applyPlan(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
  { requested, logTrim, needsMarker, writes }: PlannedForget,
): Promise<ForgetResult> {
  // Whole snapshots and log objects can be deleted without the marker. Expiry notes and rewrites must wait for it.
  const isFormatReady = !needsMarker || (await writes.attempt(() => catalogue.enablePerStreamRetention()));

  const lockedLogNames = await deleteExpiredLog(catalogue, requested.state.expiredLog);
  const isLogLocked = lockedLogNames.length > 0;
  // Log objects that could not be deleted still need their snapshots, so plan again as if none had expired.
  const feasible = isLogLocked ? await readAndPlan(catalogue, withWholeLog(policy)) : requested;

  const { deleted, locked } = await deleteUnwanted(catalogue, requested.plan, feasible.plan);
  if (isPerStream(policy) && isFormatReady)
    await writes.attempt(() => expireBackups(catalogue, feasible.state, { plan: feasible.plan, deleted }));

  // Without this note, prunes would keep renewing the locks of what could not be deleted.
  const isManual = Boolean(policy.only || policy.streams);
  const names = [...lockedLogNames, ...locked];
  await writes.attempt(() => noteUnwanted(catalogue, { names, by: isManual ? "person" : "policy" }));
  await deleteSpentNotes(catalogue, feasible.state);
  if (!isFormatReady) writes.throwFirst();
  // It deletes replaced objects before it writes any.
  const log = await logTrim.apply({ isLocked: isLogLocked });
  writes.throwFirst();

  const snapshots = requested.plan.snapshots.map((decision) =>
    locked.has(decision.snapshot.name) ? { ...decision, reasons: ["locked by the store"] } : decision,
  );
  return { snapshots, streams: feasible.plan.streams, log };
}

/** {@link forgetBackups} for callers that need only the snapshots. */
export const forgetSnapshots = async (
  ...request: Parameters<typeof forgetBackups>
): Promise<readonly ForgetDecision[]> => (await forgetBackups(...request)).snapshots;

/** A plan keeps a snapshot by giving a reason for it. */
const isKept = ({ reasons }: ForgetDecision): boolean => reasons.length > 0;

/** Retries if a concurrent `forget` deletes a snapshot between the listing and the read. */
function readAndPlan(catalogue: Catalogue | Repository, policy: ForgetPolicy): Promise<StateAndPlan> {
  return retryIfForgotten(async () => {
    const state = await readRetentionState(catalogue, policy);
    return { state, plan: planRetention(state, policy) };
  });
}

/** Per-stream rules need the marker even before they remove anything: an earlier release would delete what they keep. */
function needsPerStreamFormat(plan: RetentionPlan, policy: ForgetPolicy): boolean {
  if (!isPerStream(policy)) return false;
  const hasStreamRules = isPerStream({ ...policy, streams: undefined });
  return hasStreamRules || plan.streams.some(({ removed }) => removed.count > 0);
}

function withWholeLog(policy: ForgetPolicy): ForgetPolicy {
  const momentsMs = Number.POSITIVE_INFINITY;
  return { ...policy, momentsMs, perStream: policy.perStream?.map((rules) => ({ ...rules, momentsMs })) };
}

interface SnapshotDeletions {
  /** Snapshot ids. */
  readonly deleted: ReadonlySet<string>;
  /** The object names of the snapshots that are locked, or that a locked log object needs. */
  readonly locked: ReadonlySet<string>;
}

/** Deletes the snapshots that neither plan keeps. */
async function deleteUnwanted(
  catalogue: Catalogue,
  requested: RetentionPlan,
  feasible: RetentionPlan,
): Promise<SnapshotDeletions> {
  const stillNeeded = new Set(feasible.snapshots.filter(isKept).map(({ snapshot }) => snapshot.id));
  const unwanted = requested.snapshots.filter((decision) => !isKept(decision)).map(({ snapshot }) => snapshot);
  const ids = unwanted.map(({ id }) => id).filter((id) => !stillNeeded.has(id));
  // Otherwise they would raise an alarm once the evidence of the earlier release is deleted.
  await deleteSpare(catalogue.deleting, (await findMissingSnapshots(catalogue)).spent);
  const deleted = await deleteSnapshots(catalogue, ids, {
    deleting: catalogue.deleting,
    concurrency: smallRequestConcurrency,
  });
  const locked = new Set(unwanted.filter(({ id }) => !deleted.has(id)).map(({ name }) => name));
  return { deleted, locked };
}

/** Returns the names of the expired objects that remain. */
async function deleteExpiredLog(catalogue: Catalogue, byWriter: LogExpiry["expired"]): Promise<readonly string[]> {
  const remaining = await Array.fromAsync(byWriter, (objects) => deleteOldestFirst(catalogue, objects));
  return remaining.flat();
}

/** Stops at the first refusal, so that the writer's log has no holes. Returns the names that remain. */
async function deleteOldestFirst(
  { store }: Catalogue,
  objects: LogExpiry["expired"][number],
): Promise<readonly string[]> {
  for (const [index, object] of objects.entries()) {
    // A merged object hides the small ones that it covers. They go first, or they would become visible again.
    for (const name of [...object.covered, object.name]) {
      const isDeleted = await tryDelete(store, name);
      if (!isDeleted) return objects.slice(index).map((remaining) => remaining.name);
    }
  }
  return [];
}
