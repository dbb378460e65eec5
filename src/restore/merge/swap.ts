import { setTimeout as sleep } from "node:timers/promises";
import { archivedConsumers } from "../../archive/captured-state.ts";
import type { ErrorCode } from "../../errors.ts";
import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { asideStage, setAside, withoutAside } from "../../jetstream/aside.ts";
import type { Session } from "../../jetstream/session.ts";
import type { History } from "../../source/merge/history.ts";
import type { Merged } from "../../source/merge/merge-histories.ts";
import { applyMerge, findMerge, mergeHistories } from "../../source/merge/merge-histories.ts";
import type { ExecutedRestore, ExecuteOptions } from "../execute-restore.ts";
import { executeRestore, replicaNotes } from "../execute-restore.ts";
import { limitsFor } from "../plan/account-limits.ts";
import { prepareRestore, refusal } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import { awaitQuorum, replicaWait } from "../plan/replicas-behind.ts";
import { placeFields } from "../replace/safety-backup.ts";
import { isStub } from "../send/remove-half-made.ts";
import { verifiesWhileSending } from "../send/send-backup.ts";
import { blockPublishers, isBlockable, openStream, stillChanging } from "./block-publishers.ts";
import type { Latecomer } from "./latecomers.ts";
import { withLatecomers } from "./latecomers.ts";
import { findLed, noHistory, reportedConsumers } from "./live-history.ts";
import type { MergeSafety } from "./merge-safety.ts";
import { MergedCopies } from "./merged-copies.ts";
import type { PlannedMerge } from "./plan-merge.ts";
import { againHint, isAsPlanned, isUnopened, planOutdated, told } from "./swap-checks.ts";
import type { Deleted, Taken } from "./swap-summary.ts";
import { swapSummary } from "./swap-summary.ts";

export interface SwapOptions extends Pick<ExecuteOptions, "tool" | "signal" | "onEvent" | "connections" | "restored"> {
  readonly safety: MergeSafety;
  /** When the stream was blocked, if it is already; ms since 1970. */
  readonly blockedAt?: number | undefined;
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
  #refusals = 0;
  readonly #copies: MergedCopies;

  constructor(session: Session, planned: PlannedMerge, options: SwapOptions) {
    this.#session = session;
    this.#planned = planned;
    this.#options = options;
    this.#stream = planned.config.name;
    this.#merged = planned.live ? undefined : planned.merged;
    this.#first = planned.merged;
    this.#blockedAt = options.blockedAt;
    this.#copies = new MergedCopies(session.api, planned);
  }

