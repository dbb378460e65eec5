import { shortNameList } from "../../text.ts";
import type { RecoveryOutcome, StepRecord } from "./recovery-request.ts";

export type Ending = Pick<RecoveryOutcome, "status" | "steps" | "failed" | "left" | "seconds" | "plan">;

/** Deviations that the operator accepted. */
export interface Exceptions {
  /** The streams with fewer replicas in the last probe, in words. Null: none. */
  readonly fewer: string | null;
  /** Streams that were given up without a backup. */
  readonly released: readonly string[];
}

/** Says in one sentence how a recovery ended. Pure. */
export function outcomeSummary(
  { status, steps, failed, left, seconds, plan }: Ending,
  { fewer, released }: Exceptions,
): string {
  const done = steps.filter(({ state }) => state === "done").length;
  const many = `${done} ${done === 1 ? "step" : "steps"} done and verified`;
  switch (status) {
    case "whole":
      return plan?.summary ?? "Nothing to do.";
    case "recovered":
      return `${many} in ${seconds.toFixed(1)} s; ${wholeExcept(fewer, released)}.`;
    case "left":
      if (plan?.outlook === "hold") return `${many}. ${plan.summary}`;
      return `${done === 0 ? "Nothing was done" : many}; ${left.length} ${left.length === 1 ? "thing is" : "things are"} left.`;
    case "failed":
      return `${many}; ${whatFailed(steps, failed)}`;
    case "cancelled":
      if (steps.at(-1)?.state !== "unknown") return `${done === 0 ? "Nothing was done" : many}.`;
      return `${done === 0 ? "" : `${many}; `}${steps.at(-1)?.id} was begun, but its result was not awaited.`;
  }
}

function wholeExcept(fewer: string | null, released: readonly string[]): string {
  if (released.length === 0) return fewer ?? "everything is whole";
  const lost = `${shortNameList(released)} ${released.length === 1 ? "was" : "were"} released and ${released.length === 1 ? "is" : "are"} lost`;
  return `${fewer ?? "everything else is whole"}; ${lost}`;
}

function whatFailed(steps: readonly StepRecord[], failed: readonly string[]): string {
  if (failed.length > 1) return `${failed.length} steps failed: ${failed.join(", ")}`;
  return `${failed[0]} failed: ${steps.findLast(({ id }) => id === failed[0])?.error?.message}`;
}
