import { Flag } from "../../../hints/flag.ts";
import { countText, shortNameList } from "../../../text/text.ts";
import { spanText } from "../../../time/duration.ts";
import type { MergePlan, RestorePlan } from "../../plan/restore-plan.ts";
import { manyConsumersLines, runningWorkersLines } from "./consumer-lines.ts";
import { mergeDoubts } from "./merge-report.ts";

/** The plans of more streams than this are summed up. */
export const fewMerges = 10;
const mostWarnings = 8;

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
  const line = (what: string, some: readonly { readonly stream: string }[], more = ""): readonly string[] =>
    some.length === 0 ? [] : [`${what}: ${countText(some.length, "stream")} (${namesOf(some)}).${more}`];
  return [
    `Coming back: ${countText(
      sum(({ returning }) => returning.messages),
      "message",
    )}. Newer ones stay.`,
    ...line("Created again", missing),
    ...line(
      "Deleted and built again",
      swap,
      ` Each refuses its publishers for up to about ${spanText(longestMs)}, and its readers wait. A publisher that does not wait for acknowledgements loses what it sends then.`,
    ),
    ...line(
      "New sequences for the newer messages",
      swap.filter(({ renumbered }) => renumbered),
    ),
    ...line("Lost messages are published at the end, for every consumer", append),
    ...line(
      "Lost keys or objects are written again",
      working.filter(({ keys }) => keys),
    ),
    ...line(
      "Left as they are",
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
  const lines = groups.slice(0, mostWarnings).map(([first, ...alike]) => {
    const others = alike.length > 0 ? ` (likewise ${namesOf(alike)})` : "";
    return `${first?.stream}: ${first?.text}${others}`;
  });
  const more = groups.length - lines.length;
  return more > 0 ? [...lines, `${countText(more, "further kind")} of remark, which ${Flag.json} lists`] : lines;
}
