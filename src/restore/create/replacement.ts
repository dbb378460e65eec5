import { isDeepStrictEqual } from "node:util";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { clockOf, type EventContext } from "../../system/context.ts";
import { countText } from "../../text/text.ts";
import { restoredInstead } from "../journal/pending/restored-instead.ts";
import { placeFields, placeText, type SavedStream } from "../journal/safety/saved-stream.ts";
import { withContentNow, withCopiesNow } from "../plan/observe-live.ts";
import { closed, type PreparedRestore, refusal } from "../plan/prepare-restore.ts";
import { withRemarkCodes } from "../plan/remarks.ts";
import type { WaitBudget } from "../plan/replicas-behind.ts";
import { roomForSwap } from "../plan/required-space.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { setCopyStarts, wakeCopies } from "../send/copies/continue-copies.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { overtakenNotes } from "../send/publish/recreate-consumers.ts";
import type { RestoredOrigins } from "../send/restored-origins.ts";
import { settleReplicas } from "../send/settle-replicas.ts";
import { mayBeClosed } from "../swap/closed-config.ts";
import { requireRestorable, requireWayBack } from "../swap/may-restore.ts";
import { Swap, type Swapped } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder, TakenStream } from "../swap/swap-order.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";
import { replacedSequences } from "./replaced-jobs.ts";

export interface ReplaceJob extends SwapJob {
  readonly origins: RestoredOrigins;
  readonly wait: WaitBudget;
  /** Whether the stream is the partial result of an interrupted restore, which needs no rollback. */
  readonly isHalfMade: (stream: string) => boolean;
}

/**
 * Replaces a live stream with a backup. The old messages remain only in a safety backup.
 *
 * Callers use the static `prepare`, optionally `takeAway`, and then `finish`. The other public members are the
 * callbacks of {@link SwapContent}.
 */
export class Replacement implements SwapContent {
  readonly #context: EventContext<StreamRestoreEvent>;
  readonly #job: ReplaceJob;
  readonly #swap: Swap;
  readonly #startedAt: number;
  #prepared: PreparedRestore;
  #copyNotes: readonly string[] = [];
  /** The stream is restored with renamed subjects, so that no publisher reaches it before it is verified. */
  #restoresClosed = false;

  private constructor(
    context: EventContext<StreamRestoreEvent>,
    job: ReplaceJob,
    prepared: PreparedRestore,
    live: StreamInfo,
    startedAt: number,
  ) {
    this.#context = context;
    this.#job = job;
    this.#prepared = prepared;
    this.#startedAt = startedAt;
    this.#swap = new Swap(context, job, this.#order(live, { isContinued: false }));
  }

  /**
   * Checks that both the restore and its rollback are possible, and takes an early safety backup. The stream is not
   * changed. `initial` must be verified. Throws PERMISSION_DENIED, RESTORE_REFUSED, FILE_SYSTEM, and backup errors.
   */
  static async prepare(
    context: EventContext<StreamRestoreEvent>,
    job: ReplaceJob,
    initial: PreparedRestore,
  ): Promise<Replacement> {
    const { session, safety } = job;
    const startedAt = clockOf(context).now();
    const prepared = await withContentNow(session.api, initial, context.signal);
    const live = await requireRestorable(session, prepared);
    await verifyCapacity(context, job, live, roomForSwap(session.api.hostVersion, live, prepared.facts));
    const [saved] = await safety.saveAhead(context, [live], prepared.source.location);
    if (saved && !job.isHalfMade(live.config.name)) await requireWayBack(session, saved.source, prepared);
    return new Replacement(context, job, prepared, live, startedAt);
  }

  /** Deletes the old stream now. {@link finish} must follow. Throws what {@link Swap} throws. */
  async takeAway(): Promise<void> {
    await this.#recordingRollback(() => this.#swap.takeAway());
  }

