import { bucketKind, isBucketName } from "../../archive/read/bucket-content.ts";
import { RelightError } from "../../errors.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { readAhead } from "../../system/in-parallel.ts";
import { executeKeys, impossibleKeys, keysRefusal, keysShortfall } from "../keys/execute-keys.ts";
import { subjectsOfKeys } from "../keys/prepare-keys.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { known, type StreamRestoreResult } from "../restore-run.ts";
import { findLed } from "./live-history.ts";
import { type MergeStreamsOptions, mergeStreams } from "./merge-streams.ts";
import { type LiveBucket, type PlannedBucket, planBucket } from "./plan-bucket.ts";
import { writeBuckets, writtenBucket } from "./write-buckets.ts";

/** Buckets that are read at once. */
const atOnce = 4;

/**
 * Merges backups with what is live. A live bucket gets its old values as new revisions, and {@link mergeStreams} does
 * the rest. One question covers both. Buckets come first, because they block nobody. Throws what `mergeStreams` throws.
 */
export async function mergeWithBuckets(session: Session, options: MergeStreamsOptions): Promise<StreamRestoreResult[]> {
  const { signal, bucket: { keys } = {} } = options;
  const buckets = await liveBuckets(session, options);
  const taken = new Set(buckets.flatMap(({ sources }) => sources));
  const sources = options.sources.filter((source) => !taken.has(source));
  const results: StreamRestoreResult[] = [];
  const onResult = (result: StreamRestoreResult): void => {
    results.push(result);
    options.onResult?.(result);
  };
  const plan = async (bucket: LiveBucket): Promise<readonly PlannedBucket[]> => {
    try {
      const planned = await planBucket(session, bucket, options);
      options.onEvent?.({ kind: "planned", plan: planned.plan });
      const result = await withoutWrites(session, planned, options);
      if (!result) return [planned];
      onResult(result);
    } catch (error) {
      if (signal?.aborted) throw known(error, signal);
      onResult({ stream: bucket.stream, status: "failed", error: known(error, signal) });
    }
    return [];
  };
  const waiting = (await Array.fromAsync(readAhead(buckets, atOnce, plan))).flat();
  const agree = async (others: readonly RestorePlan[]): Promise<boolean> => {
    if (options.agree && !(await options.agree([...waiting.map((one) => one.plan), ...others]))) return false;
    await writeBuckets(session, waiting.splice(0), { ...options, onResult });
    return true;
  };
  let streams: readonly StreamRestoreResult[] = [];
  if (sources.length > 0) {
    const cut = keys?.length ? { select: { subjects: await subjectsOfKeys(sources, keys, signal) } } : options.cut;
    streams = await mergeStreams(session, { ...options, sources, cut, agree });
  }
  // No stream had to be changed, so nobody was asked yet.
  if (waiting.length > 0 && !(await agree([]))) throw new RelightError("CANCELLED", "nothing was changed");
  return [...results, ...streams];
}

async function liveBuckets(session: Session, options: MergeStreamsOptions): Promise<readonly LiveBucket[]> {
  const { target, pending, as, cut } = options;
  // The merge of streams refuses these.
  if (as !== undefined || cut?.subjectRules?.length) return [];
  const nameOf = async (source: BackupSource): Promise<string> =>
    source.stream || ((await source.describe().catch(() => undefined))?.config.name ?? "");
  const names = await Array.fromAsync(options.sources, nameOf);
  const configs = new Map<string, StreamConfig>();
  for (const name of new Set(names.filter(isBucketName))) {
    // A killed merge of a bucket that was gone has saved values that only its next run knows of.
    if (pending.found.some(({ restore }) => restore.stream === name && restore.merge)) continue;
    if ((await options.mergeSafety?.unfinished(name))?.saved.length) continue;
    const isSilent = target.missing.includes(name);
    const info = isSilent
      ? await findLed(session, name).catch(() => undefined)
      : targetStreams(target).byName.get(name);
    if (info && bucketKind(info.config)) configs.set(name, info.config);
  }
  return [...configs].flatMap(([stream, { mirror }]) => {
    const hasOrigin = Boolean(mirror && !mirror.external && names.includes(mirror.name));
    // An origin that is gone is restored as a stream, together with its copies.
    if (hasOrigin && !configs.has(mirror?.name ?? "")) return [];
    return [{ stream, followsOrigin: hasOrigin, sources: options.sources.filter((_, at) => names[at] === stream) }];
  });
}

/** The result of a bucket into which nothing is written. Undefined for the others. */
async function withoutWrites(
  { api }: Session,
  bucket: PlannedBucket,
  options: MergeStreamsOptions,
): Promise<StreamRestoreResult | undefined> {
  const { plan, keys } = bucket;
  const { stream, action } = plan;
  if (action === "refuse") return { stream, status: "refused", plan, error: keysRefusal(keys) };
  if (options.dryRun && action === "merge") return { stream, status: "planned", plan, isVerified: true };
  if (action === "merge") return undefined;
  const error = keysShortfall(keys.plan, impossibleKeys(keys.plan));
  if (error) return { stream, status: "failed", plan, error };
  if (!options.dryRun) {
    // A killed run may have left chunks, or have written everything and not have said so.
    const outcome = await executeKeys(api, keys, { signal: options.signal });
    if (options.endsLoss) options.log.add(writtenBucket(bucket, keys.info, outcome, options));
  }
  return { stream, status: "skipped", plan };
}
