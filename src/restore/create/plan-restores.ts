import { RelightError } from "../../errors.ts";
import { hasErrCode } from "../../jetstream/api-error.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf } from "../../jetstream/limit-of.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import type { Ground, RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import { known, type StreamRestoreResult } from "../job/restore-result.ts";
import { restoredStream } from "../job/restored-stream.ts";
import { inOrder, streamTask } from "../job/schedule.ts";
import { HostJournal } from "../journal/host-journal.ts";
import { inDirectories } from "../journal/safety/in-directories.ts";
import { inRepository } from "../journal/safety/in-repository.ts";
import { SafetyBackups } from "../journal/safety/safety-backups.ts";
import { limitsFor } from "../plan/account-limits.ts";
import { type PreparedRestore, refusal, withContent } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import { smallRoomBytes } from "../plan/required-space.ts";
import { originNames } from "../plan/schedule.ts";
import { asTight, reservationPriority } from "../plan/share-quota.ts";
import { targetStreams } from "../plan/target-streams.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { RestoredOrigins } from "../send/restored-origins.ts";
import { PlanChanged, verifiesWhileSending } from "../send/send-backup.ts";
import { competesForStreams, leftPlaceholders, temporaryOf, withoutStreams } from "../swap/name-keeper.ts";
import { createStream } from "./creation.ts";
import { isNameTaken, planJob } from "./plan-job.ts";
import { type ReplaceJob, Replacement } from "./replacement.ts";
import { conflictWithMerges, readUnfinishedMerges } from "./unfinished-merges.ts";

/** A large stream keeps both cores busy, and holds some 50 MiB while it is sent. */
const weights = { all: 8, large: 4 };
const largeBytes = 8 * 1024 * 1024;

/** Plans the streams of a job that creates, skips or replaces them. Throws CANCELLED. */
export async function planRestores(job: RestoreJob, ground: Ground): Promise<Work> {
  const { session, choices, context, journal } = job;
  const { sources, pending, elsewhere } = ground;
  const onFailure = (stream: string, thrown: unknown): void => {
    const error = known(thrown, context.signal);
    if (error.code === "CANCELLED") throw error;
    job.fail(stream, error);
  };
  // A killed swap may still hold the subjects with a temporary stream.
  const names =
    choices.as === undefined && choices.ifExists !== "side-by-side" ? sources.map(({ stream }) => stream) : [];
  const placeholders = leftPlaceholders(ground.target, names);
  // A replacement also takes away those of a killed test of room.
  const leftBy = (stream: string): readonly string[] =>
    choices.ifExists === "replace" ? temporaryOf(ground.target, stream) : [placeholders.get(stream) ?? []].flat();
  const left = new Map(names.map((stream) => [stream, leftBy(stream)]));
  const target = withoutStreams(ground.target, [...left.values()].flat());
  const planned = await planJob(session.api, sources, target, {
    isOfMany: sources.length > 1,
    ...choices,
    ...context,
    journal,
    elsewhere,
    pending,
    onFailure,
  });
  // A site's restore finishes killed merges itself.
  const merges = choices.ifExists === "replace" || job.sharesLog ? [] : await readUnfinishedMerges(job);
  const allowed: PreparedRestore[] = [];
  for (const one of planned) {
    const conflict = conflictWithMerges(one, merges);
    if (conflict) job.fail(one.plan.stream, conflict);
    else allowed.push(one);
  }
  return new Restores(job, { ...ground, target }, allowed, left);
}

class Restores implements Work {
  readonly asked = [];
  readonly capacity = weights.all;
  readonly #job: RestoreJob;
  readonly #ground: Ground;
  readonly #tasks: readonly (StreamTask & { readonly prepared: PreparedRestore })[];
  readonly #temporaries: ReadonlyMap<string, readonly string[]>;
  readonly #shared: ReplaceJob;
  readonly #verified = new Map<BackupSource, PreparedRestore>();
  /** Copies that were deleted ahead of their origins, or why that has failed. */
  readonly #away = new Map<BackupSource, Promise<Replacement>>();
  #isCancelled = false;

  constructor(
    job: RestoreJob,
    ground: Ground,
    planned: readonly PreparedRestore[],
    temporaries: ReadonlyMap<string, readonly string[]>,
  ) {
    const { session, options, lock, connections } = job;
    const { chunkSize, inFlight } = options;
    const origins = new RestoredOrigins(job.restored);
    const keys = new Set<string>();
    this.#job = job;
    this.#ground = ground;
    this.#temporaries = temporaries;
    this.#shared = {
      session,
      lock,
      origins,
      journal: new HostJournal(ground.pending),
      safety: replaceSafety(job),
      sending: { connections, chunkSize, inFlight, restored: origins.restored },
      wait: replicaWait(),
      isHalfMade: (stream) =>
        ground.pending.found.some((one) => one.state === "half-made" && one.restore.stream === stream),
    };
    this.#tasks = inOrder(
      planned.map((prepared, at) => {
        const { key, after } = streamTask(prepared.plan.config);
        // Two backups may want one name. The second one then fails by itself.
        const isSecond = keys.has(key);
        keys.add(key);
        return {
          key: isSecond ? `${key} ${at}` : key,
          after: isSecond ? [key] : after,
          prepared,
          plan: prepared.plan,
          awaySince: ground.pending.found.find(
            ({ restore }) => restore.before && restore.stream === prepared.plan.stream,
          )?.restore.since,
          priority:
            (options.priority?.(prepared.source) ?? 0) +
            (prepared.target.tight ? 0 : reservationPriority(prepared.plan.config)),
          weight: weightOf(prepared, job.choices.parallel),
          run: () => this.#restore(prepared),
        };
      }),
    );
  }

  async begin(): Promise<readonly StreamTask[]> {
    const { session, lock, log, journal, sharesLog, choices } = this.#job;
    if (choices.dryRun) return this.#tasks;
    const ordered = this.#tasks.map(({ prepared }) => prepared);
    const changed = ordered.filter(({ plan }) => plan.action === "create" || plan.action === "replace");
    await lock?.take(changed.map(({ plan }) => plan.stream));
    // Use the sequence of the backup: a restored origin may have new messages already, which copies still need.
    for (const one of [...changed, ...ordered.filter(({ source }) => journal?.finished.has(source.stream))]) {
      this.#shared.origins.willRestore(one);
    }
    // A notice for each of a thousand calls would cost more than the moment between a creation and its record.
    const announced = changed.flatMap(({ plan }) => (plan.action === "replace" || !sharesLog ? plan.stream : []));
    // The streams that a killed run has finished count too, so that its notice ends.
    await log.announce(sharesLog ? announced : [...announced, ...(journal?.finished.values() ?? [])]);
    await journal?.begin(ordered);
    for (const name of changed.flatMap(({ plan }) => this.#temporaries.get(plan.stream) ?? [])) {
      await session.api.deleteStream(name);
    }
    await this.#takeCopiesAway(changed.filter(({ plan }) => plan.action === "replace"));
    return this.#tasks;
  }

  async end(): Promise<void> {
    await this.#shared.journal.close();
  }

  /**
   * If both a stream and its origin are replaced, the copy is deleted before its origin is touched. Otherwise it may copy
   * everything from the new origin again, and its limits would then delete messages that only it has.
   */
  async #takeCopiesAway(ordered: readonly PreparedRestore[]): Promise<void> {
    const { context } = this.#job;
    const replaced = new Map(ordered.map((one) => [one.plan.stream, one]));
    // A stream that fails its verification is not touched. Its own turn reports that.
    const willReplace = async (one: PreparedRestore | undefined): Promise<boolean> =>
      one !== undefined && (await this.#verify(one).catch(() => undefined))?.plan.action === "replace";
    for (const [stream, copy] of [...replaced].reverse()) {
      const live = targetStreams(this.#ground.target).byName.get(stream)?.config;
      let isNeeded = false;
      for (const name of live ? originNames(withoutAside(live)) : [])
        isNeeded ||= await willReplace(replaced.get(name));
      if (!isNeeded || context.signal?.aborted || !(await willReplace(copy))) continue;
      const away = Replacement.prepare(context, this.#shared, await this.#verify(copy)).then(async (replacement) => {
        await replacement.takeAway();
        return replacement;
      });
      this.#away.set(copy.source, away);
      await away.catch(() => {});
    }
  }

  async #restore(given: PreparedRestore): Promise<StreamRestoreResult | undefined> {
    const { session, context, choices } = this.#job;
    const { source } = given;
    let result: StreamRestoreResult;
    try {
      // Streams that were not started stay unchanged. Only one result reports the cancellation.
      if (context.signal?.aborted && !this.#away.has(source)) {
        if (this.#isCancelled) return undefined;
        throw new RelightError("CANCELLED", "the restore was cancelled");
      }
      const isReadLater = choices.dryRun ? !given.backup.archive : verifiesWhileSending(session, given);
      const isDecided = isNameTaken(given.plan) || (given.plan.action === "refuse" && !given.backup.archive);
      result = await this.#carryOut(isReadLater || isDecided ? given : await this.#verify(given));
    } catch (thrown) {
      const error = known(thrown, context.signal);
      const { plan } = this.#verified.get(source) ?? given;
      this.#isCancelled ||= error.code === "CANCELLED";
      result = { stream: plan.stream, status: "failed", plan, error };
    }
    if ("error" in result && given.plan.action !== "refuse") this.#shared.origins.failed(given);
    this.#verified.delete(source);
    this.#shared.safety.forget(given.plan.stream);
    await source.close().catch(() => {});
    return result;
  }

  async #verify(given: PreparedRestore): Promise<PreparedRestore> {
    const verified = this.#verified.get(given.source) ?? (await verifyRestore(given, this.#job.context));
    this.#verified.set(given.source, verified);
    return verified;
  }

  async #carryOut(prepared: PreparedRestore): Promise<StreamRestoreResult> {
    const { context, journal, choices } = this.#job;
    const { plan, source, content } = prepared;
    const { stream } = plan;
    const { origins } = this.#shared;
    context.onEvent?.({ kind: "planned", plan });
    if (plan.action === "skip") {
      const isEarlier = journal?.finished.has(source.stream) ?? false;
      const outcome = isEarlier ? { returned: plan.expected.messages, done: {} } : { returned: 0 };
      await this.#job.conclude({ plan, sources: [source], ...outcome });
      return { stream, status: "skipped", plan, isEarlier };
    }
    if (plan.action === "refuse") return { stream, status: "refused", plan, error: refusal(prepared) };
    if (choices.dryRun) return { stream, status: "planned", plan, isVerified: content.basis === "verified" };
    origins.willRestore({ plan });
    await journal?.starts(prepared);
    try {
      const done = plan.action === "replace" ? await this.#replace(prepared) : await this.#create(prepared);
      origins.willRestore(done);
      await journal?.finishes(prepared, done.info);
      const restored = restoredStream(prepared, done);
      await this.#job.conclude({ plan: done.plan, sources: [source], returned: restored.returned, done }, restored);
      return { stream, status: "restored", plan: done.plan, done };
    } catch (error) {
      if (error instanceof PlanChanged) return await this.#carryOut(error.verified);
      // The server may have room for `max_bytes`, but not for the archive beside it.
      const target =
        plan.action === "create" && isOutOfRoom(error) ? asTight(prepared.target, plan.config) : prepared.target;
      if (target === prepared.target || prepared.target.tight?.has(stream)) throw error;
      return await this.#carryOut(withContent({ ...prepared, target }, content));
    }
  }

  #create(prepared: PreparedRestore): Promise<ExecutedRestore> {
    const { context, openedAt: lockedAt } = this.#job;
    return createStream(context, { ...this.#shared, lockedAt, pending: this.#ground.pending }, prepared);
  }

  async #replace(prepared: PreparedRestore): Promise<ExecutedRestore> {
    const begun = this.#away.get(prepared.source) ?? Replacement.prepare(this.#job.context, this.#shared, prepared);
    return await (await begun).finish();
  }
}

