// Turns the results of a dry run into what the page shows.

import { RelightError } from "../../../errors.ts";
import { consumerAccidentText } from "../../../repository/losses/consumer-accident.ts";
import { accidentText, isLaterLimit } from "../../../restore/choose/accident.ts";
import { type ChosenBackups, limitsWithoutRoom } from "../../../restore/choose/choose-backups.ts";
import type { RestorePlan } from "../../../restore/plan/restore-plan.ts";
import type { StreamRestoreResult } from "../../../restore/restore-streams.ts";
import { nameList } from "../../../text/text.ts";
import type { RestorePlanDocument } from "../api.ts";
import { type PlanRequest, requestedNames } from "./restore-request.ts";
import { describePlan, jobSteps, keptKeys } from "./restore-steps.ts";
import { severalPlan } from "./several-streams.ts";

export const foundTexts = ({ accidents, consumerAccident }: ChosenBackups): readonly string[] =>
  consumerAccident
    ? [`${consumerAccidentText(consumerAccident)}.`]
    : accidents.map((one, at) =>
        at === 0
          ? `${accidentText(one)}.`
          : `${isLaterLimit(one, accidents) ? "Later" : "Earlier"}, ${accidentText(one)}. That loss requires a separate undo.`,
      );

/** What a dry run has found. Throws its error if the only stream has no plan. */
export function plannedOf(
  results: readonly StreamRestoreResult[],
  request: PlanRequest,
  chosen: ChosenBackups,
): Pick<RestorePlanDocument, "steps" | "warnings" | "refusals" | "appends"> & { readonly jobSteps: readonly string[] } {
  const { account, stream } = request;
  const names = requestedNames(request);
  if (names.length > 1) return { ...severalPlan(results, account), jobSteps: names };
  const [result] = results;
  const plan = result?.plan;
  if (!plan)
    throw result && "error" in result
      ? result.error
      : new RelightError("INTERNAL", `no plan was created for ${stream}`);
  return {
    appends: plan.merge?.mayAppend || request.append ? (request.append ?? plan.merge?.way === "append") : undefined,
    refusals: refusalsOf(plan, chosen),
    ...describePlan(plan, account, stream),
    jobSteps: jobSteps(plan, account),
  };
}

function refusalsOf(plan: RestorePlan, chosen: ChosenBackups): RestorePlanDocument["refusals"] {
  const limits = limitsWithoutRoom(chosen, plan);
  if (plan.action !== "skip") return plan.refusals;
  if (chosen.choices.consumer) {
    return [
      {
        text: "The consumer has not skipped or repeated any messages",
        hint: "To redeliver messages, select an earlier point in time.",
      },
    ];
  }
  if (limits.length > 0) {
    const hint = `Raise ${nameList(limits)}, or restore the backup under another name.`;
    return [{ text: `Restoring the lost messages would exceed the limits of ${plan.stream}`, hint }];
  }
  const differing = plan.keys && !chosen.choices.endsLoss && keptKeys(plan.keys);
  if (differing) return [differing];
  if (plan.keys?.revision)
    return [{ text: `"${plan.keys.revision.key}" already has this value`, hint: "Select another revision." }];
  if (plan.keys && chosen.request.at) {
    return [
      {
        text: "Nothing has changed since the selected point in time",
        hint: "Select an earlier point in time or value.",
      },
    ];
  }
  const hint = "Select an earlier point in time or backup, and merge it into the stream.";
  if (!chosen.choices.endsLoss && (chosen.unproven || plan.merge?.consumed))
    return [
      { text: `Cannot determine whether the messages missing from ${plan.stream} were acknowledged or purged`, hint },
    ];
  const kept = plan.merge?.removedAgain.length ? " that its limits allow" : "";
  return chosen.choices.endsLoss
    ? []
    : [{ text: `${plan.stream} already contains every message in this backup${kept}`, hint }];
}
