import { setTimeout as sleep } from "node:timers/promises";
import type { ErrorCode } from "../../errors.ts";
import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { asideStage, withoutAside } from "../../jetstream/aside.ts";
import type { Session } from "../../jetstream/session.ts";
import type { History } from "../../source/merge/history.ts";
import type { Merged } from "../../source/merge/merge-histories.ts";
import { applyMerge, findMerge, mergeHistories } from "../../source/merge/merge-histories.ts";
import type { ExecutedRestore, ExecuteOptions } from "../execute-restore.ts";
import { executeRestore, replicaNotes } from "../execute-restore.ts";
import { prepareRestore, refusal } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import { awaitQuorum, replicaLag, replicaWait } from "../plan/replicas-behind.ts";
import { placeFields } from "../replace/safety-backup.ts";
import { verifiesWhileSending } from "../send/send-backup.ts";
import { blockPublishers, openStream, requireSaved } from "./block-publishers.ts";
import { findOrFree, freeIfSilent } from "./contested-name.ts";
import type { Latecomer } from "./latecomers.ts";
import { withLatecomers } from "./latecomers.ts";
import { findLed, noHistory, reportedConsumers } from "./live-history.ts";
import type { MergeSafety } from "./merge-safety.ts";
import { MergedCopies } from "./merged-copies.ts";
import { NameKeeper } from "./name-keeper.ts";
import type { PlannedMerge } from "./plan-merge.ts";
import { againHint, isAsPlanned, isUnanswered, isUnopened, planOutdated, told } from "./swap-checks.ts";
import { closedConfig, withConsumers, withoutLimits } from "./swap-inputs.ts";
import type { Deleted, Taken } from "./swap-summary.ts";
import { swapSummary } from "./swap-summary.ts";

export interface SwapOptions extends Pick<ExecuteOptions, "tool" | "signal" | "onEvent" | "connections" | "restored"> {
  readonly safety: MergeSafety;
  /** When the stream was blocked, if it is already; ms since 1970. */
  readonly blockedAt?: number | undefined;
  /** By stream: the temporary stream with which a killed merge still holds its name. */
  readonly placeholders?: ReadonlyMap<string, string>;
}

/** A controller may take the name again each time, and a cluster frees it a little after the deletion. */
const attempts = 12;
const pauseMs = 100;
const passing: readonly ErrorCode[] = ["STREAM_EXISTS", "SOURCE_CHANGED", "STREAM_NOT_FOUND"];
/** So often a restore is tried that fails for another reason. */
const failures = 3;

/**
 * Carries out one planned merge: blocks the stream, saves it, deletes it, restores the merged stream without its
 * subjects, verifies it, and opens it. A stream that somebody creates meanwhile is merged in too.
 */
export class Swap {
  readonly #session: Session;
  readonly #planned: PlannedMerge;
  readonly #options: SwapOptions;
  readonly #stream: string;
  /** What has to be restored. Undefined while the planned live stream is still there. */
  #merged: History | undefined;
  #first: Merged;
  readonly #deleted: Deleted[] = [];
  #blockedAt: number | undefined;
  #hasFailed = false;
  /** False if a single replica may land on a dead server, or the cluster has failed to add the others. */
  #scalesUp: boolean;
  readonly #overtaken = new Set<string>();
  readonly #copies: MergedCopies;
  readonly #keeper: NameKeeper;

  constructor(session: Session, planned: PlannedMerge, options: SwapOptions) {
    this.#session = session;
    this.#planned = planned;
    this.#options = options;
    this.#stream = planned.config.name;
    this.#merged = planned.live ? undefined : planned.merged;
    this.#first = planned.merged;
    this.#scalesUp = !planned.live || replicaLag(planned.live.info, []).text === undefined;
    this.#blockedAt = options.blockedAt;
    this.#copies = new MergedCopies(session.api, planned);
    this.#keeper = new NameKeeper(session.api, planned.config, options.placeholders?.get(this.#stream));
  }

