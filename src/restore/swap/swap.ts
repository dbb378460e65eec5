import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";
import { type Fault, type Findings, joinFindings, notesWithFaults } from "../plan/fault.ts";
import { type DataGap, swapGapText } from "../plan/loss-report.ts";
import { replicaWait } from "../plan/replicas-behind.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import { awaitDurable, settleReplicas } from "../send/settle-replicas.ts";
import type { SwapAim } from "./next-step.ts";
import { PublishKeeper } from "./publish-keeper.ts";
import { runSwap } from "./run-swap.ts";
import { ServerSteps } from "./server-steps.ts";
import { againHint, nameTaken, outdatedSwapError, withOutcome } from "./swap-errors.ts";
import { allOf, hasDeleted, hasGivenUp, since } from "./swap-facts.ts";
import { type SwapJob, takenStreams } from "./swap-job.ts";
import type { SwapContent, SwapOrder, TakenStream } from "./swap-order.ts";

/** What a swap has done. */
export interface Swapped {
  /** Undefined if it had nothing to do, and the name is free. */
  readonly info: StreamInfo | undefined;
  /** The final restore. Undefined if the stream was already complete. */
  readonly sent: ExecutedRestore | undefined;
  /** The streams that it has deleted, oldest first, with their consumers at that moment. */
  readonly deleted: readonly { readonly taken: TakenStream; readonly consumers: readonly ConsumerInfo[] }[];
  /** When it began to refuse publishers; ms since 1970. */
  readonly blockedAt: number | undefined;
  /** When its last step ended, before the wait for workers. */
  readonly endedAt: number;
  /** Consumers that somebody else created during a restore, which was then repeated. */
  readonly overtaken: readonly string[];
  /** What people should know of the stream's clients and origins. */
  readonly notes: readonly string[];
  readonly faults: readonly Fault[];
  readonly workers: WorkerWatch | undefined;
  /** The periods in which plain publishes may have been lost. */
  readonly missedPublishes: readonly DataGap[];
}

/**
 * Replaces a live stream: blocks its publishers, saves it, deletes it, restores the new stream with renamed subjects,
 * verifies that, and opens it. A failure rolls back to the old stream. A creation starts at the restore.
 *
 * Methods throw PLAN_OUTDATED and the errors of backups and restores, with the stream's final state in the message.
 * After a success, the caller must end the journal entry.
 */
export class Swap {
  readonly #context: Context;
  readonly #session: Session;
  readonly #journal: SwapJournal;
  readonly #steps: ServerSteps;
  readonly #publishes: PublishKeeper;

  constructor(context: EventContext<StreamRestoreEvent>, job: SwapJob, order: SwapOrder) {
    this.#context = context;
    this.#session = job.session;
    this.#journal = job.journal;
    this.#publishes = new PublishKeeper(context, job.session, () => this.#steps);
    // Without content, another swap restores the stream, and reports the period in between as a gap.
    this.#steps = new ServerSteps(context, job, order, order.content && this.#publishes);
  }

  /** Stops after the deletion. {@link run} or a later process can resume from there. */
  takeAway(): Promise<Swapped> {
    return this.#runUntil("take-away");
  }

  run(): Promise<Swapped> {
    return this.#runUntil("swap");
  }

  /** Restores the stream that {@link takeAway} has deleted, and then throws `error` with the outcome. */
  async rollBack(error: unknown, content: SwapContent): Promise<never> {
    const steps = this.#steps;
    steps.rollbackContent = content;
    steps.facts.push({ kind: "setback", cause: "failure", error });
    steps.giveUp();
    await this.#runUntil("swap");
    throw error;
  }

  /** The original stream, if a rollback has restored it. */
  get putBack(): TakenStream | undefined {
    const { facts } = this.#steps;
    const isRolledBack = hasGivenUp(facts) && since(facts, "gave-up").some(({ kind }) => kind === "restored");
    return isRolledBack ? takenStreams(facts)[0] : undefined;
  }

