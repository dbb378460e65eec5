import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import type { Merged } from "../../source/merge/merge-histories.ts";
import { countText } from "../../text/text.ts";
import type { MergePlan } from "../plan/restore-plan.ts";
import { overtakenNotes } from "../publish/recreate-consumers.ts";
import type { SavedStream } from "./merge-safety.ts";
import { summaryOf, withLateRepeats } from "./merge-summary.ts";
import type { PlannedMerge } from "./plan-merge.ts";

/** A stream that is blocked and saved, and what the merged stream is with it. */
export interface Taken {
  readonly info: StreamInfo;
  readonly saved: SavedStream;
  readonly merged: Merged;
}

export interface Deleted extends Taken {
  /** As they were just before the deletion. */
  readonly consumers: readonly ConsumerInfo[];
}

/** What a swap has done. `merged`: the stream with the planned live one. `deleted`: in their order. Pure. */
export function swapSummary(
  { prepared, merge, live }: PlannedMerge,
  merged: Merged,
  deleted: readonly Deleted[],
  overtaken: readonly string[],
): { readonly merge: MergePlan; readonly notes: string[] } {
  const [first, ...others] = live ? deleted : [undefined, ...deleted];
  const kept = live && first && { ...live, ...first.saved.history, reported: [] };
  const { fromCopies = [] } = prepared.plan.merge ?? {};
  const summary = summaryOf({ merge, merged, live: kept, consumed: 0, fromCopies }, prepared.target);
  const repeats = deleted.map((one) => ({
    saved: one.saved.history.consumers,
    last: one.consumers,
    outcomes: one === first ? [] : one.merged.outcomes,
  }));
  const late = others.reduce((sum, one) => sum + (one?.saved.history.sequences.count ?? 0), 0);
  const notes = others.length > 0 ? [latecomerNote(late)] : [];
  notes.push(...overtakenNotes(overtaken));
  return { merge: withLateRepeats(summary, repeats), notes };
}

const latecomerNote = (messages: number): string =>
  `somebody created the stream again during the merge${messages > 0 ? `; the ${countText(messages, "message")} that it got follow the others` : ""}`;