  /**
   * A cancellation counts only until the stream is deleted. Throws PLAN_OUTDATED, and what a restore throws. The
   * message says what has become of the stream.
   */
  async run(): Promise<ExecutedRestore> {
    const started = Date.now();
    const done = await this.#restore().catch(async (error: unknown) => {
      throw isRelightError(error) && error.context.isCollision ? error : await this.#giveUp(error);
    });
    const info = await this.#open(done.info);
    const refusedSeconds = this.#blockedAt === undefined ? undefined : (Date.now() - this.#blockedAt) / 1000;
    this.#options.onEvent?.({ kind: "opened", stream: this.#stream });
    const { merge, notes } = swapSummary(this.#planned, this.#first, this.#deleted, [...this.#overtaken]);
    notes.push(...(await replicaNotes(this.#session, info, { ...this.#options, wait: replicaWait() })));
    notes.push(...(await this.#copies.wake()));
    const place = this.#deleted[0]?.saved.place;
    return {
      ...done,
      info,
      seconds: (Date.now() - started) / 1000,
      refusedSeconds,
      plan: { ...this.#copies.plan, expected: done.plan.expected, merge },
      outcome: { ...done.outcome, notes: [...notes, ...done.outcome.notes] },
      ...(place && placeFields(place)),
    };
  }

  async #restore(): Promise<ExecutedRestore> {
    for (let [attempt, failed, redone] = [1, 0, 0]; ; attempt++) {
      const deleted = this.#deleted.length;
      try {
        const done = await this.#attempt();
        // A consumer that a controller created first would repeat or skip messages. The stream is still closed.
        if (!done.outcome.overtaken || ++redone > failures || attempt >= attempts - failures) return done;
        for (const name of done.outcome.overtaken) this.#overtaken.add(name);
      } catch (error) {
        const collision = this.#keeper.collision(error);
        if (collision) throw collision;
        const failsToScale = this.#scalesUp && (await this.#cannotScale(error));
        if (failsToScale) this.#scalesUp = false;
        const isPassing = failsToScale || passing.some((code) => isRelightError(error, code));
        // A cluster has many ways to fail a restore that meets a creation, so a new rival starts the count again.
        if (this.#deleted.length > deleted) failed = 0;
        // A cluster needs a while to clear away the restore of a killed merge.
        const isGone = this.#deleted.length > 0 || (this.#planned.unfinished && isRelightError(error, "TIMEOUT"));
        // It may also have chosen a dead server to take the archive.
        const mayRetry = isGone || (isRelightError(error) && error.context.noReceiver === true);
        const mayFail = !isPassing && (!mayRetry || ++failed === failures);
        if (mayFail || attempt === attempts) throw error;
        this.#hasFailed = true;
        await sleep(isPassing ? pauseMs * (attempt - 1) : 1_000);
      }
    }
  }

  async #cannotScale(error: unknown): Promise<boolean> {
    if (isRelightError(error) && error.context.isScaleUp === true) return true;
    const isReplicated = (this.#planned.config.num_replicas ?? 1) > 1;
    return isReplicated && isUnanswered(error, this.#stream) && (await freeIfSilent(this.#session.api, this.#stream));
  }

  async #attempt(): Promise<ExecutedRestore> {
    const [session, stream] = [this.#session, this.#stream];
    const found = await this.#find();
    const isOurs = found !== undefined && this.#merged !== undefined && isUnopened(found.config);
    const taken = isOurs || (!found && this.#merged) ? undefined : await this.#take(found);
    let isFree = false;
    const free = async (): Promise<void> => {
      if (!taken && this.#planned.unfinished) await this.#keeper.beforeDeletion({ isRival: false });
      if (taken) await this.#delete(taken);
      else if (isOurs) await session.api.deleteStream(stream);
      if (taken || isOurs) await this.#keeper.letRivalGoFirst();
      await this.#copies.setStarts(prepared.plan, this.#deleted[0]?.saved.history.lastSequence);
      isFree = true;
    };
    const merged = taken?.merged ?? (this.#merged as History);
    const source = withLatecomers(merged, async () => (isFree && isStreamed ? await this.#latecomer() : undefined));
    const { target, options } = this.#planned.prepared;
    const config = closedConfig(this.#planned, taken !== undefined || this.#deleted.length > 0);
    let prepared = prepareRestore(
      source,
      { ...merged.description, config: withoutLimits(config), created: this.#copies.createdOf(merged) },
      target,
      {
        ifExists: "merge",
        config,
        liftInactiveThreshold: options.liftInactiveThreshold,
      },
    );
    const isStreamed = verifiesWhileSending(session, prepared);
    if (!isStreamed) prepared = await verifyRestore(prepared, {});
    if (prepared.plan.action === "refuse") throw refusal(prepared);
    if (!isStreamed) await free();
    const mayCancel = !taken && this.#deleted.length === 0;
    return await executeRestore(session, prepared, {
      ...this.#options,
      signal: mayCancel ? this.#options.signal : undefined,
      safety: undefined,
      pending: undefined,
      wait: replicaWait(),
      beforeRequest: isStreamed ? free : undefined,
      scalesUp: this.#scalesUp,
    });
  }

  #find(): Promise<StreamInfo | undefined> {
    const { api } = this.#session;
    const isContested = this.#hasFailed && this.#merged !== undefined && api.connection.info?.cluster !== undefined;
    return isContested ? findOrFree(api, this.#stream) : findLed(this.#session, this.#stream);
  }

  async #take(found: StreamInfo | undefined): Promise<Taken> {
    const { live, merge } = this.#planned;
    const { safety, onEvent } = this.#options;
    const stream = this.#stream;
    if (!found || (!this.#merged && !isAsPlanned(found, live?.info))) throw planOutdated(stream);
    if (this.#deleted.length === 0) this.#options.signal?.throwIfAborted();
    if (this.#deleted.length === 0) onEvent?.({ kind: "blocking", stream });
    this.#blockedAt ??= Date.now();
    const info = await blockPublishers(this.#session, found);
    const saved = await safety.save(info, this.#planned);
    const history = withConsumers(saved.history, await reportedConsumers(this.#session, info));
    if (!this.#merged) {
      // A mirror that was empty has begun to copy what its backup has.
      if (info.config.mirror && merge.alignment.newer.last > 0 && history.sequences.count > 0)
        throw planOutdated(stream);
      return { info, saved: { ...saved, history }, merged: applyMerge(merge, history) };
    }
    // A mirror that was created meanwhile has only what its origin has.
    const newer = info.config.mirror ? { ...noHistory(info.config), consumers: history.consumers } : history;
    const merged = applyMerge(await findMerge(this.#merged, newer), newer);
    return { info, saved: { ...saved, history }, merged };
  }

  /** Deletes a stream, if all that it has is saved. */
  async #delete(taken: Taken): Promise<void> {
    await this.#keeper.beforeDeletion({ isRival: this.#merged !== undefined });
    const consumers = await reportedConsumers(this.#session, taken.info);
    await requireSaved(this.#session, taken.info, taken.saved.history);
    if (this.#deleted.length === 0) this.#options.signal?.throwIfAborted();
    if (!this.#merged) this.#first = taken.merged;
    this.#merged = taken.merged;
    this.#deleted.push({ ...taken, consumers });
    await this.#session.api.deleteStream(this.#stream);
  }

  /** A single server lets somebody create the stream while the archive arrives. */
  async #latecomer(): Promise<Latecomer | undefined> {
    const found = await findLed(this.#session, this.#stream);
    if (!found || isUnopened(found.config)) return undefined;
    const taken = await this.#take(found);
    return { merged: taken.merged, remove: () => this.#delete(taken) };
  }

  async #open(restored: StreamInfo): Promise<StreamInfo> {
    const { config } = this.#planned;
    const isQueue = (config.retention ?? "limits") !== "limits";
    // Publishers should not wait longer because one of these fails.
    await Promise.allSettled([
      (config.num_replicas ?? 1) > 1 && awaitQuorum(this.#session.api, this.#stream, replicaWait()),
      isQueue && this.#options.safety.complete?.(restored, this.#planned),
    ]);
    try {
      await this.#keeper.release();
      return await openStream(this.#session, config);
    } catch (error) {
      throw told(error, `"${this.#stream}" is complete, but takes no messages yet`, againHint);
    }
  }

  /** Leaves the stream as it was before, if that can be done. Returns the error to throw. */
  async #giveUp(error: unknown): Promise<RelightError> {
    const { config, live, unfinished } = this.#planned;
    const { safety, onEvent } = this.#options;
    const stream = this.#stream;
    try {
      const found = await this.#find();
      const [first, ...later] = this.#deleted.filter(
        ({ info }) => !found || isUnopened(found.config) || info.created !== found.created,
      );
      if (first) {
        onEvent?.({ kind: "putting-back", stream });
        this.#merged = await mergeHistories([first.saved.history, ...later.map(({ saved }) => saved.history)]);
        this.#copies.putBack();
        await this.#restore();
      }
      await this.#keeper.release();
      if (first) await openStream(this.#session, live && !unfinished ? withoutAside(live.info.config) : config);
      else if (found && asideStage(found.config) === "blocked")
        await openStream(this.#session, withoutAside(found.config));
      else if (found && !live && isUnopened(found.config)) await this.#session.api.deleteStream(stream);
      if (unfinished) return told(error, "the earlier merge is not finished either");
      await safety.end(stream);
      return told(error, first ? "the stream was put back as it was" : "nothing was changed");
    } catch (second) {
      const state = `"${stream}" may be blocked or missing now (${asRelightError(second).message}); no message is lost`;
      return told(error, state, againHint);
    }
  }
}
