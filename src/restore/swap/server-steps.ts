import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { holderOf, isUnopened } from "../../jetstream/name-holder.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { clockOf, type EventContext, throwIfCancelled, uncancelled } from "../../system/context.ts";
import type { Patience } from "../../system/until.ts";
import { type Findings, joinFindings } from "../plan/fault.ts";
import { type PreparedRestore, refusal } from "../plan/prepare-restore.ts";
import { awaitQuorum, replicaLag, replicaWait } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import { executeRestore } from "../send/execute-restore.ts";
import { addReplicas } from "../send/scale-up.ts";
import { verifiesWhileSending } from "../send/send-backup.ts";
import { blockPublishers, openStream } from "./block-publishers.ts";
import { mayBeClosed } from "./closed-config.ts";
import { freeIfSilent } from "./contested-name.ts";
import { keepAtOrigins, keepForCopies, releaseOrigins } from "./keep-at-origins.ts";
import { reportedConsumers } from "./leader-info.ts";
import { NameKeeper } from "./name-keeper.ts";
import { classifySwapState, type LiveStream, mayRestoreAgain, type SwapState } from "./next-step.ts";
import { findFresh, knownWithoutLook, liveStream } from "./observe-stream.ts";
import { pauseMirrorOfQueue, resumeMirrorOfQueue } from "./pause-mirror.ts";
import { prepareRollback } from "./rollback.ts";
import type { SwapSteps } from "./run-swap.ts";
import { isSameRestore, toStreamMark } from "./stream-mark.ts";
import { causeOf, isUnanswered, stillChanging } from "./swap-errors.ts";
import { allOf, findPlannedFact, hasDeleted, hasGivenUp, savedStreams, since } from "./swap-facts.ts";
import { plannedFact, type ServerFact, type SwapArchives, type SwapJob, takenStreams } from "./swap-job.ts";
import type { Latecomer, Sending, SwapContent, SwapOrder, TakenStream } from "./swap-order.ts";
import { Workers } from "./workers.ts";

type SwapContext = EventContext<StreamRestoreEvent>;

/** The steps of one swap on a real server. Each checks its own ground, because a lock is only a courtesy. */
export class ServerSteps implements SwapSteps {
  readonly facts: ServerFact[];
  /** The stream as the last look or step has left it. */
  info: StreamInfo | undefined;
  #live: LiveStream | undefined;
  readonly #context: SwapContext;
  readonly #job: SwapJob;
  readonly #archives: SwapArchives;
  readonly #stream: string;
  readonly #keeper: NameKeeper;
  readonly #workers: Workers;
  #kept: Partial<Findings> = {};
  #checked: Partial<Findings> = {};

  constructor(context: SwapContext, job: SwapJob, order: SwapOrder) {
    this.facts = [plannedFact(order)];
    this.#context = context;
    this.#job = job;
    this.#archives = job.archives ?? { executeRestore, prepareRollback };
    this.#stream = order.entry.config.name;
    this.#keeper = new NameKeeper(job.session.api, order.entry.config, job.placeholders?.get(this.#stream));
    this.#workers = new Workers(context, job.session.api, this.#stream);
    if (order.isContinued) this.#workers.expectHeld();
  }