  /**
   * A cancellation counts only until the stream is deleted. Throws PLAN_OUTDATED, and what a restore throws. The
   * message says what has become of the stream.
   */
  async run(): Promise<ExecutedRestore> {
    const started = Date.now();
    const done = await this.#restore().catch(async (error: unknown) => {
      throw await this.#giveUp(error);
    });
    const info = await this.#open(done.info);
    const refusedSeconds = this.#blockedAt === undefined ? undefined : (Date.now() - this.#blockedAt) / 1000;
    this.#options.onEvent?.({ kind: "opened", stream: this.#stream });
    const { merge, notes } = swapSummary(this.#planned, this.#first, this.#deleted);
    notes.push(...(await replicaNotes(this.#session, info, { ...this.#options, wait: replicaWait() })));
    notes.push(...(await this.#copies.wake()));
    const place = this.#deleted[0]?.saved.place;
    return {
      ...{ ...done, info, seconds: (Date.now() - started) / 1000, refusedSeconds },
      plan: { ...this.#copies.plan, expected: done.plan.expected, merge },
      outcome: { ...done.outcome, notes: [...notes, ...done.outcome.notes] },
      ...(place && placeFields(place)),
    };
  }

  async #restore(): Promise<ExecutedRestore> {
    for (let [attempt, failed] = [1, 0]; ; attempt++) {
      try {
        return await this.#attempt();
      } catch (error) {
        const isPassing = passing.some((code) => isRelightError(error, code));
        const mayFail = !isPassing && (this.#deleted.length === 0 || ++failed === failures);
        if (mayFail || attempt === attempts) throw error;
        this.#refusals = isRelightError(error, "STREAM_EXISTS") ? this.#refusals + 1 : 0;
        await sleep(isPassing ? pauseMs * (attempt - 1) : 1_000);
      }
    }
  }

  async #attempt(): Promise<ExecutedRestore> {
    const [session, stream] = [this.#session, this.#stream];
    const found = await findLed(session, stream);
    const isOurs = found !== undefined && this.#merged !== undefined && isUnopened(found.config);
    const taken = isOurs || (!found && this.#merged) ? undefined : await this.#take(found);
    let isFree = false;
    const free = async (): Promise<void> => {
      if (taken) await this.#delete(taken);
      // An interrupted restore can leave a name without a stream in a cluster.
      else if (isOurs || (this.#refusals > 3 && (await isStub(session, stream))))
        await session.api.deleteStream(stream);
      await this.#copies.setStarts(prepared.plan, this.#deleted[0]?.saved.history.lastSequence);
      isFree = true;
    };
    const merged = taken?.merged ?? (this.#merged as History);
    const source = withLatecomers(merged, async () => (isFree && isStreamed ? await this.#latecomer() : undefined));
    const { target, options } = this.#planned.prepared;
    const config = this.#closedConfig(taken !== undefined);
    let prepared = prepareRestore(
      source,
      { ...merged.description, config: withoutLimits(config), created: this.#copies.createdOf(merged) },
      target,
      {
        ...{ ifExists: "merge", config, liftInactiveThreshold: options.liftInactiveThreshold },
      },
    );
    const isStreamed = verifiesWhileSending(session, prepared);
    if (!isStreamed) prepared = await verifyRestore(prepared, {});
    if (prepared.plan.action === "refuse") throw refusal(prepared);
    if (!isStreamed) await free();
    const mayCancel = !taken && this.#deleted.length === 0;
    return await executeRestore(session, prepared, {
      ...{ ...this.#options, signal: mayCancel ? this.#options.signal : undefined, safety: undefined },
      ...{ pending: undefined, wait: replicaWait(), beforeRequest: isStreamed ? free : undefined },
    });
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
    const { sequences, lastSequence } = taken.saved.history;
    const [now, consumers] = await Promise.all([
      findLed(this.#session, this.#stream),
      reportedConsumers(this.#session, taken.info),
    ]);
    if (now?.created !== taken.info.created) throw stillChanging(this.#stream);
    const isBlocked = !isBlockable(now.config) || asideStage(now.config) === "blocked";
    const isSaved = now.state.last_seq <= lastSequence && now.state.messages <= sequences.count;
    if (!now.config.mirror && !(isBlocked && isSaved)) throw stillChanging(this.#stream);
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

  /** A server needs room for `max_bytes` and the archive together. The note of the merge has the real limit. */
  #closedConfig(isSaved: boolean): StreamConfig {
    const { config, prepared } = this.#planned;
    const isLifted =
      (isSaved || this.#deleted.length > 0) &&
      !config.mirror &&
      !limitsFor(prepared.target.account, config).max_bytes_required;
    return {
      ...setAside(config, "restored"),
      ...(config.sealed && { sealed: false }),
      ...(isLifted && { max_bytes: -1 }),
    };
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
      const found = await findLed(this.#session, stream);
      const [first, ...later] = this.#deleted.filter(
        ({ info }) => !found || isUnopened(found.config) || info.created !== found.created,
      );
      if (first) {
        onEvent?.({ kind: "putting-back", stream });
        this.#merged = await mergeHistories([first.saved.history, ...later.map(({ saved }) => saved.history)]);
        this.#copies.putBack();
        await this.#restore();
        await openStream(this.#session, live && !unfinished ? withoutAside(live.info.config) : config);
      } else if (found && asideStage(found.config) === "blocked")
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

/** Newer messages may push returning ones out, and the restore must allow for that. */
const withoutLimits = (config: StreamConfig): StreamConfig => ({ ...config, max_bytes: -1, max_msgs_per_subject: -1 });

/** The latest positions. Only a backup knows which messages are unacknowledged, so it counts where there are some. */
function withConsumers(saved: History, reported: readonly ConsumerInfo[]): History {
  const exact = new Map(
    saved.consumers.filter(({ state }) => state?.pending.length).map((one) => [one.name, one.state]),
  );
  const consumers = archivedConsumers(reported, saved.lastSequence).map((one, at) => {
    const state = exact.get(one.name);
    return state && (reported[at]?.num_ack_pending ?? 0) > 0 ? { ...one, state } : one;
  });
  return { ...saved, consumers };
}
