import { Flag } from "../../../hints/flag.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import { spanText } from "../../../time/duration.ts";
import type { MergePlan, RestorePlan } from "../../plan/restore-plan.ts";
import { manyConsumersLines, runningWorkersLines } from "./consumer-lines.ts";
import { mergeDoubts } from "./merge-report.ts";

/** The plans of more streams than this are summed up. */
export const fewMerges = 10;
const maxWarnings = 8;

const namesOf = (some: readonly { readonly stream: string }[]): string =>
  shortNameList(
    some.map(({ stream }) => stream),
    3,
  );

/** What the merges of many streams do, in a few lines. Pure. */
export function manyMergesLines(plans: readonly RestorePlan[]): readonly string[] {
  const working = plans.filter(({ action }) => action !== "skip");
  const merges = working.flatMap(({ stream, merge, keys }) => (merge && !keys ? { ...merge, stream } : []));
  const {
    missing = [],
    swap = [],
    append = [],
  } = Object.groupBy(merges, ({ found, way }) => (found === "missing" ? found : way));
  const sum = (count: (merge: MergePlan) => number): number => merges.reduce((all, one) => all + count(one), 0);
  const longestMs = 1_000 * swap.reduce((most, { refusedSeconds }) => Math.max(most, refusedSeconds), 0);
  const line = (outcome: string, some: readonly { readonly stream: string }[], more = ""): readonly string[] =>
    some.length === 0 ? [] : [`${countText(some.length, "stream")} (${namesOf(some)}) ${outcome}.${more}`];
  return [
    `${countText(
      sum(({ returning }) => returning.messages),
      "message",
    )} will be restored. Newer messages will be kept.`,
    ...line("will be recreated", missing),
    ...line(
      "will be deleted and rebuilt",
      swap,
      ` Each stream will be unavailable for about ${spanText(longestMs)} or less. Messages published without waiting for an acknowledgement will be lost during that time.`,
    ),
    ...line(
      "will have newer messages renumbered",
      swap.filter(({ renumbered }) => renumbered),
    ),
    ...line("will have the lost messages appended", append, " Every consumer will receive the restored messages."),
    ...line(
      "will have keys or objects restored",
      working.filter(({ keys }) => keys),
    ),
    ...line(
      "will not be changed",
      plans.filter(({ action }) => action === "skip"),
    ),
    ...manyConsumersLines(merges.flatMap(({ consumers }) => consumers)),
    ...runningWorkersLines(swap.flatMap(({ consumers }) => consumers)),
  ];
}

/** What the plans warn of or leave out. Pure. */
export const manyMergesWarnings = (plans: readonly RestorePlan[]): readonly string[] =>
  foldedRemarks(
    plans.flatMap((plan) =>
      (plan.merge ? mergeDoubts(plan, plan.merge) : plan.warnings).map((text) => ({ stream: plan.stream, text })),
    ),
  );

/** Remarks that differ only in their numbers and names are told once, so that a rare one is not cut off. Pure. */
export function foldedRemarks(
  remarks: readonly { readonly stream: string; readonly text: string }[],
): readonly string[] {
  const groups = [...Map.groupBy(remarks, ({ text }) => text.replace(/"[^"]*"|\d[\d,.]*/g, "")).values()];
  const lines = groups.slice(0, maxWarnings).map((group) => {
    const [first, ...similar] = group;
    if (similar.every(({ text }) => text === first?.text)) return `${namesOf(group)}: ${first?.text}`;
    return `${first?.stream}: ${first?.text} (similar for ${namesOf(similar)})`;
  });
  const more = groups.length - lines.length;
  return more > 0
    ? [...lines, `${countText(more, "more warning")} not shown (use ${Flag.json} for the full list)`]
    : lines;
}
