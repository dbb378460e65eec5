import type { LogExpiry } from "../log/expire-log.ts";
import type { Repository } from "../repository.ts";
import { removeTruncatedObjects } from "../runs/truncated-objects.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { tryDelete } from "../store/deletions.ts";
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
  /** One run rewrites about this much of the log at most. */
  readonly maxRewriteBytes?: number | undefined;
}

export interface ForgetResult extends RetentionPlan {
  /** This run locks earlier releases out of the site, or would do so. */
  readonly changesFormat: boolean;
  /** What a policy per stream has removed from log objects that other streams still need, and what is left. */
  readonly log: LogTrimResult;
}

interface Decided {
  readonly state: RetentionState;
  readonly plan: RetentionPlan;
}

/**
 * Removes the backups that `planRetention` does not keep. A prune frees their space. It is safe to kill and to repeat.
 *
 * A snapshot that the store refuses to delete is returned as kept. If reading the snapshots fails, it throws before it
 * deletes anything. Throws USAGE for a policy with an unknown key, a wrong value or no rule.
 */
export async function forgetBackups(
  catalogue: Catalogue | Repository,
  policy: ForgetPolicy,
  { dryRun = false, maxRewriteBytes }: ForgetOptions = {},
): Promise<ForgetResult> {
  checkPolicy(policy);
  if (!dryRun) await removeTruncatedObjects(catalogue);
  const wanted = await decide(catalogue, policy);
  const logTrim = await LogTrim.prepare(catalogue, wanted.state, { policy, maxRewriteBytes });
  const needsMarker = needsPerStreamFormat(wanted, policy) || logTrim.planned.rewritten > 0;
  const changesFormat = needsMarker && !catalogue.timeline?.expiry.isPerStream;
  if (dryRun) return { ...wanted.plan, changesFormat, log: logTrim.planned };
  if (needsMarker) await catalogue.enablePerStreamRetention();
  const keptLog = (await Array.fromAsync(wanted.state.expiredLog, (own) => deleteInTurn(catalogue, own))).flat();
  // What is left of the log still builds on its snapshots.
  const possible = keptLog.length === 0 ? wanted : await decide(catalogue, withWholeLog(policy));
  const needed = new Set(possible.plan.snapshots.filter(isKept).map(({ snapshot }) => snapshot.id));
  const deleted = new Set<string>();
  const locked = new Set<ForgetDecision>();
  for (const decision of wanted.plan.snapshots.filter((planned) => !isKept(planned))) {
    const { id, name } = decision.snapshot;
    if (!needed.has(id) && (await tryDelete(catalogue.deleting, name))) deleted.add(id);
    else locked.add(decision);
  }
  if (isPerStream(policy)) await expireBackups(catalogue, possible.state, { plan: possible.plan, deleted });
  const names = [...keptLog, ...[...locked].map(({ snapshot }) => snapshot.name)];
  await noteUnwanted(catalogue, { names, by: policy.only || policy.streams ? "person" : "policy" });
  await deleteSpentNotes(catalogue, possible.state);
  const snapshots = wanted.plan.snapshots.map((decision) =>
    locked.has(decision) ? { ...decision, reasons: ["locked by the store"] } : decision,
  );
  const log = await logTrim.apply({ isLocked: keptLog.length > 0 });
  return { snapshots, streams: possible.plan.streams, changesFormat, log };
}

/** {@link forgetBackups} for callers that need only the snapshots. */
export const forgetSnapshots = async (
  ...request: Parameters<typeof forgetBackups>
): Promise<readonly ForgetDecision[]> => (await forgetBackups(...request)).snapshots;

const isKept = ({ reasons }: ForgetDecision): boolean => reasons.length > 0;

function decide(catalogue: Catalogue | Repository, policy: ForgetPolicy): Promise<Decided> {
  return retryIfForgotten(async () => {
    const state = await readRetentionState(catalogue, policy);
    return { state, plan: planRetention(state, policy) };
  });
}

/** Rules for single streams need it at once, because an earlier release would delete what they keep. */
function needsPerStreamFormat({ plan }: Decided, policy: ForgetPolicy): boolean {
  if (!isPerStream(policy)) return false;
  const hasStreamRules = isPerStream({ ...policy, streams: undefined });
  return hasStreamRules || plan.streams.some(({ removed }) => removed.count > 0);
}

function withWholeLog(policy: ForgetPolicy): ForgetPolicy {
  const momentsMs = Number.POSITIVE_INFINITY;
  return { ...policy, momentsMs, perStream: policy.perStream?.map((rules) => ({ ...rules, momentsMs })) };
}

/** Stops at the first refusal, so that the log has no holes. Returns the names that are left. */
async function deleteInTurn({ store }: Catalogue, objects: LogExpiry["expired"][number]): Promise<readonly string[]> {
  for (const [at, { name, covered }] of objects.entries()) {
    // Covered objects go first, or they would count again.
    for (const one of [...covered, name]) {
      if (!(await tryDelete(store, one))) return objects.slice(at).map((left) => left.name);
    }
  }
  return [];
}
