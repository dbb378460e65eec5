import { RelightError } from "../../errors.ts";
import { hasErrCode } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { PlanInput, RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import { type StreamRestoreResult, toRestoreError } from "../job/restore-result.ts";
import { restoredStream } from "../job/restored-stream.ts";
import { inOrder, streamTask } from "../job/schedule.ts";
import { HostJournal } from "../journal/host-journal.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import { type PreparedRestore, refusal, withContent } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import { originNames } from "../plan/schedule.ts";
import { asTight, reservationPriority } from "../plan/share-quota.ts";
import { targetStreams } from "../plan/target-streams.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { RestoredOrigins } from "../send/restored-origins.ts";
import { PlanChanged, verifiesWhileSending } from "../send/send-backup.ts";
import { neededSubjects } from "../swap/may-restore.ts";
import { leftPlaceholders, temporaryOf, withoutStreams } from "../swap/name-keeper.ts";
import { findDeniedPlans, type NeededPermissions } from "../swap/plan-permissions.ts";
import { createStream } from "./creation.ts";
import { isNameTaken, planJob } from "./plan-job.ts";
import { interruptedOriginal, replaceSafety, requireReplaceSafety } from "./replace-safety.ts";
import { type ReplaceJob, Replacement } from "./replacement.ts";
import { restoreWeight, totalRestoreWeight } from "./restore-weight.ts";
import { conflictWithMerges, readUnfinishedMerges } from "./unfinished-merges.ts";

/** Plans the streams of a job that creates, skips or replaces them. Throws CANCELLED and the store's errors. */
export async function planRestores(job: RestoreJob, input: PlanInput): Promise<Work> {
  const { session, choices, context, journal } = job;
  const { sources, pending, elsewhere } = input;
  const onFailure = (stream: string, thrown: unknown): void => {
    const error = toRestoreError(thrown, context.signal);
    if (error.code === "CANCELLED") throw error;
    job.fail(stream, error);
  };
  const temporaries = findTemporaryStreams(job, input);
  const target = withoutStreams(input.target, [...temporaries.values()].flat());
  const planned = await planJob(session.api, sources, target, {
    isOfMany: sources.length > 1,
    ...choices,
    ...context,
    journal,
    elsewhere,
    pending,
    onFailure,
  });
  // A restore of all accounts, which shares its log, finishes interrupted merges itself.
  const merges = choices.ifExists === "replace" || job.sharesLog ? [] : await readUnfinishedMerges(job);
  const allowed: PreparedRestore[] = [];
  for (const prepared of planned) {
    const conflict = conflictWithMerges(prepared, merges);
    if (conflict) job.fail(prepared.plan.stream, conflict);
    else allowed.push(prepared);
  }
  if (allowed.some(({ plan }) => plan.action === "replace")) await requireReplaceSafety(job);
  const needs = new Map(allowed.map((prepared) => [prepared.source, restorePermissions(session, prepared)]));
  return new Restores(job, { ...input, target }, allowed, temporaries, await findDeniedPlans(session.api, needs));
}

function restorePermissions(session: Session, prepared: PreparedRestore): NeededPermissions {
  const { action, stream } = prepared.plan;
  if (action !== "create" && action !== "replace") return { publish: [] };
  const deletion = action === "replace" ? [`${session.api.prefix}.STREAM.DELETE.${stream}`] : [];
  return { publish: [...neededSubjects(session, prepared), ...deletion] };
}

/** By stream, the temporary streams of interrupted runs that must be deleted before it is restored. */
function findTemporaryStreams({ choices }: RestoreJob, { sources, target }: PlanInput): Map<string, readonly string[]> {
  const isRenamed = choices.as !== undefined || choices.ifExists === "side-by-side";
  if (isRenamed) return new Map();
  const names = sources.map(({ stream }) => stream);
  // A replacement removes all of them, including those of an interrupted capacity check.
  if (choices.ifExists === "replace") return new Map(names.map((stream) => [stream, temporaryOf(target, stream)]));
  // Other restores remove only the placeholder that still reserves their subjects.
  return new Map(Array.from(leftPlaceholders(target, names), ([stream, placeholder]) => [stream, [placeholder]]));
}

type RestoreTask = StreamTask & { readonly prepared: PreparedRestore };

/** The planned creations and replacements of a job. The scheduler calls `begin`, runs its tasks, and calls `end`. */
class Restores implements Work {
  /** These plans need no confirmation from the job. */
  readonly asked = [];
  readonly capacity = totalRestoreWeight;
  readonly #job: RestoreJob;
  readonly #input: PlanInput;
  readonly #tasks: readonly RestoreTask[];
  readonly #temporaries: ReadonlyMap<string, readonly string[]>;
  /** The streams that the user lacks the permissions to restore. */
  readonly #denied: ReadonlyMap<BackupSource, RelightError>;
  readonly #shared: ReplaceJob;
  readonly #verified = new Map<BackupSource, PreparedRestore>();
  /** The replacements of copies that were deleted ahead of their origins. A failed deletion is a rejected promise. */
  readonly #deletedCopies = new Map<BackupSource, Promise<Replacement>>();
  #hasReportedCancellation = false;

  constructor(
    job: RestoreJob,
    input: PlanInput,
    planned: readonly PreparedRestore[],
    temporaries: ReadonlyMap<string, readonly string[]>,
    denied: ReadonlyMap<BackupSource, RelightError>,
  ) {
    const { session, options, lock, connections } = job;
    const { chunkSize, inFlight } = options;
    const origins = new RestoredOrigins(job.restored);
    this.#job = job;
    this.#input = input;
    this.#temporaries = temporaries;
    this.#denied = denied;
    this.#shared = {
      session,
      lock,
      origins,
      journal: new HostJournal(input.pending),
      safety: replaceSafety(job),
      sending: { connections, chunkSize, inFlight, restored: origins.restored },
      wait: replicaWait(),
      isHalfMade: (stream) =>
        input.pending.found.some(({ state, restore }) => state === "half-made" && restore.stream === stream),
    };
    this.#tasks = inOrder(this.#createTasks(planned));
  }

  #createTasks(planned: readonly PreparedRestore[]): RestoreTask[] {
    const { options, choices } = this.#job;
    const { pending } = this.#input;
    const usedKeys = new Set<string>();
    return planned.map((prepared, index) => {
      const { plan, source, target } = prepared;
      const { key, after } = streamTask(plan.config);
      // If two backups have the same target name, the second runs after the first and fails on its own.
      const isDuplicate = usedKeys.has(key);
      usedKeys.add(key);
      const interruptedSwap = pending.found.find(({ restore }) => restore.before && restore.stream === plan.stream);
      // Streams that reserve space with `max_bytes` go last. If the quota is tight, planning has already set the order.
      const quotaPriority = target.tight ? 0 : reservationPriority(plan.config);
      return {
        key: isDuplicate ? `${key} ${index}` : key,
        after: isDuplicate ? [key] : after,
        prepared,
        plan,
        awaySince: interruptedSwap?.restore.since,
        priority: (options.priority?.(source) ?? 0) + quotaPriority,
        weight: restoreWeight(prepared, choices.parallel),
        run: () => this.#runTask(prepared),
      };
    });
  }

  async begin(): Promise<readonly StreamTask[]> {
    const { session, lock, log, journal, choices } = this.#job;
    if (choices.dryRun) return this.#tasks;
    const ordered = this.#tasks.map(({ prepared }) => prepared);
    const permitted = ordered.filter(({ source }) => !this.#denied.has(source));
    const changed = permitted.filter(({ plan }) => plan.action === "create" || plan.action === "replace");
    await lock?.take(changed.map(({ plan }) => plan.stream));
    const finishedEarlier = ordered.filter(({ source }) => journal?.finished.has(source.stream));
    // Copies resume from the backup's last sequence. A restored origin may already have newer messages that they need.
    for (const prepared of [...changed, ...finishedEarlier]) this.#shared.origins.willRestore(prepared);
    await log.announce(this.#streamsToAnnounce(changed));
    await journal?.begin(ordered);
    for (const name of changed.flatMap(({ plan }) => this.#temporaries.get(plan.stream) ?? [])) {
      await session.api.deleteStream(name);
    }
    await this.#deleteCopiesFirst(changed.filter(({ plan }) => plan.action === "replace"));
    return this.#tasks;
  }

  async end(): Promise<void> {
    await this.#shared.journal.close();
  }

  /** The streams for the repository's notice that a restore is in progress. */
  #streamsToAnnounce(changed: readonly PreparedRestore[]): string[] {
    const { sharesLog, journal } = this.#job;
    const plans = changed.map(({ plan }) => plan);
    // A thousand jobs may share a log. A notice for each creation would cost more than it is worth.
    if (sharesLog) return plans.filter(({ action }) => action === "replace").map(({ stream }) => stream);
    // Including the streams that an interrupted run has finished ends that run's notice.
    return [...plans.map(({ stream }) => stream), ...(journal?.finished.values() ?? [])];
  }

  /**
   * If both a stream and its origin are replaced, the copy is deleted before its origin is touched. Otherwise it may copy
   * everything from the new origin again, and its limits would then delete messages that only it has.
   */
  async #deleteCopiesFirst(ordered: readonly PreparedRestore[]): Promise<void> {
    const replacements = new Map(ordered.map((prepared) => [prepared.plan.stream, prepared]));
    for (const copy of [...replacements.values()].reverse()) {
      if (!(await this.#hasReplacedOrigin(copy.plan.stream, replacements))) continue;
      if (this.#job.context.signal?.aborted || !(await this.#willReplace(copy))) continue;
      const deletion = this.#saveAndDelete(await this.#verify(copy));
      this.#deletedCopies.set(copy.source, deletion);
      // The copy's own task reports a failure.
      await deletion.catch(() => {});
    }
  }

  async #hasReplacedOrigin(stream: string, replacements: ReadonlyMap<string, PreparedRestore>): Promise<boolean> {
    const liveConfig = targetStreams(this.#input.target).byName.get(stream)?.config;
    if (!liveConfig) return false;
    for (const name of originNames(withoutAside(liveConfig))) {
      const origin = replacements.get(name);
      if (origin && (await this.#willReplace(origin))) return true;
    }
    return false;
  }

  /** A stream whose backup fails verification is not touched. Its own task reports the error. */
  async #willReplace(prepared: PreparedRestore): Promise<boolean> {
    const verified = await this.#verify(prepared).catch(() => undefined);
    return verified?.plan.action === "replace";
  }

  async #saveAndDelete(verified: PreparedRestore): Promise<Replacement> {
    const replacement = await Replacement.prepare(this.#job.context, this.#shared, verified);
    await replacement.takeAway();
    return replacement;
  }

  async #runTask(prepared: PreparedRestore): Promise<StreamRestoreResult | undefined> {
    const { context } = this.#job;
    const { source } = prepared;
    let result: StreamRestoreResult;
    try {
      // Streams that were not started stay unchanged. Only one result reports the cancellation.
      if (context.signal?.aborted && !this.#deletedCopies.has(source)) {
        if (this.#hasReportedCancellation) return undefined;
        throw new RelightError("CANCELLED", "the restore was cancelled");
      }
      const denial = this.#denied.get(source);
      if (denial) throw denial;
      result = await this.#executePlan(this.#needsVerification(prepared) ? await this.#verify(prepared) : prepared);
    } catch (thrown) {
      const error = toRestoreError(thrown, context.signal);
      const { plan } = this.#verified.get(source) ?? prepared;
      this.#hasReportedCancellation ||= error.code === "CANCELLED";
      result = { stream: plan.stream, status: "failed", plan, error };
    }
    if ("error" in result && prepared.plan.action !== "refuse") this.#shared.origins.failed(prepared);
    this.#verified.delete(source);
    this.#shared.safety.forget(prepared.plan.stream);
    await source.close().catch(() => {});
    return result;
  }

  /** Whether the whole backup must be read before its plan is executed or reported. */
  #needsVerification(prepared: PreparedRestore): boolean {
    const { session, choices } = this.#job;
    const { plan, backup } = prepared;
    if (isNameTaken(plan)) return false;
    // If nothing will be sent, only a local archive is worth reading.
    if (choices.dryRun || plan.action === "refuse") return backup.archive !== undefined;
    return !verifiesWhileSending(session, prepared);
  }

  async #verify(prepared: PreparedRestore): Promise<PreparedRestore> {
    const verified = this.#verified.get(prepared.source) ?? (await verifyRestore(prepared, this.#job.context));
    this.#verified.set(prepared.source, verified);
    return verified;
  }

  async #executePlan(prepared: PreparedRestore): Promise<StreamRestoreResult> {
    const { context, choices } = this.#job;
    const { plan, content } = prepared;
    const { stream } = plan;
    context.onEvent?.({ kind: "planned", plan });
    if (plan.action === "skip") return await this.#skip(prepared);
    if (plan.action === "refuse") return { stream, status: "refused", plan, error: refusal(prepared) };
    if (choices.dryRun) return { stream, status: "planned", plan, isVerified: content.basis === "verified" };
    return await this.#createOrReplace(prepared);
  }

  async #skip({ plan, source }: PreparedRestore): Promise<StreamRestoreResult> {
    // A stream that the interrupted run has finished is reported as restored in full.
    const wasRestoredEarlier = this.#job.journal?.finished.has(source.stream) ?? false;
    const outcome = wasRestoredEarlier ? { returned: plan.expected.messages, done: {} } : { returned: 0 };
    await this.#job.conclude({ plan, sources: [source], ...outcome });
    return { stream: plan.stream, status: "skipped", plan, isEarlier: wasRestoredEarlier };
  }

  async #createOrReplace(prepared: PreparedRestore): Promise<StreamRestoreResult> {
    const { journal } = this.#job;
    const { origins } = this.#shared;
    const { plan, source } = prepared;
    // Verification can change the last sequence from which copies resume, so it is updated before and after.
    origins.willRestore({ plan });
    const original = interruptedOriginal(this.#input.pending.found, prepared);
    await journal?.starts(prepared);
    try {
      const done = plan.action === "replace" ? await this.#replace(prepared) : await this.#create(prepared);
      origins.willRestore(done);
      await journal?.finishes(prepared, done.info);
      const resumesReplacement = original !== undefined && this.#job.choices.ifExists === "replace";
      const saved = resumesReplacement && plan.action === "create" ? { ...done, ...placeFields(original) } : done;
      const restored = restoredStream(prepared, saved);
      const ended = {
        plan: done.plan,
        sources: [source],
        returned: restored.returned,
        done: saved,
        resumesReplacement,
      };
      await this.#job.conclude(ended, restored);
      return { stream: plan.stream, status: "restored", plan: done.plan, done, original };
    } catch (error) {
      const replanned = planRetry(prepared, error);
      if (!replanned) throw error;
      return await this.#executePlan(replanned);
    }
  }

  #create(prepared: PreparedRestore): Promise<ExecutedRestore> {
    const { context, openedAt: lockedAt } = this.#job;
    return createStream(context, { ...this.#shared, lockedAt, pending: this.#input.pending }, prepared);
  }

  async #replace(prepared: PreparedRestore): Promise<ExecutedRestore> {
    const started = await this.#deletedCopies.get(prepared.source);
    const replacement = started ?? (await Replacement.prepare(this.#job.context, this.#shared, prepared));
    return await replacement.finish();
  }
}

const isOutOfRoom = hasErrCode(ApiErrorCode.storageExceeded, ApiErrorCode.insufficientResources);

/** Undefined if no other plan can avoid the error. */
function planRetry(prepared: PreparedRestore, error: unknown): PreparedRestore | undefined {
  if (error instanceof PlanChanged) return error.verified;
  const { plan, target, content } = prepared;
  if (plan.action !== "create" || !isOutOfRoom(error)) return undefined;
  // The server may have space for `max_bytes`, but not for the archive too. Retry once with a smaller reservation.
  const withSmallerReservation = asTight(target, plan.config);
  const cannotShrink = withSmallerReservation === target || target.tight?.has(plan.stream);
  return cannotShrink ? undefined : withContent({ ...prepared, target: withSmallerReservation }, content);
}
