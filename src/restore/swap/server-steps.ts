import { asRelightError, isRelightError, RelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { clockOf, type EventContext, throwIfCancelled, uncancelled } from "../../system/context.ts";
import type { Patience } from "../../system/until.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import { inPlainForm, isOptimised, type PreparedRestore, refusal } from "../plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import { type ExecutedRestore, executeRestore } from "../send/execute-restore.ts";
import { verifiesWhileSending } from "../send/send-backup.ts";
import { blockPublishers, openStream } from "./block-publishers.ts";
import { mayBeClosed } from "./closed-config.ts";
import { freeIfSilent } from "./contested-name.ts";
import { keepAtOrigins, keepForCopies, releaseOrigins } from "./keep-at-origins.ts";
import { awaitJobsInFlight } from "./late-acks.ts";
import { reportedConsumers } from "./leader-info.ts";
import { NameKeeper } from "./name-keeper.ts";
import { classifySwapState, type LiveStream, mayRestoreAgain, type SwapState, sendsPlainForm } from "./next-step.ts";
import { findFresh, knownWithoutLook, liveStream } from "./observe-stream.ts";
import { addMissingReplicas, planOpening, prepareForClients, requireSameStream, unblockOrDelete } from "./opening.ts";
import { pauseMirrorOfQueue, resumeMirrorOfQueue } from "./pause-mirror.ts";
import { prepareRollback } from "./rollback.ts";
import type { SwapSteps } from "./run-swap.ts";
import { toStreamMark } from "./stream-mark.ts";
import {
  canChangeSubjects,
  chooseConsumerRepair,
  classifyStalePlan,
  isSwapCancellable,
  mayResendIgnoredConsumers,
  mayStartWithOneReplica,
  rollbackEvent,
} from "./swap-conditions.ts";
import { causeOf, isUnanswered, mayBeFormatError, stillChanging } from "./swap-errors.ts";
import { allOf, findPlannedFact, hasDeleted, hasGivenUp, savedStreams, since } from "./swap-facts.ts";
import {
  type BlockListener,
  plannedFact,
  type ServerFact,
  type SwapArchives,
  type SwapJob,
  takenStreams,
} from "./swap-job.ts";
import type { Latecomer, Sending, SwapContent, SwapOrder } from "./swap-order.ts";
import { Workers } from "./workers.ts";

type SwapContext = EventContext<StreamRestoreEvent>;

/**
 * Performs the steps that `runSwap` chooses, and records each outcome in the event log `facts`. Terms:
 * - The order is the swap's plan. A "news" fact makes it stale: another process has used the journal or the lock.
 * - Workers are the clients of the consumers. They are held (their pulls are refused) until the stream is opened.
 * - The name keeper creates a placeholder with overlapping subjects, so that no client can recreate the stream.
 * - Origins are the streams that this one mirrors or sources, and copies are those that mirror or source it.
 *
 * Invariant: a stream that publishers could reach is deleted only if the journal names a safety backup with all its
 * messages, or the order needs none. The lock is advisory, so `#deleteIfUnchanged` checks this again at the last
 * moment.
 */
export class ServerSteps implements SwapSteps {
  readonly facts: ServerFact[];
  /** The stream as it was last observed or updated. */
  info: StreamInfo | undefined;
  /** Stands in for the content of an order that only deletes. */
  rollbackContent: SwapContent | undefined;
  #live: LiveStream | undefined;
  readonly #context: SwapContext;
  readonly #job: SwapJob;
  readonly #archives: SwapArchives;
  readonly #stream: string;
  readonly #nameKeeper: NameKeeper;
  readonly #workers: Workers;
  readonly #listener: BlockListener | undefined;
  #copyFindings: Partial<Findings> = {};
  #consumerFindings: Partial<Findings> = {};
  /** The error of the last transfer, if the plain form may avoid it. */
  #formatError: unknown;

  constructor(context: SwapContext, job: SwapJob, order: SwapOrder, listener?: BlockListener) {
    this.facts = [plannedFact(order)];
    this.#listener = listener;
    this.#context = context;
    this.#job = job;
    this.#archives = job.archives ?? { executeRestore, prepareRollback };
    this.#stream = order.entry.config.name;
    this.#nameKeeper = new NameKeeper(job.session.api, order.entry.config, job.placeholders?.get(this.#stream));
    this.#workers = new Workers(context, job.session.api, this.#stream);
    if (order.isContinued) this.#workers.expectHeld();
  }

  /** Call this once the stream is open. Releases its origins, and reports on them and its clients. Never throws. */
  async finish(): Promise<Findings & { readonly workers?: WorkerWatch | undefined }> {
    const notes = this.order.work === "create" ? [] : await this.#releaseOrigins();
    const findings = joinFindings([{ notes }, this.#copyFindings, this.#consumerFindings]);
    // A rollback ends in an error. Its message cannot be extended later, and it must not delay other streams.
    if (hasGivenUp(this.facts)) return joinFindings([await this.#workers.watchBriefly(), findings]);
    return { ...findings, workers: this.#workers.watch() };
  }

  get order(): SwapOrder {
    return findPlannedFact(this.facts).order;
  }

  async look(): Promise<LiveStream | undefined> {
    if (await this.#job.lock?.confirm(this.#cancellable, this.#stream)) this.facts.push({ kind: "news" });
    return await this.#observe();
  }

  async plan(): Promise<void> {
    const order = await this.order.planAgain(this.info, classifyStalePlan(this.facts, this.#live));
    this.facts.push(plannedFact(order));
  }

  async block(patience: Patience = timings.pullsEnd): Promise<void> {
    const context = this.#cancellable;
    const { session } = this.#job;
    const current = this.info as StreamInfo;
    throwIfCancelled(context);
    // Queues and interest streams must retain the messages that this stream cannot copy during the swap.
    await keepAtOrigins(session.api, current.config);
    if (this.#isMerge) await pauseMirrorOfQueue(context, session.api, current.config);
    const hasHeldConsumers =
      current.state.consumer_count > 0 && (await this.#workers.hold(context, patience, current.config));
    // A push consumer gets new jobs until the stream is blocked.
    const hasAwaitedJobs = await this.#awaitJobs(timings.jobsEnd, ({ config }) => !config.deliver_subject);
    // A resumed merge learns which consumers had clients from the hold markers, so the backup must include them.
    if (hasHeldConsumers && this.#isMerge) this.#job.safety.outdate(this.#stream);
    if (hasHeldConsumers || hasAwaitedJobs) {
      // Draining pull requests and jobs can take long, so the stream may have been recreated meanwhile.
      const state = classifySwapState(this.facts, await this.#observe());
      if (state !== "serving" || this.info?.created !== current.created) return;
    }
    await this.#listener?.beforeBlock(this.info ?? current);
    const at = clockOf(context).now();
    if (allOf(this.facts, "blocked").length === 0) context.onEvent?.({ kind: "blocking", stream: this.#stream });
    const info = await blockPublishers(uncancelled(context), session, this.info ?? current, this.order).catch(
      (error: unknown) => {
        if (!this.order.mayGoUnblocked || !isRelightError(error, "API_ERROR", "PERMISSION_DENIED")) throw error;
      },
    );
    // Tight: no message can arrive. A mirror cannot be blocked, and the server may have refused the update.
    const isTight = info !== undefined && holderOf(info).stage === "blocked";
    this.facts.push({ kind: "blocked", stream: toStreamMark(info ?? current), isTight, info: info ?? current, at });
    this.#listener?.afterBlock();
  }

  async save(): Promise<void> {
    const { session, safety, journal } = this.#job;
    const { entry, isWorthSaving } = this.order;
    const info = this.info as StreamInfo;
    const stream = toStreamMark(info);
    if (isWorthSaving && !isWorthSaving(info)) {
      this.facts.push({ kind: "saved", stream, holds: stream, taken: undefined });
      return;
    }
    await this.#awaitJobs(timings.blockedJobsEnd);
    const saved = await safety.save(this.#cancellable, info, entry.backups.at(-1)?.location);
    await Promise.all([journal.noteSaved(entry, saved), this.#listener?.beforeDeletion(info)]);
    const consumers = this.#isMerge ? await reportedConsumers(session, info, uncancelled(this.#context)) : [];
    const holds = { messages: saved.messages, lastSequence: saved.streamLastSequence };
    this.facts.push({ kind: "saved", stream, holds, taken: { info, saved, consumers } });
  }

  delete(): Promise<void> {
    return this.#withTurn(() => this.#deleteIfUnchanged("saved"));
  }

  async restore(): Promise<void> {
    const { session, sending } = this.#job;
    const isRollback = hasGivenUp(this.facts);
    const state = classifySwapState(this.facts, this.#live);
    const taken = takenStreams(this.facts);
    let checksForLatecomer = false;
    let prepared = await this.#prepare({
      taken,
      mayClose: this.#isMerge || canChangeSubjects(this.facts),
      // A merge calls this later, just before it sends the end of the archive.
      findLatecomer: async () => (checksForLatecomer ? await this.#saveLatecomer() : undefined),
    });
    // A streamed backup is verified during the transfer, which frees the name once it has read the first piece.
    const isStreamed = verifiesWhileSending(session, prepared);
    const freeName = async (): Promise<void> => {
      await this.#freeName(state, { hasTurn: isStreamed });
      prepared = await this.#content.whileMissing(prepared, taken, isRollback);
      checksForLatecomer = isStreamed;
    };
    if (!isStreamed) await freeName();
    // A merge that deletes a stream ignores cancellation, which would leave that stream missing.
    const mustFinish = this.#isMerge && state !== "missing";
    const transfer = this.#archives.executeRestore(session, prepared, {
      ...sending,
      ...(mustFinish ? uncancelled(this.#context) : this.#cancellable),
      // Progress events are about the requested backup, so a rollback emits none.
      ...(isRollback && { onEvent: undefined, restored: this.#content.originals ?? sending?.restored }),
      beforeRequest: isStreamed ? freeName : undefined,
      scalesUp: mayStartWithOneReplica(this.facts),
      consumerRepair: chooseConsumerRepair(this.facts),
      failsIfIgnored: mayResendIgnoredConsumers(this.facts),
    });
    const done = await transfer.catch((error: unknown) => {
      if (isOptimised(prepared) && mayBeFormatError(error)) this.#formatError = error;
      throw error;
    });
    this.#throwIfConsumersRaced(done);
    this.facts.push({ kind: "restored", stream: toStreamMark(done.info), done });
  }

  /** Verifies a stream that an interrupted run has transferred. */
  async prove(): Promise<void> {
    const { session, sending } = this.#job;
    const request: Sending = { taken: [], mayClose: true, isSent: true, findLatecomer: async () => undefined };
    const prepared = this.#accept(await this.#content.prepare(request));
    try {
      const done = await this.#archives.executeRestore(session, prepared, {
        ...sending,
        ...this.#cancellable,
        isSent: true,
      });
      this.facts.push({ kind: "restored", stream: toStreamMark(done.info), done });
    } catch (error) {
      if (!isRelightError(error, "RESTORE_MISMATCH")) throw error;
      // The setback reclassifies the stream as half-made, so the next step replaces it.
      this.facts.push({ kind: "setback", cause: "failure", error });
    }
  }

  async open(): Promise<void> {
    const { session } = this.#job;
    const isCreation = this.order.work === "create";
    const opening = planOpening(this.facts, this.info as StreamInfo);
    await addMissingReplicas(uncancelled(this.#context), session, opening);
    this.#consumerFindings = (await this.order.content?.checkConsumers?.(uncancelled(this.#context))) ?? {};
    await prepareForClients(this.#context, this.#job, opening);
    // An interest stream would drop new messages until its copies have reconnected.
    if (!isCreation) this.#copyFindings = await keepForCopies(session.api, opening.config);
    await this.#workers.release();
    // The placeholder must go first, because the server rejects overlapping subjects.
    await this.#releaseName();
    this.#listener?.beforeOpen();
    if (opening.needsUpdate) {
      this.info = await openStream(session, opening.config);
      requireSameStream(opening, this.info);
    }
    if (!opening.isRollback && !isCreation) this.#context.onEvent?.({ kind: "opened", stream: this.#stream });
  }

  /** Ends a rollback that has nothing to restore. */
  async leave(): Promise<void> {
    const current = this.info;
    if (current) await this.#workers.release();
    await this.#releaseName();
    this.#listener?.beforeOpen();
    if (current) await unblockOrDelete(this.#job.session, this.facts, current);
  }

  async setback(thrown: unknown): Promise<void> {
    if (this.#nameKeeper.isInTheWay(thrown)) {
      // If the placeholder cannot be deleted, the next attempt fails the same way and retries the deletion.
      await this.#withTurn(() => this.#nameKeeper.giveWay()).catch(() => {});
      this.facts.push({ kind: "setback", cause: "no-room", error: thrown });
      return;
    }
    const collision = this.order.work === "create" ? undefined : await this.#nameKeeper.collision(thrown);
    if (collision) {
      this.facts.push({ kind: "setback", cause: "dangerous", error: collision });
      return;
    }
    if (thrown === this.#formatError) {
      this.facts.push({ kind: "setback", cause: "format", error: thrown });
      const text = `retrying in the format that every server version accepts. Cause: ${asRelightError(thrown).message}`;
      this.#context.onEvent?.({ kind: "notice", stream: this.#stream, text });
      return;
    }
    const cause = (await this.#freeIfOnDeadServer(thrown)) ? "no-scale" : causeOf(thrown);
    this.facts.push({ kind: "setback", cause, error: thrown });
  }

  giveUp(): void {
    const last = this.facts.at(-1);
    const isBlocked = allOf(this.facts, "blocked").at(-1)?.isTight;
    this.facts.push({
      kind: "gave-up",
      error: last?.kind === "setback" ? last.error : stillChanging(this.#stream, isBlocked),
    });
  }

  /** Whether the live messages are kept for a merge. After a replacement, only the safety backup has them. */
  get #isMerge(): boolean {
    return this.order.keeps;
  }

  get #content(): SwapContent {
    return (this.order.content ?? this.rollbackContent) as SwapContent;
  }

  get #cancellable(): SwapContext {
    return isSwapCancellable(this.facts) ? this.#context : uncancelled(this.#context);
  }

  /**
   * Returns whether it had to look. Once the planned stream is deleted, a refusal would protect nothing, because the
   * rollback also renumbers a stream that another client has created since.
   */
  async #awaitJobs(patience: Patience, select = (_: ConsumerInfo) => true): Promise<boolean> {
    const { reuse, live } = this.order;
    const stream = this.info;
    if (!reuse || !live || !stream?.state.consumer_count || hasDeleted(this.facts) || hasGivenUp(this.facts))
      return false;
    const { session } = this.#job;
    // A replacement must also work if consumers are broken, or the user may not list them.
    const list = () => (this.#isMerge ? reportedConsumers(session, stream, this.#cancellable) : this.#workers.list());
    const listConsumers = async () => (await list()).filter(select);
    await awaitJobsInFlight(this.#cancellable, session, { stream, reuse, patience, listConsumers });
    return true;
  }

  async #prepare(request: Sending): Promise<PreparedRestore> {
    if (!hasGivenUp(this.facts)) {
      const prepared = await this.#content.prepare(request);
      return this.#accept(sendsPlainForm(this.facts, false) ? inPlainForm(prepared) : prepared);
    }
    const isFirstAttempt = since(this.facts, "gave-up").length === 0;
    if (isFirstAttempt) this.#context.onEvent?.(rollbackEvent(this.facts, this.#stream));
    const { keepOrder } = this.order.entry;
    const choosesPlainForm = (isLossy: boolean): boolean => sendsPlainForm(this.facts, isLossy);
    return this.#accept(
      await this.#archives.prepareRollback(request, this.#content.target, { keepOrder, choosesPlainForm }),
    );
  }

  /** Throws if the plan is refused. Consumers that were backed up during a hold will have to be released. */
  #accept(prepared: PreparedRestore): PreparedRestore {
    if (prepared.plan.action === "refuse") throw refusal(prepared);
    if (prepared.facts.consumers.some(({ config }) => isMarked(config))) this.#workers.expectHeld();
    return prepared;
  }

  /** Forces a retry, because a consumer that a controller created first would repeat or skip messages. */
  #throwIfConsumersRaced({ info, outcome: { overtaken } }: ExecutedRestore): void {
    if (!overtaken || !isUnopened(holderOf(info)) || !mayRestoreAgain(this.facts)) return;
    const message = `another client created consumers on "${this.#stream}" during the restore`;
    throw new RelightError("RESTORE_MISMATCH", message, { context: { overtaken } });
  }

  async #releaseOrigins(): Promise<string[]> {
    const { api } = this.#job.session;
    const { config } = this.order.entry;
    const releases = [releaseOrigins(uncancelled(this.#context), api, config), resumeMirrorOfQueue(api, config)];
    return (await Promise.all(releases)).flat();
  }

  /** Frees the name and returns true if the restore's only replica was placed on a server that has just died. */
  async #freeIfOnDeadServer(error: unknown): Promise<boolean> {
    const wasScaledDown = mayStartWithOneReplica(this.facts) && (this.order.entry.config.num_replicas ?? 1) > 1;
    if (!wasScaledDown || !isUnanswered(error, this.#stream)) return false;
    return await freeIfSilent(this.#job.session.api, this.#stream).catch(() => false);
  }

  /** Does not wait for the lock. That could deadlock, as its holder may be waiting for the mutex of `#withTurn`. */
  async #observe({ isSending = false } = {}): Promise<LiveStream | undefined> {
    const { session, journal, lock } = this.#job;
    if (await journal.hasNews(this.#stream)) this.facts.push({ kind: "news" });
    // A creation may skip the request, because the server rejects its restore if the name is taken.
    const assumed = knownWithoutLook(this.facts);
    this.info = assumed ? assumed.info : await findFresh(this.#cancellable, session, this.facts, isSending);
    // Checked last: claims that were made while this process was stalled arrive before the response above.
    if (lock?.wasContested(this.#stream)) this.facts.push({ kind: "news" });
    this.#live = this.info && (await liveStream(session, this.facts, this.info));
    return this.#live;
  }

  /** The turn is a mutex. A creation or deletion can crash a standalone server while another restore begins. */
  async #withTurn(change: () => Promise<void>): Promise<void> {
    const { session, lock } = this.#job;
    const releaseTurn = session.api.topology === "cluster" ? undefined : await lock?.turn();
    await change().finally(releaseTurn);
  }

  async #releaseName(): Promise<void> {
    if (this.#nameKeeper.isHolding) await this.#withTurn(() => this.#nameKeeper.release());
  }

  async #freeName(state: SwapState, { hasTurn }: { readonly hasTurn: boolean }): Promise<void> {
    const exists = state !== "missing";
    if (!exists && !this.order.isContinued) return;
    const change = async (): Promise<void> => {
      if (exists) await this.#deleteIfUnchanged(state);
      else await this.#reserveName({ isRival: false });
      // A 2.9 server restores the stream with its real subjects, which the placeholder overlaps.
      if (!versionRules(this.#job.session.api.hostVersion).restoresClosed) await this.#nameKeeper.release();
    };
    await (hasTurn ? change() : this.#withTurn(change));
    if (exists) await this.#nameKeeper.letRivalGoFirst(uncancelled(this.#context));
  }

  async #deleteIfUnchanged(expectedState: SwapState): Promise<void> {
    const { session } = this.#job;
    const isSaved = expectedState === "saved";
    const saved = isSaved ? savedStreams(this.facts) : [];
    const taken = saved.at(-1)?.taken;
    const isRival = isSaved && (saved.length > 1 || !this.order.live);
    if (this.order.content && (isSaved || this.order.isContinued)) await this.#reserveName({ isRival });
    if (isSaved) await this.#awaitJobs({ withinMs: 0, everyMs: 0 });
    const consumers =
      taken && this.#isMerge ? await reportedConsumers(session, taken.info, uncancelled(this.#context)) : undefined;
    const lastConsumers = consumers ?? (await this.#workers.listIfUsed());
    // JetStream has no conditional delete. Nothing may be awaited between this check and the deletion.
    const live = await this.#observe();
    if (classifySwapState(this.facts, live) !== expectedState) throw stillChanging(this.#stream);
    throwIfCancelled(this.#cancellable);
    this.facts.push({ kind: "deleting", taken, consumers: consumers ?? [] });
    this.#workers.noteDeletion(lastConsumers);
    await session.api.deleteStream(this.#stream);
    if (taken && this.order.content) await this.#nameKeeper.afterDeletion();
  }

  /** `isRival`: the stream that is about to be deleted was created by another client during the swap. */
  async #reserveName({ isRival }: { readonly isRival: boolean }): Promise<void> {
    const { entry } = this.order;
    const isRestoredClosed =
      this.#isMerge || (canChangeSubjects(this.facts) && mayBeClosed(entry.config, this.#job.session.api.hostVersion));
    // The placeholder overlaps the real subjects, so the server would reject a stream that is restored open.
    if (!isRestoredClosed) return;
    await this.#nameKeeper.beforeDeletion({ isRival, isCostly: !this.#isMerge, live: this.info?.config });
  }

  /**
   * Tries once to block and save a latecomer: a stream that a client has created during the transfer, which a
   * standalone server allows.
   */
  async #saveLatecomer(): Promise<Latecomer | undefined> {
    const observeState = async () => classifySwapState(this.facts, await this.#observe({ isSending: true }));
    let state = await observeState();
    if (state === "missing" || state === "half-made") return undefined;
    if (state === "serving") {
      await this.block({ withinMs: 0, everyMs: 0 });
      state = await observeState();
      if (state === "blocked") {
        await this.save();
        state = await observeState();
      }
    }
    if (state !== "saved") throw stillChanging(this.#stream);
    return { taken: takenStreams(this.facts), remove: () => this.delete() };
  }
}
