import { asRelightError, ignoring, isRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import type { ConsumerMove } from "../../repository/restores/consumer-move.ts";
import { clockOf, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import type { RestoreJob, StreamTask, Work } from "../job/restore-job.ts";
import { type StreamRestoreResult, toRestoreError } from "../job/restore-result.ts";
import { withReadOnlyHint } from "../journal/safety/require-writable.ts";
import { placeFields, type SavedStream } from "../journal/safety/saved-stream.ts";
import { killedSwapGaps } from "../plan/plain-publishes.ts";
import { receivingStreams } from "../plan/receiving-streams.ts";
import { roomForSwap, smallRoomBytes } from "../plan/required-space.ts";
import type { RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";
import { requireRestorable } from "../swap/may-restore.ts";
import { leftPlaceholders, temporaryOf } from "../swap/name-keeper.ts";
import { removeSideSubject } from "../swap/store-publishes.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";
import { releaseHeld } from "../swap/workers.ts";
import type { EarlierAppends } from "./append/earlier-appends.ts";
import type { PlannedAppend } from "./append/plan-append.ts";
import { keptReceiptsNote, readReceipts, removeReceipts } from "./append/receipts.ts";
import { appendToStream } from "./append-to-stream.ts";
import { withAppendOffer } from "./choose-merge-method.ts";
import { compareAhead } from "./compare-ahead.ts";
import { resetConsumer, withSwapOffer } from "./consumers/reset-consumer.ts";
import { remainingNotes } from "./consumers/unverified-consumers.ts";
import { countMerged } from "./count-merged.ts";
import { mergeStream } from "./merge-stream.ts";
import { endsLoss, lacksOnlyExpired, type MergeEnd, mergedStream } from "./merged-stream.ts";
import { mergeTask, needsOnlyRelease, type PlannedMerges } from "./plan-stream-merges.ts";
import type { PlannedMerge } from "./planned-merge.ts";
import { awaySince, isLossConcealed } from "./planned-merge.ts";
import type { RelatedMerges } from "./related-merges.ts";

/** How many streams are merged in parallel. */
const concurrency = 4;

/**
 * Carries out the planned merges of a job. Each restores what its stream has lost and keeps what the stream has, by a
 * swap (which rebuilds the stream), by an append, or by a consumer reset.
 *
 * `begin` does everything that is possible while publishers still run, and returns one task for each stream. A finished
 * merge is recorded before its journal entry is removed, so a crash in between leaves something to resume.
 */
export class StreamMerges implements Work {
  readonly capacity = concurrency;
  readonly #job: RestoreJob;
  readonly #target: RestoreTarget;
  readonly #swapJob: SwapJob & { readonly placeholders: Map<string, string> };
  /**
   * Coordinates origins with their mirrors and sources. Its `end` defers a callback until no copy needs the journal
   * entry of the stream. A copy "is away" once it has been deleted ahead of its origin's swap.
   */
  readonly #related: RelatedMerges;
  readonly #appends: EarlierAppends;
  readonly #planned: readonly PlannedMerge[];
  /** The streams that have passed the checks of `begin`. */
  readonly #ready = new Set<string>();

  constructor(job: RestoreJob, { target, swapJob, related, appends, accepted }: PlannedMerges) {
    const { connections, restored } = job;
    this.#job = job;
    this.#target = target;
    this.#swapJob = { ...swapJob, placeholders: new Map(), sending: { connections, restored } };
    this.#related = related;
    this.#appends = appends;
    this.#planned = accepted;
  }

  /** The plans that the operator has to confirm. */
  get asked(): readonly RestorePlan[] {
    return this.#planned.filter(hasWork).map(({ prepared }) => prepared.plan);
  }

  async begin(): Promise<readonly StreamTask[]> {
    await this.#deleteTemporaryStreams();
    for (const { prepared } of this.#planned.filter(needsOnlyRelease)) await this.#releaseConsumers(prepared.plan);
    for (const planned of this.#planned) if (!hasWork(planned)) await this.#endWithoutWork(planned);

    const pending = this.#planned.filter(hasWork);
    await this.#verifySpaceForSmallMerges(pending);
    await this.#job.log.announce(pending.map(({ config }) => config.name));
    const restorable = await this.#verifySwaps(pending.filter((planned) => !isInPlace(planned)));
    const swaps = restorable.length > 0 ? await this.#compareSwaps(restorable, await this.#beginSwaps(restorable)) : [];

    // Only a safety snapshot checks a queue's counters by itself, and only a repository's safety backups are incremental.
    if (!this.#swapJob.safety.isIncremental)
      for (const { prepared } of swaps.filter(deletesLiveStream))
        await this.#job.review?.beforeCountersChange(prepared.plan);

    const ready = [...swaps, ...pending.filter(isInPlace)];
    for (const { config } of ready) this.#ready.add(config.name);
    return ready.map((planned) => ({
      ...mergeTask(this.#job, planned, this.#target),
      prepared: planned.prepared,
      plan: planned.prepared.plan,
      awaySince: awaySince(planned),
      run: () => this.#run(planned),
    }));
  }

  async end(): Promise<void> {
    if (this.#job.choices.dryRun) return;
    // Journal entries may be removed only once the records of their merges are durable.
    await this.#job.log.settled();
    await this.#swapJob.journal.close();
  }

  #run(planned: PlannedMerge): Promise<StreamRestoreResult> {
    if (planned.reset) return this.#reset(planned, planned.reset);
    if (planned.append) return this.#append(planned, planned.append);
    return this.#swap(planned);
  }

  /**
   * Deletes what interrupted merges have left, except for the placeholders that reserve the subjects of a stream during
   * its swap. Without those, a controller could create an interest stream that acknowledges messages and drops them.
   */
  async #deleteTemporaryStreams(): Promise<void> {
    const { placeholders } = this.#swapJob;
    const toSwap = this.#planned.filter(({ work }) => work === "swap").map(({ config }) => config.name);
    for (const [stream, name] of leftPlaceholders(this.#target, toSwap)) placeholders.set(stream, name);
    for (const { config } of this.#planned) {
      for (const name of temporaryOf(this.#target, config.name)) {
        if (name !== placeholders.get(config.name)) await this.#job.session.api.deleteStream(name);
      }
    }
  }

  /** A merge that changes nothing still needs a record if it resolves a loss or completes an interrupted run. */
  async #endWithoutWork(planned: PlannedMerge): Promise<void> {
    const { live, unfinished, backups, hasReceipts } = planned;
    const { plan } = planned.prepared;
    const resolvesLoss = endsLoss(this.#job.choices, backups) && (await lacksOnlyExpired(planned, this.#job.choices));
    const completesEarlierRun = unfinished !== undefined || hasReceipts;
    const needsRecord = (resolvesLoss || completesEarlierRun) && !unfinished?.isFinishedElsewhere;
    if (unfinished) this.#job.restored.set(plan.stream, planned.merged.lastSequence);
    if (live && unfinished?.saved.length && !unfinished.isFinishedElsewhere && !this.#job.choices.dryRun) {
      // The earlier run was killed after it had opened the stream, perhaps while it stored the publishes it had kept.
      await removeSideSubject(this.#job.session, plan.stream);
      const now = clockOf(this.#job.context).now();
      this.#job.addGaps(killedSwapGaps(live.info.config, unfinished.since, now));
    }
    await this.#related.end(plan.stream, async () => {
      if (live && needsRecord) await this.#record(planned, live);
      else
        await this.#job.conclude({
          plan,
          sources: backups,
          returned: 0,
          isLossConcealed: isLossConcealed(planned),
          absent: await countMerged(this.#job, planned),
        });
      // The earlier run may have been interrupted between opening the stream and ending its journal entry.
      if (unfinished) await this.#swapJob.journal.end(plan.stream);
    });
  }

  /** Verifies that the server would accept the restore of each stream that is to be deleted. Returns the swaps that pass. */
  async #verifySwaps(swaps: readonly PlannedMerge[]): Promise<PlannedMerge[]> {
    const { session } = this.#job;
    const passed = new Set(swaps);
    await inParallel(swaps.filter(deletesLiveStream), concurrency, async (planned) => {
      const { prepared } = planned;
      const { stream } = prepared.plan;
      try {
        // The server may have discarded what an interrupted run had sent. The swap then plans again.
        await requireRestorable(session, prepared).catch((error: unknown) => {
          if (!planned.unfinished || !isRelightError(error, "STREAM_NOT_FOUND")) throw error;
        });
      } catch (error) {
        passed.delete(planned);
        this.#job.fail(stream, withAppendOffer(error, prepared.plan), prepared.plan);
      }
    });
    return [...passed];
  }

  /**
   * Does the bulk of each comparison while publishers still run, which also finds damage in the backups. Returns the swaps
   * that pass. A missing stream is compared just before it is sent, because nothing is deleted for it.
   */
  async #compareSwaps(
    swaps: readonly PlannedMerge[],
    saved: ReadonlyMap<string, SavedStream>,
  ): Promise<PlannedMerge[]> {
    const passed = new Set(swaps);
    await inParallel(swaps.filter(deletesLiveStream), concurrency, async (planned) => {
      const { plan } = planned.prepared;
      try {
        await compareAhead(this.#job.context, planned, saved.get(plan.stream));
      } catch (error) {
        passed.delete(planned);
        this.#swapJob.safety.forget(plan.stream);
        if (!planned.unfinished) await this.#swapJob.journal.withdraw(plan.stream);
        this.#job.fail(plan.stream, error, plan);
      }
    });
    return [...passed];
  }

  /** Writes the journal entries, and starts the safety backups so that little is left to save once publishers wait. */
  async #beginSwaps(swaps: readonly PlannedMerge[]): Promise<ReadonlyMap<string, SavedStream>> {
    const { session, context } = this.#job;
    const { journal, safety } = this.#swapJob;
    // A stream that an interrupted run has left closed has no publishers to spare, and the server may still discard it.
    // It is saved in the swap, which survives that.
    const isOpen = ({ live }: PlannedMerge): boolean => holderOf(live?.info).stage !== "restored";
    const toSave = safety.isIncremental ? swaps.filter(deletesLiveStream).filter(isOpen) : [];
    const infos = await Array.fromAsync(toSave, ({ config }) => session.api.findStream(config.name));
    const liveStreams = infos.filter((info) => info !== undefined);
    try {
      await journal.begin(swaps);
      const saved = await safety.saveAhead(context, liveStreams);
      return new Map(saved.map((stream) => [stream.source.stream, stream]));
    } catch (error) {
      for (const { config, unfinished } of swaps) if (!unfinished) await journal.withdraw(config.name);
      throw withReadOnlyHint(toRestoreError(error, context.signal));
    }
  }

  /** `approved` is the plan that the operator saw. The stream is planned again if the job has changed its relatives. */
  async #swap(approved: PlannedMerge): Promise<StreamRestoreResult> {
    const { context } = this.#job;
    const { stream } = approved.prepared.plan;
    await this.#requireSameReceivers(approved);
    await this.#verifySpace(approved);
    // A mirror or source may have been saved and deleted ahead of its origin. Its restore must not be cancelled.
    const { away: savedEarly, ...request } = await this.#related.prepare(stream, (name) => this.#ready.has(name));
    // A renewed plan is compared again when its stream is saved, and a failure is rolled back then.
    const isRenewed = request.planned.check !== approved.check && deletesLiveStream(request.planned);
    if (isRenewed) await compareAhead(context, request.planned, undefined).catch(ignoring());
    const merging = mergeStream(savedEarly ? uncancelled(context) : context, this.#swapJob, request);
    let { planned, done } = await merging
      .catch((error: unknown) => {
        throw asRelightError(error).context.hasJobsInFlight ? withAppendOffer(error, approved.prepared.plan) : error;
      })
      .finally(() => this.#swapJob.safety.forget(stream));
    if (!done) {
      await this.#endWithoutWork(planned);
      return { stream, status: "skipped", plan: planned.prepared.plan };
    }
    if (savedEarly) {
      // The last plan found the stream missing, so only the approved one describes the whole merge.
      planned = approved;
      done = { ...done, ...placeFields(savedEarly), plan: { ...approved.prepared.plan, expected: done.plan.expected } };
    }
    const notes = [...done.outcome.notes, ...remainingNotes(planned.notes, done.plan.merge)];
    await this.#endSwap(planned, done, notes);
    this.#job.restored.set(stream, done.plan.expected.streamLastSequence);
    return { stream, status: "restored", plan: done.plan, done: { ...done, outcome: { ...done.outcome, notes } } };
  }

  /** Records the swap and ends its journal entry. The stream is restored by now, so a failure only adds to `notes`. */
  async #endSwap(planned: PlannedMerge, done: MergeEnd, notes: string[]): Promise<void> {
    const { stream } = planned.prepared.plan;
    try {
      await this.#related.end(stream, async () => {
        notes.push(...(await this.#record(planned, done)));
        await this.#swapJob.journal.end(stream);
      });
    } catch (error) {
      const { message } = asRelightError(error);
      notes.push(`the stream was restored, but its in-progress marker could not be removed: ${message}`);
    }
  }

  /** The plan protects only the downstream streams that it knew of. Throws PLAN_OUTDATED if another has appeared. */
  async #requireSameReceivers({ config, live, unfinished, append }: PlannedMerge): Promise<void> {
    const { name: stream } = config;
    if (!live || unfinished || this.#related.isAway(stream)) return;
    const receiversAmong = (streams: readonly StreamInfo[]): string[] =>
      receivingStreams(config, streams).map((receiver) => receiver.config.name);
    const current = receiversAmong((await this.#job.streamsNow()) ?? []);
    if (current.length === 0) return;
    const expected = [...receiversAmong(this.#target.streams), ...this.#target.missing];
    const added = current.find((name) => !expected.includes(name) && !this.#ready.has(name));
    if (added === undefined) return;
    if (!append) await this.#swapJob.journal.withdraw(stream);
    const text = `stream "${added}" started receiving messages from "${stream}" after the plan was created; nothing was changed`;
    throw new RelightError("PLAN_OUTDATED", text, { context: { stream }, hint: outdatedSwapError(stream).hint });
  }

  /** A small merge gets no capacity check of its own, but many together may fill a server. */
  async #verifySpaceForSmallMerges(merges: readonly PlannedMerge[]): Promise<void> {
    const small = merges.flatMap(({ live, unfinished, prepared: { plan } }) => {
      const bytes = plan.merge?.roomBytes ?? 0;
      return live && !unfinished && bytes < smallRoomBytes ? [{ info: live.info, bytes }] : [];
    });
    for (const group of Map.groupBy(small, ({ info }) => info.config.storage).values()) {
      const grows = group.reduce((sum, { bytes }) => sum + bytes, 0);
      if (group[0]) await verifyCapacity(this.#job.context, this.#swapJob, group[0].info, { grows, stages: 0 });
    }
  }

  /** Runs just before the swap, when earlier streams have used their space. A swap that has begun is never refused. */
  async #verifySpace({ live, merged, unfinished, work, prepared: { plan, target } }: PlannedMerge): Promise<void> {
    const hasBegun = unfinished !== undefined || this.#related.isAway(plan.stream);
    if (work !== "swap" || !live || hasBegun) return;
    const space = roomForSwap(target.version, live.info, merged.description.facts);
    try {
      await verifyCapacity(this.#job.context, this.#swapJob, live.info, space);
    } catch (error) {
      await this.#swapJob.journal.withdraw(plan.stream);
      // `stages` is the temporary disk space for the archive of a swap.
      const appendNeedsLess = space.stages > 0 || target.clustered;
      throw appendNeedsLess ? withAppendOffer(error, plan) : error;
    }
  }

  /** Releases the consumers that an interrupted swap has left on hold. */
  async #releaseConsumers(plan: RestorePlan): Promise<void> {
    const { context, session } = this.#job;
    const { stream } = plan;
    const { faults, notes } = await releaseHeld(context, session.api, stream);
    for (const text of notes) context.onEvent?.({ kind: "notice", stream, text });
    const [first] = faults;
    if (!first) return this.#job.settle({ stream, status: "skipped", plan });
    const message = faults.map(({ text }) => text).join("; ");
    this.#job.fail(
      stream,
      new RelightError("CONSUMERS_LEFT", message, { context: { stream }, hint: first.hint }),
      plan,
    );
  }

  async #append(planned: PlannedMerge, append: PlannedAppend): Promise<StreamRestoreResult> {
    await this.#requireSameReceivers(planned);
    const record = async (info: StreamInfo): Promise<readonly string[]> => {
      const notes: string[] = [];
      await this.#related.end(planned.config.name, async () => {
        notes.push(...(await this.#record({ ...planned, hasReceipts: true }, { info })));
      });
      return notes;
    };
    const shared = { ...this.#swapJob, account: this.#target.account, earlier: this.#appends, record };
    return appendToStream(this.#job, shared, planned, append);
  }

  async #reset(planned: PlannedMerge, move: ConsumerMove): Promise<StreamRestoreResult> {
    const { session, context } = this.#job;
    const { plan } = planned.prepared;
    const started = clockOf(context).now();
    await this.#job.review?.beforeCountersChange(plan);
    const notes = await resetConsumer(context, session.api, planned.live?.info as StreamInfo, move).catch(
      (error: unknown) => {
        throw withSwapOffer(error, plan.stream, this.#job.choices);
      },
    );
    const info = await session.api.streamInfo(plan.stream);
    await this.#record(planned, { info });
    const outcome = { mismatches: [], consumers: [], arrived: 0, notes };
    const seconds = (clockOf(context).now() - started) / 1000;
    return { stream: plan.stream, status: "restored", plan, done: { plan, info, doubts: [], seconds, outcome } };
  }

  /**
   * Records a merge in the repository. Receipts, an append's journal on the server, prevent duplicates until that
   * record is durable, so they are deleted only then. Returns a note if they have to stay.
   */
  async #record(planned: PlannedMerge, done: MergeEnd): Promise<string[]> {
    const { session, context, log, options, choices } = this.#job;
    const { name, retention = "limits" } = planned.config;
    const receipts = planned.hasReceipts ? await readReceipts(uncancelled(context), session, name) : undefined;
    const merged = mergedStream(planned, { ...done, appended: receipts?.appended }, this.#swapJob.journal, choices);
    const absent = await countMerged(this.#job, planned);
    const ended = { plan: planned.prepared.plan, sources: planned.backups, returned: merged.returned, absent };
    const evidence = { mergeSnapshot: done.safetySnapshot, isLossConcealed: isLossConcealed(planned) };
    await this.#job.conclude({ ...ended, ...evidence }, merged);
    if (!receipts) return [];
    // Without a repository, the next merge searches the stream for the appended messages. That fails in a queue.
    const canSearchStream = !options.repository && !options.recordIn && retention === "limits";
    if (!canSearchStream && !(await log.settled())) return [keptReceiptsNote(name)];
    await removeReceipts(session, name);
    return [];
  }
}

/** Whether the merge changes the live stream without a swap. */
const isInPlace = ({ append, reset }: PlannedMerge): boolean => append !== undefined || reset !== undefined;

const hasWork = (planned: PlannedMerge): boolean => planned.work !== "none" || isInPlace(planned);

const deletesLiveStream = ({ work, live }: PlannedMerge): boolean => work === "swap" && live !== undefined;
