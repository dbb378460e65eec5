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
  readonly onLack: (text: string) => void;
}

/**
 * How long to wait without progress if the cluster lost something during the step, in ms. The effect may never come
 * then.
 */
const struckMs = 20_000;
/** The same if the server that is being removed is back as a member. Older versions admit it again at once. */
const backMs = 5_000;
/** The most missing effects that are listed. */
const shown = 3;

/**
 * Observes the cluster until a step has had its effect in enough probes in a row. Gives up if there is no progress for
 * the time that the step allows, or for a shorter time if the cluster lost something. Returns what was seen. Throws
 * STEP_UNVERIFIED.
 */
export async function awaitEffect(
  context: Context,
  { step, before, request, observer, onLack }: AwaitedEffect,
): Promise<readonly string[]> {
  const { pollMs, giveUpMs, text } = step.verify;
  const clock = clockOf(context);
  const began = clock.monotonic();
  let earlier = observer.last ?? (await observer.probe());
  let lackedAt = began;
  let lacked = "";
  for (let row = 0; ; ) {
    await pause(context, Math.min(pollMs, 500));
    const later = await observer.probe();
    const clusterState = { ...request.clusterState, earlier, later };
    const view = viewOf({ ...request, clusterState, now: later.takenAt });
    const { lacks, probes: needed, copying } = evaluateStep(step, before, view);
    earlier = later;
    row = lacks.length === 0 ? row + 1 : 0;
    if (row >= needed) return [`verified after ${((clock.monotonic() - began) / 1000).toFixed(1)} s: ${text}`];
    const now = lacks.length === 0 ? "" : shortTextList(lacks, shown);
    if (now !== lacked) {
      lacked = now;
      lackedAt = clock.monotonic();
      if (now !== "") onLack(now);
    }
    const stuckMs = clock.monotonic() - lackedAt;
    const struck = whatChanged(before.request.clusterState.later, later).length > 0;
    const isMemberAgain = isBack(step, later) && view.servers.get(step.target.server ?? "")?.member;
    const timeoutMs = Math.min(giveUpMs, isMemberAgain ? backMs : struck ? struckMs : giveUpMs);
    // Effects that come and go for this long are not progress. Copying a large stream may take hours, though.
    const tooLong = !copying && clock.monotonic() - began > 10 * giveUpMs;
    if (lacks.length > 0 && (stuckMs > timeoutMs || tooLong)) {
      throw new RelightError(
        "STEP_UNVERIFIED",
        `failed to verify step "${stepLabel(step.id)}": no progress for ${Math.round(stuckMs / 1000)} s ` +
          `(${shortTextList(lacks, shown)})`,
        {
          context: { step: step.id, lacks },
        },
      );
    }
  }
}
