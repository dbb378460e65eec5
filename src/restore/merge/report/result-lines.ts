import { faultLines } from "../../plan/fault.ts";
import { codedRemarks, remarkText, resolveRemarks } from "../../plan/remarks.ts";
import type { RestorePlan } from "../../plan/restore-plan.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { isRoutineNote } from "../../swap/classify-workers.ts";
import { detailsUnless, inSection, type Line } from "./plan-lines.ts";

interface Aftermath {
  /** The plan that the operator has seen. */
  readonly shownPlan?: RestorePlan | undefined;
  /** The safety snapshot has something that the stream now lacks. */
  readonly hasRemovedData?: boolean;
}

/** What the result of every merge says of its surroundings and its safety backup. Pure. */
export function aftermathLines(
  { outcome, safety, safetySnapshot }: ExecutedRestore,
  { shownPlan, hasRemovedData = false }: Aftermath,
): Line[] {
  const notes = resolveRemarks(outcome.notes, codedRemarks(outcome)).flatMap((note) =>
    detailsUnless(!isRoutineNote(note, codedRemarks(shownPlan)), [`note: ${remarkText(note)}`]),
  );
  return [
    ...inSection("action", [...faultLines(outcome), ...notes]),
    ...inSection("aftermath", [
      // Unlike a snapshot, a directory never expires, so the operator has to delete it.
      ...(safety ? [`Saved the previous state in ${safety}`] : []),
      ...detailsUnless(
        hasRemovedData,
        safetySnapshot ? [`Saved the previous state as snapshot ${safetySnapshot}.`] : [],
      ),
    ]),
  ];
}
