import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { needsRestoreUser } from "../../jetstream/permission-denied.ts";
import { originOf } from "../../jetstream/restore-leftovers.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { PlanInput, RestoreJob } from "../job/restore-job.ts";
import { type StreamRestoreResult, toRestoreError } from "../job/restore-result.ts";
import { inOrder, streamTask, type Task } from "../job/schedule.ts";
import type { Choices } from "../plan/choices.ts";
import { refusal } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { reservationPriority } from "../plan/share-quota.ts";
import { competesForStreams, temporaryOf, withoutStreams } from "../swap/name-keeper.ts";
import { findDeniedPlans } from "../swap/plan-permissions.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import { EarlierAppends } from "./append/earlier-appends.ts";
import { withAppendOffer } from "./choose-merge-method.ts";
import { mergePermissions } from "./merge-permissions.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import { RelatedMerges } from "./related-merges.ts";
import { shareAmongMerges } from "./share-among-merges.ts";

/** How many streams are planned in parallel. */
const concurrency = 8;
/** A larger stream is merged alone, so that its publishers are blocked no longer than necessary. */
const largeBytes = 8 * 1024 * 1024;

export interface PlannedMerges {
  readonly target: RestoreTarget;
  readonly swapJob: SwapJob;
  readonly related: RelatedMerges;
  readonly appends: EarlierAppends;
  /** The merges that were not refused, in the order of execution. Empty in a dry run. */
  readonly accepted: readonly PlannedMerge[];
}

/**
 * Locks and plans the streams of a merge, and reports the results of those that need no execution. Several sources of
 * one stream are merged in the given order. Throws USAGE, LOCKED, CANCELLED, and the errors of the repository.
 */
export async function planStreamMerges(
  job: RestoreJob,
  { sources, target, elsewhere }: PlanInput,
  { cut, openSafety }: Pick<Choices, "cut"> & { readonly openSafety: () => Promise<SwapSafety> },
): Promise<PlannedMerges> {
  const { session, context, options, choices, lock } = job;
  if (choices.as !== undefined || cut?.subjectRules?.length) {
    throw new RelightError("USAGE", "a merge cannot rename a stream or change its subjects", {
      hint: `Omit ${Flag.as} and ${Flag.subjectMap}, or omit ${Flag.ifExists} merge.`,
    });
  }
  const byStream = await groupByStream(job, sources);
  await lock?.take([...byStream.keys()]);
  const swapJob = { ...(await openSafety()), session, lock };

  // An interrupted merge can leave temporary streams that hold the subjects. Plan as if those were deleted.
  const temporary = [...byStream.keys()].flatMap((stream) => temporaryOf(target, stream));
  const quota = await shareAmongMerges(withoutStreams(target, temporary), byStream, { ...choices, ...context });
  const againIfGone = choices.bucket?.to !== undefined || choices.missed?.isRepeat;
  const appends = new EarlierAppends(session, options.repository ?? options.recordIn, target, againIfGone);
  const planOptions = { ...choices, ...context, cut, elsewhere, journal: swapJob.journal, appends };
  const related = new RelatedMerges(swapJob, quota.target, planOptions);
  const merges = await related.planAll(new Map(quota.ordered), concurrency, (stream, error) => {
    if (context.signal?.aborted) throw toRestoreError(error, context.signal);
    job.fail(stream, error);
  });

  const tasks = merges.map((planned) => ({ ...mergeTask(job, planned, quota.target), planned }));
  const ordered = inOrder(tasks).map(({ planned }) => planned);
  const feasible = ordered.filter(({ prepared }) => prepared.plan.action !== "refuse");
  const needs = new Map(feasible.map((planned) => [planned, mergePermissions(session, planned)]));
  const denied = await findDeniedPlans(session.api, needs);
  for (const planned of ordered) {
    const { plan } = planned.prepared;
    context.onEvent?.({ kind: "planned", plan });
    const result = resultWithoutExecution(planned, choices);
    const denial = denied.get(planned);
    if (denial) job.fail(plan.stream, withAlternative(denial, planned), plan);
    else if (result) job.settle(result);
  }
  const accepted = choices.dryRun ? [] : feasible.filter((planned) => !denied.has(planned));
  return { target: { ...target, tight: quota.target.tight }, swapJob, related, appends, accepted };
}

/** An append needs fewer permissions than a swap, but it is no way out for a user who cannot change streams at all. */
function withAlternative(error: RelightError, { append, prepared }: PlannedMerge): unknown {
  return append || needsRestoreUser(String(error.context.subject)) ? error : withAppendOffer(error, prepared.plan);
}

/** A source that cannot be read fails on its own, and is left out. */
async function groupByStream(job: RestoreJob, sources: readonly BackupSource[]): Promise<Map<string, BackupSource[]>> {
  const byStream = new Map<string, BackupSource[]>();
  for (const source of sources) {
    try {
      const name = source.stream || (await source.describe()).config.name;
      byStream.set(name, [...(byStream.get(name) ?? []), source]);
    } catch (error) {
      job.fail(source.location, error);
    }
  }
  // A backup may include the temporary stream of an interrupted merge.
  const isTemporary = (name: string): boolean => byStream.has(originOf(name)?.stream ?? "");
  return new Map([...byStream].filter(([name]) => !isTemporary(name)));
}

function resultWithoutExecution(planned: PlannedMerge, { dryRun }: Choices): StreamRestoreResult | undefined {
  const { plan } = planned.prepared;
  const { stream, action } = plan;
  if (action === "refuse") return { stream, status: "refused", plan, error: refusal(planned.prepared) };
  // Its action is "skip", but its result depends on whether the consumers can be released.
  if (needsOnlyRelease(planned) && !dryRun) return undefined;
  if (action === "skip") return { stream, status: "skipped", plan };
  return dryRun ? { stream, status: "planned", plan, isVerified: false } : undefined;
}

/** A swap that was interrupted before it blocked the stream, or after it opened it, leaves only consumers on hold. */
export const needsOnlyRelease = ({ prepared, append, live }: PlannedMerge): boolean =>
  prepared.plan.action === "skip" && !append && live?.reported.some(({ config }) => isMarked(config)) === true;

/** How a merge is scheduled among the others. */
export function mergeTask({ options }: RestoreJob, planned: PlannedMerge, target: RestoreTarget): Task {
  const { config, live, prepared } = planned;
  // `tight` is set if the storage quota has dictated an order. Otherwise, a missing stream that will reserve space with
  // max_bytes goes after the others, because a restore can use only unreserved space.
  const isOrderedByQuota = target.tight !== undefined;
  const chosenPriority = options.priority?.(prepared.source) ?? 0;
  return {
    ...streamTask(config),
    priority: chosenPriority + (live || isOrderedByQuota ? 0 : reservationPriority(config)),
    weight: mustRunAlone(planned) ? Number.POSITIVE_INFINITY : 1,
  };
}

function mustRunAlone({ prepared: { facts, plan, target }, append, live }: PlannedMerge): boolean {
  if (append) return false;
  // Under a tight quota, the streams fit only in their planned order.
  if (target.tight) return true;
  if (live && competesForStreams(target, plan.config)) return true;
  return facts.decodedBytes > largeBytes || plan.route === "by-message" || plan.route === "through-mirror";
}
