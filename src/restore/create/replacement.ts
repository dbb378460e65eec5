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
import type { WaitBudget } from "../plan/replicas-behind.ts";
import { roomForSwap } from "../plan/required-space.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { setCopyStarts, wakeCopies } from "../send/copies/continue-copies.ts";
import { type ExecutedRestore, replicaNotes, restartNotes } from "../send/execute-restore.ts";
import { overtakenNotes } from "../send/publish/recreate-consumers.ts";
import type { RestoredOrigins } from "../send/restored-origins.ts";
import { mayBeClosed } from "../swap/closed-config.ts";
import { requireRestorable, requireWayBack } from "../swap/may-restore.ts";
import { Swap, type Swapped } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder, TakenStream } from "../swap/swap-order.ts";
import { verifyCapacity } from "../swap/verify-capacity.ts";

export interface ReplaceJob extends SwapJob {
  readonly origins: RestoredOrigins;
  readonly wait: WaitBudget;
  /** Whether a killed restore has left this stream half-made. Nobody wants that back. */
  readonly isHalfMade: (stream: string) => boolean;
}

/** A swap that keeps nothing: the stream gets its backup, and the old one stays in a safety backup. */
export class Replacement implements SwapContent {
  readonly #context: EventContext<StreamRestoreEvent>;
  readonly #job: ReplaceJob;
  readonly #swap: Swap;
  readonly #started: number;
  #prepared: PreparedRestore;
  #copyNotes: readonly string[] = [];
  #isClosed = false;

  private constructor(
    context: EventContext<StreamRestoreEvent>,
    job: ReplaceJob,
    prepared: PreparedRestore,
    live: StreamInfo,
    started: number,
  ) {
    this.#context = context;
    this.#job = job;
    this.#prepared = prepared;
    this.#started = started;
    this.#swap = new Swap(context, job, this.#order(live, false));
  }

  /**
   * Checks that both the backup and the old stream can be restored, and changes nothing. `given` must be verified.
   * Throws PERMISSION_DENIED, RESTORE_REFUSED, FILE_SYSTEM, and what a backup throws.
   */
  static async prepare(
    context: EventContext<StreamRestoreEvent>,
    job: ReplaceJob,
    given: PreparedRestore,
  ): Promise<Replacement> {
    const { session, safety } = job;
    const started = clockOf(context).now();
    const prepared = await withContentNow(session.api, given, context.signal);
    const live = await requireRestorable(session, prepared);
    await verifyCapacity(context, job, live, roomForSwap(session.api.serverVersion, live, prepared.facts));
    const [saved] = await safety.saveAhead(context, [live], prepared.source.location);
    if (saved && !job.isHalfMade(live.config.name)) await requireWayBack(session, saved.source, prepared);
    return new Replacement(context, job, prepared, live, started);
  }

  /** Deletes the old stream now. {@link finish} must follow. Throws what {@link Swap} throws. */
  async takeAway(): Promise<void> {
    await this.#notingPutBack(() => this.#swap.takeAway());
  }

  /** Throws what {@link Swap} throws. */
  async finish(): Promise<ExecutedRestore> {
    const { session, journal, origins, wait } = this.#job;
    const planned = this.#prepared.live.existing?.state;
    const { sent, deleted, overtaken, ...swapped } = await this.#notingPutBack(() => this.#swap.run());
    const done = sent as ExecutedRestore;
    const info = swapped.info as StreamInfo;
    const seconds = (clockOf(this.#context).now() - this.#started) / 1000;
    const { plan, live } = this.#prepared;
    const [first, ...rivals] = deleted.map(({ taken }) => taken.saved);
    origins.wasRestored(this.#prepared, first);
    await journal.end(plan.stream);
    const late = first && planned ? first.streamLastSequence - planned.last_seq : 0;
    const notes = [
      ...(late > 0 ? [lateNote(late)] : []),
      ...this.#copyNotes,
      ...rivals.map(rivalNote),
      ...overtakenNotes(overtaken),
      ...swapped.notes,
      ...(await replicaNotes(session, info, { ...this.#context, wait })),
      ...restartNotes(info),
      ...(await wakeCopies(this.#context, session.api, plan.copies ?? [], live.copies)),
    ];
    const outcome = { ...done.outcome, notes: [...done.outcome.notes, ...notes], faults: swapped.faults };
    return { ...done, plan, info, seconds, outcome, workers: swapped.workers, ...(first && placeFields(first.place)) };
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
    this.#isClosed = mayClose && mayBeClosed(this.#prepared.plan.config, this.target.version);
    return this.#prepared;
  }

  async whileMissing(
    given: PreparedRestore,
    [first]: readonly TakenStream[],
    isPutBack: boolean,
  ): Promise<PreparedRestore> {
    if (isPutBack) return given;
    const { api } = this.#job.session;
    const prepared = await withCopiesNow(api, given, first?.saved.streamLastSequence, this.#context.signal);
    const { plan, live } = prepared;
    if (plan.refusals.length > 0) throw refusal(prepared);
    this.#prepared = prepared;
    this.#copyNotes = await setCopyStarts(api, plan.copies ?? [], live.copies);
    return this.#isClosed ? closed(prepared, {}) : prepared;
  }

  openConfig({ config }: StreamInfo): StreamConfig {
    return withoutAside(config);
  }

  #order(live: StreamInfo | undefined, isContinued: boolean): SwapOrder {
    const { plan, source } = this.#prepared;
    return {
      work: "swap",
      keeps: false,
      isContinued,
      entry: { config: plan.config, backups: [source], instead: restoredInstead(this.#prepared) },
      live,
      content: this,
      mayGoUnblocked: true,
      planAgain: async (current, change) => {
        if (change === "foreign") throw outdatedSwapError(plan.stream);
        // Another restore has deleted, blocked or closed the stream, so this run finishes its work.
        if (!current || holderOf(current).stage) return this.#order(current, true);
        // Processes that race for the lock all see it contested. If each gave up, none would replace the stream.
        if (live && isUnchanged(live, current)) return this.#order(current, isContinued);
        // Any other open stream may be the result of another restore, with new messages.
        throw outdatedSwapError(plan.stream);
      },
    };
  }

  async #notingPutBack(swap: () => Promise<Swapped>): Promise<Swapped> {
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
