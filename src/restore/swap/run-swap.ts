import { type Context, clockOf } from "../../system/context.ts";
import { afterSetback, type LiveStream, nextSwapStep, type SwapAim, type SwapStep } from "./next-step.ts";
import { hasGivenUp, type SwapFact } from "./swap-facts.ts";

/** What a swap does to the server and the journal. Each step adds what it has done to the facts. */
export interface SwapSteps extends Record<Exclude<SwapStep, "end" | "give-up" | "stop">, () => Promise<void>> {
  readonly facts: readonly SwapFact[];
  /** Reads the journal and the server. */
  look(): Promise<LiveStream | undefined>;
  /** Notes why a step or a look has failed. Never throws. */
  setback(error: unknown): Promise<void>;
  giveUp(): void;
}

/** `given-up`: the stream is as the swap has found it. `stopped`: the next run has to go on from the journal. */
export type SwapEnd = "done" | "given-up" | "stopped";

const lastSteps: readonly SwapStep[] = ["delete", "open", "leave", "end"];

/** The loop of every swap: look, ask {@link nextSwapStep}, do it. A run that goes on after a kill is no different. */
export async function runSwap(context: Context, steps: SwapSteps, aim: SwapAim): Promise<SwapEnd> {
  for (;;) {
    try {
      const live = await steps.look();
      const step = nextSwapStep(steps.facts, live, aim);
      if (step === "stop") return "stopped";
      if (step === "give-up") steps.giveUp();
      else if (step !== "end") await steps[step]();
      if (lastSteps.includes(step)) return hasGivenUp(steps.facts) ? "given-up" : "done";
    } catch (error) {
      await steps.setback(error);
      const next = afterSetback(steps.facts);
      if (next === "stop") return "stopped";
      if (next === "give-up") steps.giveUp();
      else await clockOf(context).sleep(next.pauseMs);
    }
  }
}