  /** Runs the swap to its end, and builds the result. Throws the errors of {@link Swap}. */
  async finish(): Promise<ExecutedRestore> {
    const { session, journal, origins, wait } = this.#job;
    const planned = this.#prepared.live.existing?.state;
    const { sent, deleted, overtaken, ...swapped } = await this.#recordingRollback(() => this.#swap.run());
    const done = sent as ExecutedRestore;
    const info = swapped.info as StreamInfo;
    const seconds = (clockOf(this.#context).now() - this.#startedAt) / 1000;
    const { plan, live } = this.#prepared;
    // Rivals are streams that other clients created under the same name during the swap.
    const [original, ...rivals] = deleted.map(({ taken }) => taken.saved);
    origins.wasRestored(this.#prepared, original);
    await journal.end(plan.stream);
    const lateMessages = original && planned ? original.streamLastSequence - planned.last_seq : 0;
    const replicas = await settleReplicas(session, info, { ...this.#context, wait });
    const notes = [
      ...(lateMessages > 0 ? [lateNote(lateMessages)] : []),
      ...this.#copyNotes,
      ...rivals.map(rivalNote),
      ...overtakenNotes(overtaken),
      ...swapped.notes,
      ...replicas.notes,
      ...(await wakeCopies(this.#context, session.api, plan.copies ?? [], live.copies)),
    ];
    const faults = [...(done.outcome.faults ?? []), ...swapped.faults, ...replicas.faults];
    const outcome = withRemarkCodes(
      { ...done.outcome, notes: [...done.outcome.notes, ...notes], faults },
      replicas.remarks,
    );
    return {
      ...done,
      plan,
      info,
      seconds,
      outcome,
      workers: swapped.workers,
      missedPublishes: swapped.missedPublishes,
      ...(original && placeFields(original.place)),
    };
  }

  get target(): RestoreTarget {
    return this.#prepared.target;
  }

  get lastTime(): string | null {
    return this.#prepared.facts.lastTime;
  }

  get originals(): ReadonlyMap<string, number> {
    return this.#job.origins.originals;
  }

  async prepare({ mayClose }: Sending): Promise<PreparedRestore> {
    this.#restoresClosed = mayClose && mayBeClosed(this.#prepared.plan.config, this.target.version);
    return this.#prepared;
  }

  /** The positions of mirrors and sources are final now, so this sets where each of them resumes. */
  async whileMissing(
    initial: PreparedRestore,
    [original]: readonly TakenStream[],
    isRollback: boolean,
  ): Promise<PreparedRestore> {
    if (isRollback) return initial;
    const { api } = this.#job.session;
    const prepared = await withCopiesNow(api, initial, original?.saved.streamLastSequence, this.#context.signal);
    const { plan, live } = prepared;
    if (plan.refusals.length > 0) throw refusal(prepared);
    this.#prepared = prepared;
    this.#copyNotes = await setCopyStarts(api, plan.copies ?? [], live.copies);
    return this.#restoresClosed ? closed(prepared, {}) : prepared;
  }

  openConfig({ config }: StreamInfo): StreamConfig {
    return withoutAside(config);
  }

  /** The swap's input. `isContinued`: it finishes the work of another run. */
  #order(live: StreamInfo | undefined, { isContinued }: Pick<SwapOrder, "isContinued">): SwapOrder {
    const { plan, source } = this.#prepared;
    return {
      work: "swap",
      // Unlike a merge, it does not keep the live messages.
      keeps: false,
      isContinued,
      entry: { config: plan.config, backups: [source], instead: restoredInstead(this.#prepared) },
      live,
      content: this,
      mayGoUnblocked: true,
      reuse: replacedSequences(this.#job.session.api, this.#prepared, this.#context.signal),
      planAgain: async (current, change) => {
        // A client other than a restore has deleted, recreated or reconfigured the stream.
        if (change === "foreign") throw outdatedSwapError(plan.stream);
        // Another restore has deleted, blocked or closed the stream, so this run finishes its work.
        if (!current || holderOf(current).stage) return this.#order(current, { isContinued: true });
        // Processes that race for the lock all see it contested. If each gave up, none would replace the stream.
        if (live && isUnchanged(live, current)) return this.#order(current, { isContinued });
        // Any other open stream may be the result of another restore, with new messages.
        throw outdatedSwapError(plan.stream);
      },
    };
  }

  /** Copies that are restored later must know if their origin was rolled back. */
  async #recordingRollback(swap: () => Promise<Swapped>): Promise<Swapped> {
    try {
      return await swap();
    } catch (error) {
      const saved = this.#swap.putBack?.saved;
      if (saved) this.#job.origins.putBack(this.#prepared.plan.stream, { created: saved.created, content: saved });
      throw error;
    }
  }
}

const isUnchanged = (planned: StreamInfo, current: StreamInfo): boolean =>
  planned.created === current.created &&
  isDeepStrictEqual(planned.config, current.config) &&
  isDeepStrictEqual(planned.state, current.state);

const lateNote = (messages: number): string =>
  `the restored stream does not include ${countText(messages, "message")} published while the restore was being prepared. They are in the safety backup, unless the old stream had already removed them`;

const rivalNote = ({ messages, place }: SavedStream): string =>
  `another client recreated the stream during the restore. The recreated stream (${countText(messages, "message")}) was saved in ${placeText(place)}`;