  /** Call it once the stream is open. Returns what people should know of its clients and its origins. Never throws. */
  async lookAround(): Promise<Findings & { readonly workers?: WorkerWatch | undefined }> {
    const { entry, work } = this.order;
    const { api } = this.#job.session;
    const origins =
      work === "create"
        ? []
        : [releaseOrigins(uncancelled(this.#context), api, entry.config), resumeMirrorOfQueue(api, entry.config)];
    const notes = (await Promise.all(origins)).flat();
    const found = joinFindings([{ notes }, this.#kept, this.#checked]);
    // An error cannot be completed later, and must not hold up other streams.
    if (hasGivenUp(this.facts)) return joinFindings([await this.#workers.watchBriefly(), found]);
    return { ...found, workers: this.#workers.watch() };
  }

  get order(): SwapOrder {
    return findPlannedFact(this.facts).order;
  }

  async look(): Promise<LiveStream | undefined> {
    if (await this.#job.lock?.confirm(this.#cancellable, this.#stream)) this.facts.push({ kind: "news" });
    return await this.#lookAtOnce();
  }

  async plan(): Promise<void> {
    const isOwnChange =
      this.order.isContinued || since(this.facts, "planned").some(({ kind }) => kind === "news" || kind === "saved");
    const isOutgrown = classifySwapState(this.facts, this.#live) === "outgrown";
    const order = await this.order.planAgain(this.info, isOutgrown ? "growth" : isOwnChange ? "restore" : "foreign");
    this.facts.push(plannedFact(order));
  }

  async block(patience: Patience = timings.pullsEnd): Promise<void> {
    const context = this.#cancellable;
    const { session } = this.#job;
    const found = this.info as StreamInfo;
    throwIfCancelled(context);
    await keepAtOrigins(session.api, found.config);
    if (this.order.keeps) await pauseMirrorOfQueue(context, session.api, found.config);
    if (found.state.consumer_count > 0 && (await this.#workers.hold(context, patience, found.config))) {
      // After a kill, a merge knows only from the marks in its safety backup which consumers had workers.
      if (this.order.keeps) this.#job.safety.outdate(this.#stream);
      // That took long, so the stream may be another one by now.
      if (classifySwapState(this.facts, await this.#lookAtOnce()) !== "serving" || this.info?.created !== found.created)
        return;
    }
    const at = clockOf(context).now();
    if (allOf(this.facts, "blocked").length === 0) context.onEvent?.({ kind: "blocking", stream: this.#stream });
    const info = await blockPublishers(uncancelled(context), session, this.info ?? found).catch((error: unknown) => {
      if (!this.order.mayGoUnblocked || !isRelightError(error, "API_ERROR", "PERMISSION_DENIED")) throw error;
    });
    const isTight = info !== undefined && holderOf(info).stage === "blocked";
    this.facts.push({ kind: "blocked", stream: toStreamMark(info ?? found), isTight, info: info ?? found, at });
  }

  async save(): Promise<void> {
    const { session, safety, journal } = this.#job;
    const { entry, keeps, isWorthSaving } = this.order;
    const info = this.info as StreamInfo;
    const stream = toStreamMark(info);
    if (isWorthSaving && !isWorthSaving(info)) {
      this.facts.push({ kind: "saved", stream, holds: stream, taken: undefined });
      return;
    }
    const saved = await safety.save(this.#cancellable, info, entry.backups.at(-1)?.location);
    await journal.noteSaved(entry, saved);
    const consumers = keeps ? await reportedConsumers(session, info, uncancelled(this.#context)) : [];
    const holds = { messages: saved.messages, lastSequence: saved.streamLastSequence };
    this.facts.push({ kind: "saved", stream, holds, taken: { info, saved, consumers } });
  }

  delete(): Promise<void> {
    return this.#inTurn(() => this.#remove("saved"));
  }

  async restore(): Promise<void> {
    const { session, sending } = this.#job;
    const { keeps, isContinued } = this.order;
    const content = this.order.content as SwapContent;
    const isPutBack = hasGivenUp(this.facts);
    const state = classifySwapState(this.facts, this.#live);
    const taken = takenStreams(this.facts);
    if (isPutBack && since(this.facts, "gave-up").length === 0) this.#context.onEvent?.(this.#putBackEvent(taken));
    let isFree = false;
    const request: Sending = {
      taken,
      mayClose: keeps || this.#isTight,
      findLatecomer: async () => (isFree && isStreamed ? await this.#latecomer() : undefined),
    };
    let prepared = isPutBack
      ? await this.#archives.prepareRollback(request, content.target, this.order.entry.keepOrder)
      : await content.prepare(request);
    if (prepared.plan.action === "refuse") throw refusal(prepared);
    this.#noteHeld(prepared);
    const free = async (): Promise<void> => {
      const change = async (): Promise<void> => {
        await (state === "missing" ? this.#holdName(false) : this.#remove(state));
        // A 2.9 server restores the stream with its real subjects, which the temporary stream overlaps.
        if (!versionRules(session.api.serverVersion).restoresClosed) await this.#keeper.release();
      };
      // A transfer has the turn already when it calls this.
      if (state !== "missing" || isContinued) await (isStreamed ? change() : this.#inTurn(change));
      if (state !== "missing") await this.#keeper.letRivalGoFirst(uncancelled(this.#context));
      prepared = await content.whileMissing(prepared, taken, isPutBack);
      isFree = true;
    };
    // A backup that is verified while it is sent frees the name only when its first piece is ready.
    const isStreamed = verifiesWhileSending(session, prepared);
    if (!isStreamed) await free();
    const done = await this.#archives.executeRestore(session, prepared, {
      ...sending,
      ...(keeps && state !== "missing" ? uncancelled(this.#context) : this.#cancellable),
      // The progress that people see is that of the backup, and not of the way back.
      ...(isPutBack && { onEvent: undefined, restored: content.originals ?? sending?.restored }),
      beforeRequest: isStreamed ? free : undefined,
      scalesUp: keeps && this.#mayScaleUp,
    });
    const { overtaken } = done.outcome;
    // A consumer that a controller created first would repeat or skip messages.
    if (overtaken && isUnopened(holderOf(done.info)) && mayRestoreAgain(this.facts)) {
      const message = `another client created consumers on "${this.#stream}" during the restore`;
      throw new RelightError("RESTORE_MISMATCH", message, { context: { overtaken } });
    }
    this.facts.push({ kind: "restored", stream: toStreamMark(done.info), done });
  }

  async prove(): Promise<void> {
    const { session, sending } = this.#job;
    const request: Sending = { taken: [], mayClose: true, isSent: true, findLatecomer: async () => undefined };
    const prepared = await (this.order.content as SwapContent).prepare(request);
    if (prepared.plan.action === "refuse") throw refusal(prepared);
    this.#noteHeld(prepared);
    try {
      const done = await this.#archives.executeRestore(session, prepared, {
        ...sending,
        ...this.#cancellable,
        isSent: true,
      });
      this.facts.push({ kind: "restored", stream: toStreamMark(done.info), done });
    } catch (error) {
      if (!isRelightError(error, "RESTORE_MISMATCH")) throw error;
      // It is half-made after all.
      this.facts.push({ kind: "setback", cause: "failure", error });
    }
  }

  async open(): Promise<void> {
    const { session, journal } = this.#job;
    const { entry, keeps, work } = this.order;
    const restored = this.info as StreamInfo;
    const [first] = hasGivenUp(this.facts) ? takenStreams(this.facts) : [];
    const config = first ? withoutAside(first.info.config) : (this.order.content as SwapContent).openConfig(restored);
    const { num_replicas = 1, retention = "limits" } = config;
    const hasToOpen = keeps || (first ? this.#isTight : holderOf(restored).stage !== undefined);
    // A killed run may have restored it on one server.
    if (work === "open" && (restored.config.num_replicas ?? 1) < num_replicas) {
      await addReplicas(
        session,
        { ...restored.config, num_replicas },
        restored.state.bytes,
        uncancelled(this.#context),
      );
    }
    this.#checked = (await this.order.content?.checkConsumers?.(uncancelled(this.#context))) ?? {};
    // Publishers should not wait longer because one of these fails.
    await Promise.allSettled([
      hasToOpen && num_replicas > 1 && awaitQuorum(session.api, this.#stream, replicaWait(), this.#context),
      !first && retention !== "limits" && journal.noteComplete(entry, restored),
    ]);
    if (work !== "create") this.#kept = await keepForCopies(session.api, config);
    await this.#workers.release();
    await this.#releaseName();
    if (hasToOpen) {
      this.info = await openStream(session, config);
      // The update reaches whichever stream has the name. Only a leader's answer shows which one that was.
      if (isLeaderResponse(this.info) && !isSameRestore(toStreamMark(restored), toStreamMark(this.info)))
        throw stillChanging(this.#stream);
    }
    if (!first && work !== "create") this.#context.onEvent?.({ kind: "opened", stream: this.#stream });
  }

  async leave(): Promise<void> {
    const { session } = this.#job;
    const found = this.info;
    if (found) await this.#workers.release();
    await this.#releaseName();
    // What a killed restore has left may lack messages or consumers, so it stays closed.
    const closed = findPlannedFact(this.facts).wasClosed ? this.order.live?.config : undefined;
    if (found && holderOf(found).stage === "blocked") await openStream(session, closed ?? withoutAside(found.config));
    else if (found && !this.order.live && isUnopened(holderOf(found))) await session.api.deleteStream(this.#stream);
  }

  async setback(thrown: unknown): Promise<void> {
    if (this.#keeper.isInTheWay(thrown)) {
      // If this fails, the next try ends here again.
      await this.#inTurn(() => this.#keeper.giveWay()).catch(() => {});
      this.facts.push({ kind: "setback", cause: "no-room", error: thrown });
      return;
    }
    const collision = this.order.work === "create" ? undefined : this.#keeper.collision(thrown);
    const cause = collision ? "dangerous" : (await this.#isOnDeadServer(thrown)) ? "no-scale" : causeOf(thrown);
    this.facts.push({ kind: "setback", cause, error: collision ?? thrown });
  }

  giveUp(): void {
    const last = this.facts.at(-1);
    const isBlocked = allOf(this.facts, "blocked").at(-1)?.isTight;
    this.facts.push({
      kind: "gave-up",
      error: last?.kind === "setback" ? last.error : stillChanging(this.#stream, isBlocked),
    });
  }

  /** A safety backup has the consumers as the swap has held them. */
  #noteHeld({ facts }: PreparedRestore): void {
    if (facts.consumers.some(({ config }) => isMarked(config))) this.#workers.expectHeld();
  }

  /** A merge can be cancelled until it deletes. A replacement can be until its end, and then puts the old stream back. */
  get #cancellable(): SwapContext {
    const isTooLate = hasGivenUp(this.facts) || (this.order.keeps && hasDeleted(this.facts));
    return isTooLate ? uncancelled(this.#context) : this.#context;
  }

  /** Whether the server has let this user change the subjects of the first stream. */
  get #isTight(): boolean {
    return allOf(this.facts, "blocked")[0]?.isTight ?? false;
  }

  /** False if a single replica may land on a dead server, or the cluster has failed to add the others. */
  get #mayScaleUp(): boolean {
    const { live } = this.order;
    const hasFailed = allOf(this.facts, "setback").some(({ cause }) => cause === "no-scale");
    return !hasFailed && (!live || replicaLag(live, []).text === undefined);
  }

  /** Frees the name if the only replica of the restore was placed on a server that has just died. */
  async #isOnDeadServer(error: unknown): Promise<boolean> {
    const isSingle = this.order.keeps && this.#mayScaleUp && (this.order.entry.config.num_replicas ?? 1) > 1;
    if (!isSingle || !isUnanswered(error, this.#stream)) return false;
    return await freeIfSilent(this.#job.session.api, this.#stream).catch(() => false);
  }

  /** It does not wait for the lock, because the other holder may be waiting for this process's turn at the server. */
  async #lookAtOnce({ isSending = false } = {}): Promise<LiveStream | undefined> {
    const { session, journal, lock } = this.#job;
    if (await journal.hasNews(this.#stream)) this.facts.push({ kind: "news" });
    const known = knownWithoutLook(this.facts);
    this.info = known ? known.info : await findFresh(this.#cancellable, session, this.facts, isSending);
    // The server's answer came after the claims that others made while this process slept.
    if (lock?.wasContested(this.#stream)) this.facts.push({ kind: "news" });
    this.#live = this.info && (await liveStream(session, this.facts, this.info));
    return this.#live;
  }

  /** For what creates or deletes a stream, which can crash a single server while another restore begins. */
  async #inTurn(change: () => Promise<void>): Promise<void> {
    const { session, lock } = this.#job;
    const passTurn = session.api.topology === "cluster" ? undefined : await lock?.turn();
    await change().finally(passTurn);
  }

  async #releaseName(): Promise<void> {
    if (this.#keeper.isHolding) await this.#inTurn(() => this.#keeper.release());
  }

  /** Deletes the stream, if one more look finds it in this state. */
  async #remove(state: SwapState): Promise<void> {
    const { session } = this.#job;
    const saved = state === "saved" ? savedStreams(this.facts) : [];
    const taken = saved.at(-1)?.taken;
    if (this.order.content && (state === "saved" || this.order.isContinued)) {
      await this.#holdName(state === "saved" && (saved.length > 1 || !this.order.live));
    }
    const consumers =
      taken && this.order.keeps ? await reportedConsumers(session, taken.info, uncancelled(this.#context)) : undefined;
    const waiting = consumers ?? (await this.#workers.listIfUsed());
    const live = await this.#lookAtOnce();
    if (classifySwapState(this.facts, live) !== state) throw stillChanging(this.#stream);
    throwIfCancelled(this.#cancellable);
    this.facts.push({ kind: "deleting", taken, consumers: consumers ?? [] });
    this.#workers.noteDeletion(waiting);
    await session.api.deleteStream(this.#stream);
    if (taken && this.order.content) await this.#keeper.afterDeletion();
  }

  /** A temporary stream with its subjects would keep out a stream that is restored open. */
  async #holdName(isRival: boolean): Promise<void> {
    const { keeps, entry } = this.order;
    const live = this.info?.config;
    if (keeps) await this.#keeper.beforeDeletion({ isRival, isCostly: false, live });
    else if (this.#isTight && mayBeClosed(entry.config, this.#job.session.api.serverVersion)) {
      await this.#keeper.beforeDeletion({ isRival, isCostly: true, live });
    }
  }

  /** A single server lets somebody create the stream while the archive arrives. */
  async #latecomer(): Promise<Latecomer | undefined> {
    for (let step = 0; ; step++) {
      const live = await this.#lookAtOnce({ isSending: true });
      const state = classifySwapState(this.facts, live);
      if (step === 0 && (state === "missing" || state === "half-made")) return undefined;
      if (state === "saved") return { taken: takenStreams(this.facts), remove: () => this.delete() };
      if (step === 0 && state === "serving") await this.block({ withinMs: 0, everyMs: 0 });
      else if (step === 1 && state === "blocked") await this.save();
      else throw stillChanging(this.#stream);
    }
  }

  #putBackEvent([first]: readonly TakenStream[]): StreamRestoreEvent {
    const place = this.order.keeps ? undefined : first?.saved.place;
    return place && "directory" in place
      ? { kind: "put-back", stream: this.#stream, directory: place.directory }
      : { kind: "putting-back", stream: this.#stream };
  }
}
