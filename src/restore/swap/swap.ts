import { asRelightError, isRelightError, type RelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { type Context, clockOf, type EventContext } from "../../system/context.ts";
import { placeFields } from "../journal/safety/saved-stream.ts";
import type { SwapJournal } from "../journal/swap-journal.ts";
import { type Fault, notesWithFaults } from "../plan/fault.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { WorkerWatch } from "../plan/worker-watch.ts";
import type { ExecutedRestore } from "../send/execute-restore.ts";
import type { SwapAim } from "./next-step.ts";
import { runSwap } from "./run-swap.ts";
import { ServerSteps } from "./server-steps.ts";
import { againHint, nameTaken, outdatedSwapError, withOutcome } from "./swap-errors.ts";
import { allOf, hasDeleted, hasGivenUp, since } from "./swap-facts.ts";
import { type SwapJob, takenStreams } from "./swap-job.ts";
import type { SwapOrder, TakenStream } from "./swap-order.ts";

/** What a swap has done. */
export interface Swapped {
  /** Undefined if it had nothing to do, and the name is free. */
  readonly info: StreamInfo | undefined;
  /** The restore that stands. Undefined if the stream was complete already. */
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
}

/**
 * Puts another stream in the place of a live one: it blocks, saves and deletes that, restores the new one without its
 * subjects, proves it, and opens it. If it fails, it puts the old stream back. A creation begins where the name is free.
 *
 * Methods throw PLAN_OUTDATED, and what a backup and a restore throw. The message says what has become of the stream.
 * After a success, the caller ends the journal's entry.
 */
export class Swap {
  readonly #context: Context;
  readonly #journal: SwapJournal;
  readonly #steps: ServerSteps;

  constructor(context: EventContext<StreamRestoreEvent>, job: SwapJob, order: SwapOrder) {
    this.#context = context;
    this.#journal = job.journal;
    this.#steps = new ServerSteps(context, job, order);
  }

  /** Goes only as far as the deletion. {@link run} can go on from there, and so can the next run. */
  takeAway(): Promise<Swapped> {
    return this.#reach("take-away");
  }

  run(): Promise<Swapped> {
    return this.#reach("swap");
  }

  /** The stream that has come back after a failure. */
  get putBack(): TakenStream | undefined {
    const { facts } = this.#steps;
    const isBack = hasGivenUp(facts) && since(facts, "gave-up").some(({ kind }) => kind === "restored");
    return isBack ? takenStreams(facts)[0] : undefined;
  }

  async #reach(aim: SwapAim): Promise<Swapped> {
    const steps = this.#steps;
    const end = await runSwap(this.#context, steps, aim);
    const endedAt = clockOf(this.#context).now();
    const isOpen = end === "given-up" || (end === "done" && aim === "swap");
    const { notes = [], faults = [], workers } = isOpen ? await steps.lookAround() : {};
    if (end !== "done")
      throw end === "given-up" ? await this.#givenUp(notesWithFaults({ notes, faults })) : this.#stopped();
    const { facts, info } = steps;
    const deleted = new Map(allOf(facts, "deleting").map(({ taken, consumers }) => [taken, consumers]));
    const overtaken = allOf(facts, "setback").flatMap(({ error }) => asRelightError(error).context.overtaken ?? []);
    return {
      info,
      endedAt,
      notes,
      faults,
      workers,
      sent: allOf(since(facts, "planned"), "restored").at(-1)?.done,
      deleted: takenStreams(facts).map((taken) => ({ taken, consumers: deleted.get(taken) ?? [] })),
      blockedAt: allOf(facts, "blocked").find(({ isTight, stream }) => isTight || stream.isMirror)?.at,
      overtaken: [...new Set(overtaken as string[])],
    };
  }

  async #givenUp(notes: readonly string[]): Promise<RelightError> {
    const { facts, order } = this.#steps;
    const error = allOf(facts, "gave-up")[0]?.error;
    const context = this.#places;
    if (order.isContinued)
      return withOutcome(error, "the previous restore is still unfinished", {
        context,
        hint: this.#journal.wayBack(order.entry.config.name),
      });
    await this.#journal.withdraw(order.entry.config.name);
    const outcome = this.putBack ? "the stream was rolled back to its original state" : "nothing was changed";
    return withOutcome(error, [outcome, ...notes].join("; "), { context });
  }

  #stopped(): unknown {
    const { facts, order } = this.#steps;
    const { name } = order.entry.config;
    const gaveUp = allOf(facts, "gave-up")[0];
    const last = facts.at(-1);
    const options = { context: this.#places, hint: this.#journal.wayBack(name) ?? againHint };
    const isCreation = order.work === "create";
    const error = last?.kind === "setback" ? last.error : isCreation ? nameTaken(name) : outdatedSwapError(name);
    // A creation has changed nothing that its restore has not cleared away or told.
    if (isCreation && !facts.some(({ kind }) => kind === "restored")) return error;
    if (isRelightError(error) && error.context.isCollision) return error;
    if (!gaveUp) return withOutcome(error, `"${name}" was restored but still rejects publishes`, options);
    const why = asRelightError(error).message;
    const cause = why === asRelightError(gaveUp.error).message ? "" : `. Rollback error: ${why}`;
    const outcome = hasDeleted(facts)
      ? `rollback FAILED, but the original messages are in the safety backup${cause}`
      : `no messages were lost, but "${name}" may still reject publishes${cause}`;
    const firstStep = isRelightError(error, "STREAM_EXISTS")
      ? "Pause the client that keeps recreating the stream. "
      : "";
    return withOutcome(gaveUp.error, outcome, { ...options, hint: firstStep + options.hint });
  }

  get #places(): Readonly<Record<string, unknown>> {
    const [first] = takenStreams(this.#steps.facts);
    return first ? placeFields(first.saved.place) : {};
  }
}
