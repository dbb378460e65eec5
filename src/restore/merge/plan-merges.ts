import { bucketKind, isBucketName } from "../../archive/read/bucket-content.ts";
import { RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { PlanInput, RestoreJob, Work } from "../job/restore-job.ts";
import { type StreamRestoreResult, toRestoreError } from "../job/restore-result.ts";
import type { Choices } from "../plan/choices.ts";
import { withAddresses } from "../plan/stream-address.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import { type PermissionCheck, permissionCheck } from "../swap/plan-permissions.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import { executeKeys, impossibleKeys, keysRefusal, keysShortfall } from "./keys/execute-keys.ts";
import { subjectsOfKeys } from "./keys/prepare-keys.ts";
import { bucketPermissions } from "./merge-permissions.ts";
import { mergeSafety, requireSafetyLocation, safetyRepository } from "./merge-safety.ts";
import { StreamMerges } from "./merge-streams.ts";
import { endsLoss } from "./merged-stream.ts";
import { type LiveBucket, type PlannedBucket, planBucket } from "./plan-bucket.ts";
import { planStreamMerges } from "./plan-stream-merges.ts";
import { withoutMassDeletions } from "./without-mass-deletions.ts";
import { BucketWrites, writtenBucket } from "./write-buckets.ts";

/** How many buckets are planned in parallel. */
const concurrency = 4;

/**
 * Plans an undo or a merge. A KV bucket or object store that still exists gets its old values as new revisions. Every
 * other stream is merged message by message. The buckets run first, because their writes block no client.
 *
 * Throws the errors of {@link planStreamMerges}.
 */
export async function planMerges(job: RestoreJob, input: PlanInput): Promise<Work[]> {
  const buckets = await findLiveBuckets(job, input);
  await job.lock?.take(buckets.map(({ stream }) => stream));
  const repository = await safetyRepository(job, input);
  const check = permissionCheck(job.session.api);
  const plans = await Array.fromAsync(
    readAhead(buckets, concurrency, (bucket) => planOrSettle(job, input, bucket, check)),
  );
  const bucketsToWrite = plans.filter((planned) => planned !== undefined);
  const works: Work[] = [new BucketWrites(job, bucketsToWrite, repository)];

  const bucketSources = new Set(buckets.flatMap(({ sources }) => sources));
  const sources = withoutMassDeletions(input.sources.filter((source) => !bucketSources.has(source)));
  if (sources.length > 0) {
    const cut = await messageFilter(job, sources);
    const openSafety = (): Promise<SwapSafety> => mergeSafety(job, input, repository);
    works.push(new StreamMerges(job, await planStreamMerges(job, { ...input, sources }, { cut, openSafety })));
  }
  await requireSafetyLocation(
    job,
    works.flatMap(({ asked }) => asked),
  );
  return works;
}

/** A deleted bucket is restored as a stream, so a selection of keys becomes a filter on subjects. */
async function messageFilter(
  { choices, context }: RestoreJob,
  sources: readonly BackupSource[],
): Promise<Choices["cut"]> {
  const { keys, revision } = choices.bucket ?? {};
  if (revision) {
    const stream = sources[0]?.stream ?? "";
    const message = `cannot revert "${revision.key}" to a revision, because "${stream}" is missing or has an unfinished restore`;
    throw new RelightError("RESTORE_REFUSED", message, {
      hint: hintWith`Restore the bucket first: ${suggested`relight undo ${stream}`}`,
    });
  }
  if (!keys?.length) return choices.cut;
  return { select: { subjects: await subjectsOfKeys(sources, keys, context.signal) } };
}

async function findLiveBuckets(job: RestoreJob, input: PlanInput): Promise<readonly LiveBucket[]> {
  const { sources, target } = input;
  const { as, cut, consumer } = job.choices;
  // The planner for streams refuses a rename, and handles the undo of a consumer.
  const renames = as !== undefined || Boolean(cut?.subjectRules?.length);
  if (renames || consumer) return [];

  const names = await Array.fromAsync(sources, readStreamName);
  const configs = new Map<string, StreamConfig>();
  for (const name of new Set(names.filter(isBucketName))) {
    const config = await findBucketConfig(job, input, name);
    if (config) configs.set(name, config);
  }
  return [...configs].flatMap(([stream, { mirror }]) => {
    const originInRun = mirror && !mirror.external && names.includes(mirror.name) ? mirror.name : undefined;
    const followsOrigin = originInRun !== undefined;
    // A deleted origin is restored as a stream, together with its mirrors.
    if (followsOrigin && !configs.has(originInRun)) return [];
    const backups = sources.filter((_, index) => names[index] === stream);
    return [{ stream, followsOrigin, sources: backups, streams: target.streams }];
  });
}

/** Empty for an unreadable source, whose error the planner for streams reports. */
async function readStreamName(source: BackupSource): Promise<string> {
  if (source.stream) return source.stream;
  const description = await source.describe().catch(() => undefined);
  return description?.config.name ?? "";
}

/** Undefined unless the stream is a bucket that can be restored by writing keys. */
async function findBucketConfig(
  job: RestoreJob,
  { target, pending }: PlanInput,
  name: string,
): Promise<StreamConfig | undefined> {
  // An interrupted swap has saved values that only a resumed swap restores.
  if (pending.found.some(({ restore }) => restore.stream === name && restore.merge)) return undefined;
  const unfinished = await job.mergeSafety?.journal.unfinished(name);
  if (unfinished?.saved.length) return undefined;

  const wasUnresponsive = target.missing.includes(name);
  const info = wasUnresponsive
    ? await fetchLeaderInfo(job.session, name).catch(() => undefined)
    : targetStreams(target).byName.get(name);
  return info && bucketKind(info.config) ? info.config : undefined;
}

/** Returns the plan of a bucket that needs writes. Any other bucket gets its result right away. */
async function planOrSettle(
  job: RestoreJob,
  { target }: PlanInput,
  bucket: LiveBucket,
  check: PermissionCheck,
): Promise<PlannedBucket | undefined> {
  const { context } = job;
  try {
    const bucketPlan = await planBucket(job, bucket);
    const planned = { ...bucketPlan, plan: withAddresses(bucketPlan.plan, target.resolved?.get(bucket.stream)) };
    context.onEvent?.({ kind: "planned", plan: planned.plan });
    const writes = planned.plan.action === "merge";
    const denial = writes ? await check(bucketPermissions(job.session.api, planned)) : undefined;
    if (denial) job.fail(bucket.stream, denial, planned.plan);
    else if (writes && !job.choices.dryRun) return planned;
    else job.settle(await finishWithoutWrites(job, planned));
  } catch (error) {
    if (context.signal?.aborted) throw toRestoreError(error, context.signal);
    job.fail(bucket.stream, error);
  }
  return undefined;
}

/** For a dry run, a refused bucket, or a bucket with nothing to write. */
async function finishWithoutWrites(job: RestoreJob, bucket: PlannedBucket): Promise<StreamRestoreResult> {
  const { session, context, choices } = job;
  const { plan, keys } = bucket;
  const { stream, action } = plan;
  if (action === "refuse") return { stream, status: "refused", plan, error: keysRefusal(keys) };
  if (action === "merge") return { stream, status: "planned", plan, isVerified: true };
  const error = keysShortfall(keys.plan, impossibleKeys(keys.plan));
  if (error) return { stream, status: "failed", plan, error };
  if (!choices.dryRun) {
    // An interrupted run may have left orphaned chunks, or have written every key without recording that.
    const outcome = await executeKeys(session.api, keys, { signal: context.signal });
    const { sources } = bucket;
    const restored = endsLoss(choices, sources) ? writtenBucket(bucket, keys.info, outcome, choices) : undefined;
    await job.conclude({ plan, sources, returned: 0 }, restored);
  }
  return { stream, status: "skipped", plan };
}
