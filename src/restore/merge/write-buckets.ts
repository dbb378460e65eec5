import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { restoredState } from "../../repository/restores/restore-records.ts";
import { holdSnapshot } from "../../repository/retention/holds.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { ExecutedRestore } from "../execute-restore.ts";
import { executeKeys, keysShortfall } from "../keys/execute-keys.ts";
import type { KeysOutcome } from "../plan/keys-plan.ts";
import { backUpRestored, takeSafetySnapshot } from "../replace/safety-snapshot.ts";
import type { LoggedStream } from "../restore-log.ts";
import { known, type StreamRestoreResult } from "../restore-run.ts";
import { sourceText } from "../restored-stream.ts";
import type { MergeStreamsOptions } from "./merge-streams.ts";
import type { PlannedBucket } from "./plan-bucket.ts";

const atOnce = 4;

/**
 * Saves the buckets in one held snapshot if there is a repository, and carries out their plans. The snapshot comes
 * after the plans, so it has every value that a write replaces. Throws what taking it throws.
 */
export async function writeBuckets(
  session: Session,
  buckets: readonly PlannedBucket[],
  options: MergeStreamsOptions & { readonly onResult: (result: StreamRestoreResult) => void },
): Promise<void> {
  const { repository, tool, signal, log, onResult } = options;
  if (buckets.length === 0) return;
  const live = (): Promise<StreamInfo[]> => Array.fromAsync(buckets, ({ plan }) => session.api.streamInfo(plan.stream));
  const snapshot = repository && (await takeSafetySnapshot(repository, session, await live(), { tool, signal })).id;
  if (repository && snapshot) await holdSnapshot(repository, snapshot);
  await inParallel(buckets, options.parallel ?? atOnce, async (bucket) => {
    const { plan } = bucket;
    const { stream } = plan;
    try {
      const done = await writeBucket(session, bucket, snapshot, options);
      const error = keysShortfall(bucket.keys.plan, done.keys.left);
      onResult(error ? { stream, status: "failed", plan, done, error } : { stream, status: "restored", plan, done });
    } catch (thrown) {
      onResult({ stream, status: "failed", plan, error: withSnapshot(known(thrown, signal), snapshot) });
    }
  });
  if (signal?.aborted) return;
  // Otherwise the last backup has the values that were undone, and the next restore would bring those back.
  await log.settled();
  try {
    if (repository) await backUpRestored(repository, session, await live(), { tool, signal });
  } catch (error) {
    options.onUnrecorded?.(
      `no backup has the values that were written, until the next one: ${known(error, signal).message}`,
    );
  }
}

async function writeBucket(
  { api }: Session,
  bucket: PlannedBucket,
  safetySnapshot: string | undefined,
  options: MergeStreamsOptions,
): Promise<ExecutedRestore & { readonly keys: KeysOutcome }> {
  const { plan } = bucket;
  const { stream } = plan;
  const { signal, onEvent, log } = options;
  const started = Date.now();
  if (plan.config.max_age !== bucket.keys.info.config.max_age) {
    await api.updateStream({ ...(await api.streamInfo(stream)).config, max_age: 0 });
  }
  const onProgress = (bytes: number, totalBytes: number): void =>
    onEvent?.({ kind: "sending", stream, bytes, totalBytes });
  const { notes, ...keys } = await executeKeys(api, bucket.keys, { signal, onProgress });
  const info = await api.streamInfo(stream);
  log.add({ ...writtenBucket(bucket, info, keys, options), safety: safetySnapshot });
  const outcome = { mismatches: [], notes, consumers: [], arrived: 0 };
  return { plan, info, outcome, keys, safetySnapshot, doubts: [], seconds: (Date.now() - started) / 1000 };
}

/** What was written, for the repository. A loss is undone only if all of its keys were meant, and none has failed. Pure. */
export function writtenBucket(
  { plan, backups }: PlannedBucket,
  info: StreamInfo,
  { changedBack, broughtBack, left }: KeysOutcome,
  { cut, bucket }: MergeStreamsOptions,
): LoggedStream {
  const isPart = cut || bucket?.keys?.length || left.some(({ outcome }) => outcome === "failed");
  const used = backups.filter(({ takenAt = "" }) => !bucket?.to || takenAt <= bucket.to.toISOString());
  const whole = isPart ? [] : used.flatMap(({ source }) => source.whole ?? []);
  return {
    stream: plan.stream,
    action: "keys",
    returned: changedBack + broughtBack,
    after: restoredState(info),
    backups: whole.map(({ takenAt }) => takenAt),
    backupsOf: whole[0]?.account,
    source: backups[0] && sourceText(backups[0].source, plan.stream),
  };
}

function withSnapshot(error: RelightError, snapshot: string | undefined): RelightError {
  if (snapshot === undefined) return error;
  const { code, message, context, hint } = error;
  return new RelightError(code, `${message}; what it had before is in the held snapshot ${snapshot}`, {
    cause: error,
    hint,
    context: { ...context, snapshot },
  });
}
