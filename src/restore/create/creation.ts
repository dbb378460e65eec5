import { isRelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { isAmong } from "../../jetstream/server-times.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { timings } from "../../jetstream/timings.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import { restoredInstead } from "../journal/pending/restored-instead.ts";
import type { LiveCopy } from "../plan/live-copies.ts";
import { withCopiesNow } from "../plan/observe-live.ts";
import { closed, isAtomic, type PreparedRestore, reopened } from "../plan/prepare-restore.ts";
import { verifyRestore } from "../plan/read-content.ts";
import type { WaitBudget } from "../plan/replicas-behind.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { setCopyStarts, wakeCopies } from "../send/copies/continue-copies.ts";
import { type ExecutedRestore, replicaNotes } from "../send/execute-restore.ts";
import { PlanChanged } from "../send/send-backup.ts";
import { isDeaf } from "../swap/block-publishers.ts";
import { releaseOrigins } from "../swap/keep-at-origins.ts";
import type { LiveStream } from "../swap/next-step.ts";
import { Swap } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder } from "../swap/swap-order.ts";
import { noSafety } from "../swap/swap-safety.ts";
import { isMarkOf, markFor } from "./creation-mark.ts";

/** What the creations of one job share. */
export interface CreateJob extends Pick<SwapJob, "session" | "sending" | "archives"> {
  /** Gets a note if a kill could leave the stream half-made. */
  readonly pending: PendingRestores;
  /** How long to wait for replicas, for all streams together. */
  readonly wait: WaitBudget;
  /** When the job took its lock, by the monotonic clock. A restore that was killed has sent nothing since. */
  readonly lockedAt: number;
}

/**
 * Restores a stream whose name is free, or has only what a killed restore has left. It is a swap that takes nobody's
 * stream. Afterwards it makes the stream's copies go on.
 *
 * Throws RESTORE_REFUSED, STREAM_EXISTS, and what {@link executeRestore} throws.
 */
export async function createStream(
  context: EventContext<StreamRestoreEvent>,
  job: CreateJob,
  given: PreparedRestore,
): Promise<ExecutedRestore> {
  const { session, pending, wait } = job;
  const { stream } = given.plan;
  const isContinued = given.target.leftovers?.has(stream) ?? false;
  // A cluster that gives the killed transfer up would delete the next stream of that name.
  const passedMs = clockOf(context).monotonic() - job.lockedAt;
  if (isContinued) await pause(context, timings.cutOffRestoreUnseen.withinMs - passedMs);
  const mark = await markFor(session, given, pending);
  const content = new Creation(context, session, given, mark);
  const note = isAtomic(given)
    ? undefined
    : await pending.note(stream, null, restoredInstead(given), { isMarked: mark !== undefined });
  const order: SwapOrder = {
    work: "create",
    keeps: false,
    isContinued,
    entry: { config: given.plan.config, backups: [given.source] },
    live: undefined,
    content,
    planAgain: () => Promise.reject(outdatedSwapError(stream)),
  };
  try {
    const swapped = await new Swap(
      context,
      { session, sending: job.sending, archives: job.archives, ...noSafety },
      order,
    ).run();
    const done = swapped.sent as ExecutedRestore;
    // The result tells the stream as it was proven. Publishers may have added to it since it is open.
    const info = { ...done.info, config: (swapped.info as StreamInfo).config };
    await note?.remove();
    await pending.settle(stream);
    const notes = [
      ...done.outcome.notes,
      ...content.copyNotes,
      ...swapped.notes,
      // A killed replacement may have had its origins keep their messages.
      ...(pending.noted.has(stream) ? await releaseOrigins(context, session.api, given.plan.config) : []),
      ...(await replicaNotes(session, info, { ...context, wait })),
      ...(await wakeCopies(context, session.api, done.plan.copies ?? [], content.copies)),
    ];
    const plan = { ...done.plan, config: given.plan.config };
    return { ...done, info, plan, outcome: { ...done.outcome, notes }, workers: swapped.workers };
  } catch (error) {
    if (isRelightError(error) && error.context.left !== undefined) note?.told();
    else await note?.remove();
    throw error instanceof PlanChanged ? new PlanChanged(reopened(error.verified)) : error;
  }
}

class Creation implements SwapContent {
  copyNotes: readonly string[] = [];
  readonly #context: Context;
  readonly #session: Session;
  #prepared: PreparedRestore;
  /** Undefined: the stream is restored open. */
  #mark: string | undefined;

  constructor(context: Context, session: Session, prepared: PreparedRestore, mark: string | undefined) {
    this.#context = context;
    this.#session = session;
    this.#prepared = prepared;
    this.#mark = mark;
  }

  get target(): RestoreTarget {
    return this.#prepared.target;
  }

  get lastTime(): string | null {
    return this.#prepared.facts.lastTime;
  }

  get copies(): readonly LiveCopy[] {
    return this.#prepared.live.copies;
  }

  async stageOf(info: StreamInfo): Promise<LiveStream["stage"]> {
    const { plan, target } = this.#prepared;
    const { mark, hasOnlyBackup } = holderOf(info);
    if (mark === undefined) {
      const seen = target.leftovers?.get(plan.stream);
      const isUnchanged = seen && isAmong(info.created, [seen.created]) && info.state.last_seq <= seen.state.last_seq;
      const isOfSwap = target.leftovers?.has(plan.stream) && hasOnlyBackup;
      return isUnchanged || isOfSwap ? "closed" : "open";
    }
    const isWhole =
      isMarkOf(mark, this.#prepared) && info.state.last_seq >= Math.max(1, plan.expected.streamLastSequence);
    const mayAdopt = isWhole && this.#mark !== undefined && mark !== this.#mark;
    if (!mayAdopt || (await isDeaf(this.#session, info))) return "closed";
    this.#mark = mark;
    return "transferred";
  }

  async prepare({ isSent }: Sending): Promise<PreparedRestore> {
    const known = isSent ? await verifyRestore(this.#prepared, this.#context) : this.#prepared;
    this.#prepared = await withCopiesNow(this.#session.api, known, undefined, this.#context.signal);
    return this.#mark === undefined ? this.#prepared : closed(this.#prepared, { mark: this.#mark });
  }

  async whileMissing(prepared: PreparedRestore): Promise<PreparedRestore> {
    this.copyNotes = await setCopyStarts(this.#session.api, prepared.plan.copies ?? [], this.copies);
    return prepared;
  }

  openConfig({ config }: StreamInfo): StreamConfig {
    return withoutAside(config);
  }
}