  async #runUntil(aim: SwapAim): Promise<Swapped> {
    const steps = this.#steps;
    const end = await runSwap(this.#context, steps, aim);
    const endedAt = clockOf(this.#context).now();
    const isOpen = end === "given-up" || (end === "done" && aim === "swap");
    const kept = isOpen || end === "stopped" ? await this.#publishes.finish(isOpen) : undefined;
    if (kept?.info) steps.info = kept.info;
    const { faults = [], workers, ...finished } = isOpen ? await steps.finish() : {};
    const notes = joinFindings([kept ?? {}, finished]).notes;
    const missedPublishes = kept?.gaps ?? [];
    if (end === "given-up") {
      const rollback = allOf(since(steps.facts, "gave-up"), "restored").at(-1)?.done.outcome;
      throw await this.#endRollback({
        notes: [...notes, ...missedPublishes.map(swapGapText)],
        faults: [...(rollback?.faults ?? []), ...faults],
      });
    }
    if (end === "stopped") throw this.#stopError();
    const { facts, info } = steps;
    const deleted = new Map(allOf(facts, "deleting").map(({ taken, consumers }) => [taken, consumers]));
    const overtaken = allOf(facts, "setback").flatMap(({ error }) => asRelightError(error).context.overtaken ?? []);
    return {
      info,
      endedAt,
      notes,
      faults,
      workers,
      missedPublishes,
      sent: allOf(since(facts, "planned"), "restored").at(-1)?.done,
      deleted: takenStreams(facts).map((taken) => ({ taken, consumers: deleted.get(taken) ?? [] })),
      blockedAt: allOf(facts, "blocked").find(({ isTight, stream }) => isTight || stream.isMirror)?.at,
      overtaken: [...new Set(overtaken as string[])],
    };
  }

  async #endRollback(findings: Findings): Promise<RelightError> {
    const { facts, order, info } = this.#steps;
    const error = allOf(facts, "gave-up")[0]?.error;
    const context = this.#safetyLocation;
    if (order.isContinued)
      return withOutcome(error, "the previous restore is still unfinished", {
        context,
        // The same command would be refused again, so the refusal keeps its own hint.
        hint: asRelightError(error).context.hasJobsInFlight
          ? undefined
          : this.#journal.wayBack(order.entry.config.name),
      });
    await this.#journal.withdraw(order.entry.config.name);
    const settling = { signal: this.#context.signal, clock: this.#context.clock, wait: replicaWait() };
    const settled = this.putBack && info ? await settleReplicas(this.#session, info, settling) : undefined;
    const replicas = settled ? await awaitDurable(this.#context, order.entry.config.name, settled) : {};
    const { notes, faults } = joinFindings([findings, replicas]);
    const outcome = this.putBack ? "the stream was rolled back to its original state" : "nothing was changed";
    // A fault's hint ends with a command, so those go last, where they can be pasted.
    return withOutcome(error, [outcome, ...notes, ...notesWithFaults({ faults })].join("; "), { context });
  }

  #stopError(): unknown {
    const { facts, order } = this.#steps;
    const { name } = order.entry.config;
    const gaveUp = allOf(facts, "gave-up")[0];
    const last = facts.at(-1);
    const options = { context: this.#safetyLocation, hint: this.#journal.wayBack(name) ?? againHint };
    const isCreation = order.work === "create";
    const conflictError = isCreation ? nameTaken : outdatedSwapError;
    const error = last?.kind === "setback" ? last.error : conflictError(name);
    // A failed transfer has already cleaned up, or its error says what is left.
    if (isCreation && !facts.some(({ kind }) => kind === "restored")) return error;
    if (isRelightError(error) && error.context.isCollision) return error;
    if (!gaveUp) return withOutcome(error, `"${name}" was restored but still rejects publishes`, options);
    const reason = asRelightError(error).message;
    const cause = reason === asRelightError(gaveUp.error).message ? "" : `. Rollback error: ${reason}`;
    const outcome = hasDeleted(facts)
      ? `rollback FAILED, but the original messages are in the safety backup${cause}`
      : `no messages were lost, but "${name}" may still reject publishes${cause}`;
    const firstStep = isRelightError(error, "STREAM_EXISTS")
      ? "Pause the client that keeps recreating the stream. "
      : "";
    return withOutcome(gaveUp.error, outcome, { ...options, hint: firstStep + options.hint });
  }

  get #safetyLocation(): Readonly<Record<string, unknown>> {
    const [first] = takenStreams(this.#steps.facts);
    return first ? placeFields(first.saved.place) : {};
  }
}
