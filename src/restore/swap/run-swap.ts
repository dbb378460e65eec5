import { type Context, clockOf } from "../../system/context.ts";
import { afterSetback, type LiveStream, nextSwapStep, type SwapAim, type SwapStep } from "./next-step.ts";
import { hasGivenUp, type SwapFact } from "./swap-facts.ts";

/** The side effects of a swap. Each step appends its outcome to `facts`. */
export interface SwapSteps extends Record<Exclude<SwapStep, "end" | "give-up" | "stop">, () => Promise<void>> {
  readonly facts: readonly SwapFact[];
  /** Reads the journal and the server. */
  look(): Promise<LiveStream | undefined>;
  /** Records a failed step or observation. Never throws. */
  setback(error: unknown): Promise<void>;
  /** Starts the rollback. */
  giveUp(): void;
}

/** `given-up`: the swap was rolled back. `stopped`: it is unfinished, and the next run must resume from the journal. */
export type SwapEnd = "done" | "given-up" | "stopped";

/** "delete" is a separate step only if deleting is the whole aim. Otherwise it is part of "restore". */
const finalSteps: readonly SwapStep[] = ["delete", "open", "leave", "end"];

/**
 * The reconciliation loop of a swap: observe the stream, let {@link nextSwapStep} decide, and run that step. Retries,
 * rollbacks and resumed runs all use this loop.
 */
export async function runSwap(context: Context, steps: SwapSteps, aim: SwapAim): Promise<SwapEnd> {
  for (;;) {
    try {
      const live = await steps.look();
      const step = nextSwapStep(steps.facts, live, aim);
      if (step === "stop") return "stopped";
      if (step === "give-up") steps.giveUp();
      else if (step !== "end") await steps[step]();
      if (finalSteps.includes(step)) return hasGivenUp(steps.facts) ? "given-up" : "done";
    } catch (error) {
      await steps.setback(error);
      const next = afterSetback(steps.facts);
      if (next === "stop") return "stopped";
      if (next === "give-up") steps.giveUp();
      else await clockOf(context).sleep(next.pauseMs);
    }
  }
}
