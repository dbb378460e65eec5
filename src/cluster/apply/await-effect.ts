import { RelightError } from "../../errors.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { shortTextList } from "../../text/text.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import type { PlanRequest } from "../plan/plan-request.ts";
import { stepLabel } from "../plan/step-label.ts";
import { type View, viewOf } from "../plan/view.ts";
import type { ClusterObserver } from "./cluster-observer.ts";
import { evaluateStep } from "./evaluate-step.ts";
import { isBack, whatChanged } from "./probe-changes.ts";

export interface AwaitedEffect {
  readonly step: PlanStep;
  /** The view that the step was planned from. */
  readonly before: View;
  readonly request: PlanRequest;
  readonly observer: ClusterObserver;
  /** Called when the missing effects change. */
  readonly onProgress: (text: string) => void;
}

/** The stall timeout if another failure hit the cluster during the step. The effect may never come then. */
const afterNewFailureMs = 20_000;
/** The stall timeout if the removed server is a member again. Older versions readmit it immediately. */
const afterRejoinMs = 5_000;
const maxListedProblems = 3;

/**
 * Probes the cluster until enough consecutive probes show the step's effect, and returns a line for the log. Any change
 * in what is still missing counts as progress. Throws STEP_UNVERIFIED if progress stalls.
 */
export async function awaitEffect(
  context: Context,
  { step, before, request, observer, onProgress }: AwaitedEffect,
): Promise<readonly string[]> {
  const { pollMs, giveUpMs, text } = step.verify;
  const clock = clockOf(context);
  const startedAt = clock.monotonic();
  let earlier = observer.last ?? (await observer.probe());
  let lastProgressAt = startedAt;
  let lastStatus = "";
  let cleanProbes = 0;
  for (;;) {
    await pause(context, Math.min(pollMs, 500));
    const later = await observer.probe();
    const clusterState = { ...request.clusterState, earlier, later };
    const view = viewOf({ ...request, clusterState, now: later.takenAt });
    earlier = later;

    const { lacks, probes: requiredProbes, copying } = evaluateStep(step, before, view);
    const isClean = lacks.length === 0;
    const elapsedMs = clock.monotonic() - startedAt;
    cleanProbes = isClean ? cleanProbes + 1 : 0;
    if (cleanProbes >= requiredProbes) return [`verified after ${(elapsedMs / 1000).toFixed(1)} s: ${text}`];

    const status = isClean ? "" : shortTextList(lacks, maxListedProblems);
    if (status !== lastStatus) {
      lastStatus = status;
      lastProgressAt = clock.monotonic();
      if (status !== "") onProgress(status);
    }
    if (isClean) continue;

    const stalledMs = clock.monotonic() - lastProgressAt;
    // A flapping status looks like progress, so there is an overall limit too. Copying a stream may take hours, though.
    const isFlapping = !copying && elapsedMs > 10 * giveUpMs;
    if (stalledMs > stallTimeoutMs(step, before, view) || isFlapping) {
      throw new RelightError(
        "STEP_UNVERIFIED",
        `failed to verify step "${stepLabel(step.id)}": no progress for ${Math.round(stalledMs / 1000)} s (${status})`,
        { context: { step: step.id, lacks } },
      );
    }
  }
}

function stallTimeoutMs(step: PlanStep, before: View, now: View): number {
  const { giveUpMs } = step.verify;
  const probe = now.request.clusterState.later;
  const hasRejoined = isBack(step, probe) && now.servers.get(step.target.server ?? "")?.member;
  if (hasRejoined) return Math.min(giveUpMs, afterRejoinMs);
  const hasNewFailure = whatChanged(before.request.clusterState.later, probe).length > 0;
  return hasNewFailure ? Math.min(giveUpMs, afterNewFailureMs) : giveUpMs;
}
