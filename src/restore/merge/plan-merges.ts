import { bucketKind, isBucketName } from "../../archive/read/bucket-content.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { Ground, RestoreJob, Work } from "../job/restore-job.ts";
import { known, type StreamRestoreResult } from "../job/restore-result.ts";
import { withAddresses } from "../plan/stream-address.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { fetchLeaderInfo } from "../swap/leader-info.ts";
import type { SwapSafety } from "../swap/swap-safety.ts";
import { executeKeys, impossibleKeys, keysRefusal, keysShortfall } from "./keys/execute-keys.ts";
import { subjectsOfKeys } from "./keys/prepare-keys.ts";
import { mergeSafety, requireSafetyInDryRun, safetyRepository } from "./merge-safety.ts";
import { StreamMerges } from "./merge-streams.ts";
import { endsLoss } from "./merged-stream.ts";
import { type LiveBucket, type PlannedBucket, planBucket } from "./plan-bucket.ts";
import { BucketWrites, writtenBucket } from "./write-buckets.ts";

/** Buckets that are read at once. */
const concurrency = 4;

/**
 * Plans the merge of backups with what is live. A live bucket gets its old values as new revisions, and the other streams
 * are swapped. Buckets come first, because they block nobody. Throws what {@link StreamMerges.plan} throws.
 */
export async function planMerges(job: RestoreJob, ground: Ground): Promise<Work[]> {
  const { context, choices } = job;
  const { signal } = context;
  const { keys } = choices.bucket ?? {};
  const buckets = await liveBuckets(job, ground);
  await job.lock?.take(buckets.map(({ stream }) => stream));
  const taken = new Set(buckets.flatMap(({ sources }) => sources));
  const sources = ground.sources.filter((source) => !taken.has(source));
  const plan = async (bucket: LiveBucket): Promise<readonly PlannedBucket[]> => {
    try {
      const bucketPlan = await planBucket(job, bucket);
      const planned = {
        ...bucketPlan,
        plan: withAddresses(bucketPlan.plan, ground.target.resolved?.get(bucket.stream)),
      };
      context.onEvent?.({ kind: "planned", plan: planned.plan });
      const result = await withoutWrites(job, planned);
      if (!result) return [planned];
      job.settle(result);
    } catch (error) {
      if (signal?.aborted) throw known(error, signal);
      job.fail(bucket.stream, error);
    }
    return [];
  };
  const repository = await safetyRepository(job, ground);
  const writes = new BucketWrites(
    job,
    (await Array.fromAsync(readAhead(buckets, concurrency, plan))).flat(),
    repository,
  );
  const works: Work[] = [writes];
  if (sources.length > 0) {
    const cut = keys?.length ? { select: { subjects: await subjectsOfKeys(sources, keys, signal) } } : choices.cut;
    const safety = (): Promise<SwapSafety> => mergeSafety(job, ground, repository);
    works.push(await StreamMerges.plan(job, { ...ground, sources }, { cut, safety }));
  }
  if (choices.dryRun && repository) await requireSafetyInDryRun(job, repository);
  return works;
}

async function liveBuckets(
  { session, choices, mergeSafety: given }: RestoreJob,
  { sources, target, pending }: Ground,
): Promise<readonly LiveBucket[]> {
  const { as, cut } = choices;
  // The merge of streams refuses these.
  if (as !== undefined || cut?.subjectRules?.length) return [];
  if (choices.consumer) return [];
  const nameOf = async (source: BackupSource): Promise<string> =>
    source.stream || ((await source.describe().catch(() => undefined))?.config.name ?? "");
  const names = await Array.fromAsync(sources, nameOf);
  const configs = new Map<string, StreamConfig>();
  for (const name of new Set(names.filter(isBucketName))) {
    // A killed merge of a bucket that was gone has saved values that only its next run knows of.
    if (pending.found.some(({ restore }) => restore.stream === name && restore.merge)) continue;
    if ((await given?.journal.unfinished(name))?.saved.length) continue;
    const isSilent = target.missing.includes(name);
    const info = isSilent
      ? await fetchLeaderInfo(session, name).catch(() => undefined)
      : targetStreams(target).byName.get(name);
    if (info && bucketKind(info.config)) configs.set(name, info.config);
  }
  return [...configs].flatMap(([stream, { mirror }]) => {
    const hasOrigin = Boolean(mirror && !mirror.external && names.includes(mirror.name));
    // An origin that is gone is restored as a stream, together with its copies.
    if (hasOrigin && !configs.has(mirror?.name ?? "")) return [];
    const own = sources.filter((_, at) => names[at] === stream);
    return [{ stream, followsOrigin: hasOrigin, sources: own, streams: target.streams }];
  });
}

/** The result of a bucket into which nothing is written. Undefined for the others. */
async function withoutWrites(job: RestoreJob, bucket: PlannedBucket): Promise<StreamRestoreResult | undefined> {
  const { session, context, choices } = job;
  const { plan, keys } = bucket;
  const { stream, action } = plan;
  if (action === "refuse") return { stream, status: "refused", plan, error: keysRefusal(keys) };
  if (choices.dryRun && action === "merge") return { stream, status: "planned", plan, isVerified: true };
  if (action === "merge") return undefined;
  const error = keysShortfall(keys.plan, impossibleKeys(keys.plan));
  if (error) return { stream, status: "failed", plan, error };
  if (!choices.dryRun) {
    // A killed run may have left chunks, or have written everything and not have said so.
    const outcome = await executeKeys(session.api, keys, { signal: context.signal });
    const { sources } = bucket;
    const restored = endsLoss(choices, sources) ? writtenBucket(bucket, keys.info, outcome, choices) : undefined;
    await job.conclude({ plan, sources, returned: 0 }, restored);
  }
  return { stream, status: "skipped", plan };
}
