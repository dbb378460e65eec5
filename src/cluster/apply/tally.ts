import type { ErrorCode, RelightError } from "../../errors.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { streamKey } from "../state/ledger.ts";

/** A failed step of one stream. It does not stop the steps of other streams. */
export interface Failure {
  readonly step: string;
  readonly error: Pick<RelightError, "code" | "message" | "hint">;
}

/** Steps that change only their own stream. If one fails, the others are as safe as before. */
const singleStreamKinds: ReadonlySet<PlanStep["kind"]> = new Set([
  "restore",
  "restore-consumers",
  "delete-stub",
  "scale-up",
  "back-up-first",
  "salvage",
]);
/**
 * Errors that may not occur on a second attempt, which has a new plan: a server died during the step, did not answer in
 * time, or answered for an old copy.
 */
const transientCodes: ReadonlySet<ErrorCode> = new Set([
  "PLAN_OUTDATED",
  "TIMEOUT",
  "CONNECTION_LOST",
  "JETSTREAM_UNAVAILABLE",
  "STREAM_OFFLINE",
  "SNAPSHOT_STALLED",
  "RESTORE_FAILED",
  "STEP_UNVERIFIED",
]);

/** True for errors that prove that nothing in the cluster was changed. */
export const leftClusterUnchanged = ({ code }: Pick<RelightError, "code">): boolean =>
  ["RESTORE_REFUSED", "PLAN_OUTDATED", "ARCHIVE_DAMAGED", "ARCHIVE_UNSUPPORTED", "FILE_SYSTEM"].includes(code);

/** The key of the step's stream. Null if the step is not about a stream. */
export const streamOfStep = ({ account, stream }: PlanStep["target"]): string | null =>
  account === null || stream === null ? null : streamKey(account, stream);

/** Records which steps of a run were carried out, which failed, and which of those may be retried. */
export class Tally {
  /** The kinds of the steps that were carried out, by id. None is repeated, except those of a stream that is retried. */
  readonly done = new Map<string, PlanStep["kind"]>();
  /** By stream key. */
  readonly failed = new Map<string, Failure>();
  /** The stream keys and step ids that have used their one retry. */
  readonly #retried = new Set<string>();

  /**
   * Records a failure and returns what follows. `continue`: only this stream is affected, so other steps continue.
   * `replan`: the cluster changed during the step, so the failure may mean nothing. Returned once for each step.
   * `stop`: any other failure.
   */
  fail(step: PlanStep, error: Failure["error"], hasClusterChanged: boolean): "continue" | "replan" | "stop" {
    const key = streamOfStep(step.target);
    if (key !== null && singleStreamKinds.has(step.kind)) {
      this.failed.set(key, { step: step.id, error });
      return "continue";
    }
    if (!hasClusterChanged || this.#retried.has(step.id)) return "stop";
    this.#retried.add(step.id);
    return "replan";
  }

  /** Allows one retry for streams whose failure may have been temporary. Returns false if there are none. */
  scheduleRetries(): boolean {
    const retryable = [...this.failed].filter(
      ([key, { error }]) => transientCodes.has(error.code) && !this.#retried.has(key),
    );
    for (const [key] of retryable) {
      this.#retried.add(key);
      this.failed.delete(key);
      for (const kind of new Set(this.done.values())) this.done.delete(`${kind}:${key}`);
    }
    return retryable.length > 0;
  }

  /**
   * Streams whose step was not carried out, because something differed from the plan. This is for the operator to check,
   * and is not a failure.
   */
  get deviations(): readonly Failure[] {
    return [...this.failed.values()].filter(({ error }) => error.code === "PLAN_OUTDATED");
  }

  get failures(): readonly Failure[] {
    return [...this.failed.values()].filter(({ error }) => error.code !== "PLAN_OUTDATED");
  }
}
