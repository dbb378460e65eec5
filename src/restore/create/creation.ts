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
import { withRemarkCodes } from "../plan/remarks.ts";
import type { WaitBudget } from "../plan/replicas-behind.ts";
import type { RestoreTarget, StreamRestoreEvent } from "../plan/restore-plan.ts";
import { setCopyStarts, wakeCopies } from "../send/copies/continue-copies.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { PlanChanged } from "../send/send-backup.ts";
import { settleReplicas } from "../send/settle-replicas.ts";
import { isDeaf } from "../swap/block-publishers.ts";
import { releaseOrigins } from "../swap/keep-at-origins.ts";
import type { LiveStream } from "../swap/next-step.ts";
import { Swap } from "../swap/swap.ts";
import { outdatedSwapError } from "../swap/swap-errors.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { Sending, SwapContent, SwapOrder } from "../swap/swap-order.ts";
import { noSafety } from "../swap/swap-safety.ts";
import { isMarkOf, markFor } from "./creation-mark.ts";

// A transfer that breaks off can leave a partial stream. Where possible, the stream is therefore restored closed (with
// renamed subjects, so that no publisher reaches it) and with a mark that identifies the backup and the run. A
// pending-restore note on disk tells the next run about it. An atomic transfer needs no note.

/** What the creations of one job share. */
export interface CreateJob extends Pick<SwapJob, "session" | "sending" | "archives"> {
  /** Records the restore beforehand, if a crash could leave a partial stream. */
  readonly pending: PendingRestores;
  /** How long to wait for replicas, for all streams together. */
  readonly wait: WaitBudget;
  /** When the job took its lock, by the monotonic clock. No interrupted restore has sent anything since. */
  readonly lockedAt: number;
}

/**
 * Restores a stream whose name is free, or is occupied only by the leftover of an interrupted restore. This runs a swap
 * without a safety backup, and then reconnects the mirrors and sources of the stream.
 *
 * Throws RESTORE_REFUSED, STREAM_EXISTS, and the errors of `executeRestore`.
 */
export async function createStream(
  context: EventContext<StreamRestoreEvent>,
  job: CreateJob,
  prepared: PreparedRestore,
): Promise<ExecutedRestore> {
  const { session, pending, wait } = job;
  const { stream } = prepared.plan;
  const isContinued = prepared.target.leftovers?.has(stream) ?? false;
  // Wait for the interrupted transfer to time out. When it does, a cluster deletes whichever stream has the name.
  const elapsedMs = clockOf(context).monotonic() - job.lockedAt;
  if (isContinued) await pause(context, timings.cutOffRestoreUnseen.withinMs - elapsedMs);
  const mark = await markFor(session, prepared, pending);
  const content = new Creation(context, session, prepared, mark);
  const replacedStream = null;
  const pendingNote = isAtomic(prepared)
    ? undefined
    : await pending.note(stream, replacedStream, restoredInstead(prepared), { isMarked: mark !== undefined });
  const order: SwapOrder = {
    work: "create",
    // There are no live messages to keep.
    keeps: false,
    isContinued,
    entry: { config: prepared.plan.config, backups: [prepared.source] },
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
    // Report the state that was verified. Publishers may have added messages since the stream was opened.
    const info = { ...done.info, config: (swapped.info as StreamInfo).config };
    await pendingNote?.remove();
    await pending.settle(stream);
    // An interrupted replacement may have left consumers that retain messages on the origin streams.
    const originNotes = pending.noted.has(stream)
      ? await releaseOrigins(context, session.api, prepared.plan.config)
      : [];
    const replicas = await settleReplicas(session, info, { ...context, wait });
    const notes = [
      ...done.outcome.notes,
      ...content.copyNotes,
      ...swapped.notes,
      ...originNotes,
      ...replicas.notes,
      ...(await wakeCopies(context, session.api, done.plan.copies ?? [], content.copies)),
    ];
    const plan = { ...done.plan, config: prepared.plan.config };
    const faults = [...(done.outcome.faults ?? []), ...replicas.faults];
    const outcome = withRemarkCodes({ ...done.outcome, notes, ...(faults.length > 0 && { faults }) }, replicas.remarks);
    return { ...done, info, plan, outcome, workers: swapped.workers };
  } catch (error) {
    // The note must outlive a partial stream. The error already tells the user about that stream.
    const hasLeftover = isRelightError(error) && error.context.left !== undefined;
    if (hasLeftover) pendingNote?.told();
    else await pendingNote?.remove();
    // The caller retries with the new plan, which must have the real subjects again.
    throw error instanceof PlanChanged ? new PlanChanged(reopened(error.verified)) : error;
  }
}

/** Provides the backup to the swap, and decides what happens to a stream that already has the name. */
class Creation implements SwapContent {
  copyNotes: readonly string[] = [];
  readonly #context: Context;
  readonly #session: Session;
  #prepared: PreparedRestore;
  /** The marker that identifies the unfinished stream as this run's. Undefined if the stream is restored open. */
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

  /** The swap deletes a `closed` stream, verifies and adopts a `transferred` one, and stops at an `open` one. */
  async stageOf(info: StreamInfo): Promise<LiveStream["stage"]> {
    const { mark } = holderOf(info);
    if (mark === undefined) return this.#isUnusedLeftover(info) ? "closed" : "open";
    if (!(await this.#canAdopt(info, mark))) return "closed";
    this.#mark = mark;
    return "transferred";
  }

  /** Whether the plan found a leftover under this name, and no publisher has written to it since. */
  #isUnusedLeftover(info: StreamInfo): boolean {
    const { plan, target } = this.#prepared;
    if (!target.leftovers?.has(plan.stream)) return false;
    if (holderOf(info).hasOnlyBackup) return true;
    const leftover = target.leftovers.get(plan.stream);
    if (!leftover) return false;
    return isAmong(info.created, [leftover.created]) && info.state.last_seq <= leftover.state.last_seq;
  }

  /** Whether another run has transferred all of the same backup, and this run can open the stream. */
  async #canAdopt(info: StreamInfo, mark: string): Promise<boolean> {
    const canOpen = this.#mark !== undefined;
    if (!canOpen || mark === this.#mark || !isMarkOf(mark, this.#prepared)) return false;
    const isComplete = info.state.last_seq >= Math.max(1, this.#prepared.plan.expected.streamLastSequence);
    // A 2.15 cluster may never subscribe to the subjects of a stream whose restore lost its client.
    return isComplete && !(await isDeaf(this.#session, info));
  }

  async prepare({ isSent }: Sending): Promise<PreparedRestore> {
    const prepared = isSent ? await verifyRestore(this.#prepared, this.#context) : this.#prepared;
    this.#prepared = await withCopiesNow(this.#session.api, prepared, undefined, this.#context.signal);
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