const isOutOfRoom = hasErrCode(ApiErrorCode.storageExceeded, ApiErrorCode.insufficientResources);

/** A directory, unless a snapshot was asked for or no directory can be written. */
function replaceSafety({ session, place, context, options, choices }: RestoreJob): SafetyBackups {
  const { repository, tool } = options;
  const { onEvent } = context;
  const directories = repository && choices.safetySnapshot ? [] : [inDirectories(session, { tool, place, onEvent })];
  const snapshots = repository ? [inRepository(session, { repository, tool, onEvent, beforeReplacing: true })] : [];
  return new SafetyBackups([...directories, ...snapshots], { passesOver: ({ code }) => code === "FILE_SYSTEM" });
}

function weightOf(prepared: PreparedRestore, parallel: number | undefined): number {
  const {
    plan: { action, route },
    facts,
    target,
  } = prepared;
  if (action === "skip" || action === "refuse") return 1;
  // Tight streams fit only in their order.
  if (target.tight) return Number.POSITIVE_INFINITY;
  // Putting a replaced stream back must find the room that it had. The two routes create and delete streams out of turn.
  if ((action === "replace" && !isSelfContained(prepared)) || route === "by-message" || route === "through-mirror")
    return Number.POSITIVE_INFINITY;
  return parallel === undefined && facts.decodedBytes > largeBytes ? weights.large : 1;
}

/** Whether a replacement is small, and neither needs nor frees anything that the order of the streams could decide. Pure. */
function isSelfContained({ plan: { config }, facts, live: { existing, copies }, target }: PreparedRestore): boolean {
  if (!existing || copies.length > 0 || Math.max(facts.decodedBytes, existing.state.bytes) >= smallRoomBytes)
    return false;
  if (competesForStreams(target, config)) return false;
  const isPlain = (one: StreamConfig): boolean =>
    originNames(one).length === 0 && limitOf(one.max_bytes) === Number.POSITIVE_INFINITY && one.storage !== "memory";
  const { max_storage, max_consumers } = limitsFor(target.account, config);
  const hasSameSubjects = String(config.subjects) === String(existing.config.subjects);
  return max_storage < 0 && max_consumers <= 0 && hasSameSubjects && isPlain(config) && isPlain(existing.config);
}
