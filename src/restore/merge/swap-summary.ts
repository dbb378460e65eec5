import { countText } from "../../text/text.ts";
import type { MergePlan } from "../plan/restore-plan.ts";
import { overtakenNotes } from "../send/publish/recreate-consumers.ts";
import type { Swapped } from "../swap/swap.ts";
import { goneOnNotes } from "./consumers/reset-consumer.ts";
import { summaryOf, withLateRepeats } from "./merge-summary.ts";
import type { MergedContent } from "./merged-content.ts";
import type { PlannedMerge } from "./planned-merge.ts";

/** What the swap of a merge has done. Pure. */
export function swapSummary(
  planned: PlannedMerge,
  content: Pick<MergedContent, "stepOf">,
  swapped: Pick<Swapped, "deleted" | "overtaken" | "notes">,
): { readonly merge: MergePlan; readonly notes: string[] } {
  const { prepared, merge, live } = planned;
  const deleted = swapped.deleted.flatMap(({ taken, consumers }) => {
    const step = content.stepOf(taken);
    return step ? [{ ...step, consumers }] : [];
  });
  const first = live && deleted[0];
  const others = deleted.filter((one) => one !== first);
  const kept = live && first && { ...live, ...first.history, reported: [] };
  const {
    fromCopies = [],
    mayAppend = false,
    waiting = [],
    roomBytes = 0,
    inNoBackup = null,
    moved,
  } = prepared.plan.merge ?? {};
  const merged = first?.merged ?? planned.merged;
  const summary = summaryOf({ merge, merged, live: kept, consumed: 0, fromCopies, inNoBackup }, prepared.target);
  const repeats = deleted.map((one) => ({
    saved: one.history,
    last: one.consumers,
    outcomes: one === first ? [] : one.merged.outcomes,
  }));
  const late = others.reduce((sum, one) => sum + one.history.sequences.count, 0);
  const notes = [
    ...(others.length > 0 ? [latecomerNote(late)] : []),
    ...(moved?.moves ?? []).flatMap((move) =>
      goneOnNotes(
        move,
        first?.consumers.find(({ name }) => name === move.name),
      ),
    ),
    ...overtakenNotes(swapped.overtaken),
    ...swapped.notes,
  ];
  return {
    merge: withLateRepeats({ ...summary, mayAppend, waiting, roomBytes, ...(moved && { moved }) }, merge, repeats),
    notes,
  };
}

const latecomerNote = (messages: number): string =>
  `another client recreated the stream during the restore${messages > 0 ? `; appended ${countText(messages, "message")} from the recreated stream` : ""}`;
