import { RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { restoredState } from "../../repository/restores/restore-records.ts";
import { placeSafetyHold } from "../../repository/retention/holds.ts";
import { isSetAside } from "../../source/repository-source.ts";
import { clockOf } from "../../system/context.ts";
import type { RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import type { LoggedStream } from "../job/restore-log.ts";
import { type StreamRestoreResult, toRestoreError } from "../job/restore-result.ts";
import { sourceText } from "../job/restored-stream.ts";
import { inDirectories } from "../journal/safety/in-directories.ts";
import { withReadOnlyHint } from "../journal/safety/require-writable.ts";
import { backUpRestored, takeSafetySnapshot } from "../journal/safety/safety-snapshot.ts";
import { placeFields, placeText, type SavedPlace } from "../journal/safety/saved-stream.ts";
import { type Choices, raisedLimits } from "../plan/choices.ts";
import type { KeysOutcome } from "../plan/keys-plan.ts";
import { copyName } from "../plan/live-copies.ts";
import type { RestorePlan } from "../plan/restore-plan.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { executeKeys, keysShortfall } from "./keys/execute-keys.ts";
import type { DownstreamStream } from "./keys/newer-in-copies.ts";
import type { PlannedBucket } from "./plan-bucket.ts";

/** `near`: the location of the backup beside which a safety directory goes. */
type StreamToSave = DownstreamStream & { readonly near: string | undefined };

/** The writes of a job into live buckets. */
export class BucketWrites implements Work {
  readonly capacity = 4;
  readonly #job: RestoreJob;
  readonly #buckets: readonly PlannedBucket[];
  readonly #repository: Repository | undefined;
  #snapshot: string | undefined;
  #notice: AsyncDisposable | undefined;
  /** The safety backups of buckets and copies, by `copyName`. */
  readonly #saved = new Map<string, SavedPlace>();

  /** `repository`: the one that takes safety backups. */
  constructor(job: RestoreJob, buckets: readonly PlannedBucket[], repository: Repository | undefined) {
    this.#repository = repository;
    this.#job = job;
    this.#buckets = buckets;
  }

  get asked(): readonly RestorePlan[] {
    return this.#buckets.map(({ plan }) => plan);
  }

  /**
   * Saves the buckets if there is a repository, and their endangered copies in any case. That comes after the plans, so
   * it has every value that a write replaces.
   */
  async begin(): Promise<readonly StreamTask[]> {
    const { log, options } = this.#job;
    const savesBuckets = this.#repository !== undefined || options.repository !== undefined;
    const streams = this.#buckets.flatMap(({ keys, sources }) =>
      [...(savesBuckets ? [{ info: keys.info }] : []), ...keys.endangeredCopies].map((stream) => ({
        ...stream,
        near: sources.at(-1)?.location,
      })),
    );
    const distinct = new Map(streams.map((stream): [string, StreamToSave] => [copyName(stream), stream]));
    for (const [session, group] of Map.groupBy(distinct.values(), ({ home }) => home?.session ?? this.#job.session))
      await this.#save(session, group);
    // A concurrent backup must not take the keys that are deleted here for a mass deletion.
    const deleting = this.asked.filter(({ keys }) => keys?.keys.some(({ action }) => action === "delete"));
    this.#notice = await log.announceUntilDisposed(deleting.map(({ stream }) => stream));
    return this.#buckets.map((bucket) => ({
      key: bucket.plan.stream,
      after: [],
      plan: bucket.plan,
      run: () => this.#write(bucket),
    }));
  }

  /** Otherwise the last backup has the values that were undone, and the next restore would bring those back. */
  async end(): Promise<void> {
    const { session, log, options } = this.#job;
    const { repository, tool, signal, onUnrecorded } = options;
    if (this.#buckets.length === 0) return;
    // The record must replace the notice without a gap, and the notice would postpone the backup below.
    await log.settled();
    await this.#notice?.[Symbol.asyncDispose]();
    if (!repository || this.#snapshot === undefined || signal?.aborted) return;
    try {
      await backUpRestored(repository, session, await this.#live(), { tool, signal });
    } catch (error) {
      onUnrecorded?.(
        `the restored values are not backed up until the next backup runs: ${toRestoreError(error, signal).message}`,
      );
    }
  }

  /** Saves the streams of one account. */
  async #save(session: Session, streams: readonly StreamToSave[]): Promise<void> {
    const { context, options, place } = this.#job;
    const { tool, signal } = options;
    const repository = this.#repository;
    const read = ({ info }: StreamToSave): Promise<StreamInfo> => session.api.streamInfo(info.config.name);
    if (!repository) {
      const directories = inDirectories(session, { tool, place });
      for (const stream of streams) {
        for (const saved of await directories.save(context, [await read(stream)], { near: stream.near }))
          this.#saved.set(copyName(stream), saved.place);
      }
      return;
    }
    const saving = takeSafetySnapshot(repository, session, await Array.fromAsync(streams, read), { tool, signal });
    const { id, entries } = await saving.catch((error: unknown) =>
      Promise.reject(withReadOnlyHint(toRestoreError(error, signal))),
    );
    const snapshot = await placeSafetyHold(repository, id, entries.values());
    if (session === this.#job.session) this.#snapshot = snapshot;
    for (const stream of streams) this.#saved.set(copyName(stream), { snapshot });
  }

  #live(): Promise<StreamInfo[]> {
    return Array.fromAsync(this.#buckets, ({ plan }) => this.#job.session.api.streamInfo(plan.stream));
  }

  #savedCopyNotes({ keys }: PlannedBucket): string[] {
    return keys.endangeredCopies.map(copyName).flatMap((name) => {
      const place = this.#saved.get(name);
      return place ? `saved the previous state of downstream stream "${name}" in ${placeText(place)}` : [];
    });
  }

  async #write(bucket: PlannedBucket): Promise<StreamRestoreResult> {
    const { plan } = bucket;
    const { stream } = plan;
    const written = await writeBucket(this.#job, bucket, this.#snapshot).catch((thrown: unknown) => {
      throw withSnapshot(toRestoreError(thrown, this.#job.context.signal), this.#snapshot);
    });
    const place = this.#repository ? undefined : this.#saved.get(stream);
    const outcome = { ...written.outcome, notes: [...written.outcome.notes, ...this.#savedCopyNotes(bucket)] };
    const done = { ...written, outcome, ...(place && placeFields(place)) };
    const error = keysShortfall(bucket.keys.plan, done.keys.left);
    return error ? { stream, status: "failed", plan, done, error } : { stream, status: "restored", plan, done };
  }
}

async function writeBucket(
  job: RestoreJob,
  bucket: PlannedBucket,
  safetySnapshot: string | undefined,
): Promise<ExecutedRestore & { readonly keys: KeysOutcome }> {
  const {
    session: { api },
    context,
    choices,
  } = job;
  const { plan, sources } = bucket;
  const { stream } = plan;
  const { signal, onEvent } = context;
  const clock = clockOf(context);
  const started = clock.now();
  if (plan.changes.length > 0) {
    await api.updateStream({ ...(await api.streamInfo(stream)).config, ...raisedLimits(choices) });
  }
  const onProgress = (bytes: number, totalBytes: number): void =>
    onEvent?.({ kind: "sending", stream, bytes, totalBytes });
  const { notes, ...keys } = await executeKeys(api, bucket.keys, { signal, onProgress });
  const info = await api.streamInfo(stream);
  const written = { ...writtenBucket(bucket, info, keys, choices), safety: safetySnapshot };
  const hasFailures = keys.left.some(({ outcome }) => outcome === "failed");
  await job.conclude({ plan, sources, returned: written.returned, hasFailures }, written);
  const outcome = { mismatches: [], notes, consumers: [], arrived: 0 };
  return { plan, info, outcome, keys, safetySnapshot, doubts: [], seconds: (clock.now() - started) / 1000 };
}

/** What was written, for the repository. A loss is undone only if all of its keys were meant, and none has failed. Pure. */
export function writtenBucket(
  { plan, backups }: PlannedBucket,
  info: StreamInfo,
  { changedBack, broughtBack, deleted, left }: KeysOutcome,
  { cut, bucket, removals }: Choices,
): LoggedStream {
  // Two sets of servers have written these keys, and nothing tells which value is right. So the warning has to stay.
  const hasConflicts =
    (plan.keys?.rewritten ?? plan.keys?.fromIncident) !== undefined && backups.some(({ source }) => isSetAside(source));
  const isPart = cut || bucket?.keys?.length || hasConflicts || left.some(({ outcome }) => outcome === "failed");
  const used = backups.filter(({ takenAt = "" }) => !bucket?.to || takenAt <= bucket.to.toISOString());
  const whole = isPart ? [] : used.flatMap(({ source }) => source.whole ?? []);
  return {
    stream: plan.stream,
    action: "keys",
    returned: changedBack + broughtBack,
    deletedKeys: deleted || undefined,
    after: restoredState(info),
    removals: isPart ? undefined : removals,
    backups: whole.map(({ takenAt }) => takenAt),
    backupsOf: whole[0]?.account,
    source: backups[0] && sourceText(backups[0].source, plan.stream),
  };
}

function withSnapshot(error: RelightError, snapshot: string | undefined): RelightError {
  if (snapshot === undefined) return error;
  const { code, message, context, hint } = error;
  return new RelightError(code, `${message}; the previous state was saved as snapshot ${snapshot}`, {
    cause: error,
    hint,
    context: { ...context, snapshot },
  });
}
