import { countText, shortNameList } from "../../../text/text.ts";
import { spanText } from "../../../time/duration.ts";
import { codedRemarks } from "../../plan/remarks.ts";
import type { MergePlan, RestorePlan } from "../../plan/restore-plan.ts";
import { manyConsumersLines, runningWorkersLines } from "./consumer-lines.ts";
import { keptValueWarnings } from "./keys-report.ts";
import { mergeDoubts } from "./merge-report.ts";
import { caution, details, type PlanLine, warning } from "./plan-lines.ts";

/** The plans of more streams than this are summed up. */
export const fewMerges = 10;

const namesOf = (some: readonly { readonly stream: string }[]): string =>
  shortNameList(
    some.map(({ stream }) => stream),
    3,
  );

/** What the merges of many streams do, in a few lines. Pure. */
export function manyMergesLines(plans: readonly RestorePlan[]): readonly PlanLine[] {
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
      ` Each stream will be unavailable for about ${spanText(longestMs)} or less.`,
    ).map((text) => caution(text)),
    ...line(
      "will have newer messages renumbered",
      swap.filter(({ renumbered }) => renumbered),
    ).map((text) => caution(text)),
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

/** What the plans warn of or leave out, beginning with the keys that need a decision. Pure. */
export function manyMergesWarnings(plans: readonly RestorePlan[]): readonly PlanLine[] {
  const kept = plans.map((plan): StreamRemarks => [plan.stream, plan.keys ? keptValueWarnings(plan.keys) : [], plan]);
  const doubts = plans.map(
    (plan): StreamRemarks => [plan.stream, plan.merge ? mergeDoubts(plan, plan.merge) : plan.warnings, plan],
  );
  return groupByCode([...kept, ...doubts]).flatMap((group) => {
    const lines = [warning(foldedText(group))];
    return areDetails(group) ? details(lines) : lines;
  });
}

/** Details of many streams add up, as their needs for disk space do. Pure. */
export const areDetails = (group: readonly Pick<Coded, "isDetail">[]): boolean =>
  group.length <= fewMerges && group.every(({ isDetail }) => isDetail);

/** `holder` is the plan or the outcome that has the codes of those remarks that are only text. */
type StreamRemarks = readonly [stream: string, remarks: readonly (string | Coded)[], holder: object];
type Coded = { readonly text: string; readonly code: string; readonly isDetail?: boolean | undefined };
type RemarkGroup = readonly (Coded & { readonly stream: string })[];

/** Remarks with the same code, or else with the same text, are printed once. Pure. */
export const foldedRemarks = (streams: readonly StreamRemarks[]): readonly string[] =>
  groupByCode(streams).map(foldedText);

function groupByCode(streams: readonly StreamRemarks[]): RemarkGroup[] {
  const all = streams.flatMap(([stream, remarks, holder]) =>
    remarks.map((remark) => {
      if (typeof remark !== "string") return { ...remark, stream };
      return { code: remark, text: remark, ...codedRemarks(holder).find(({ text }) => text === remark), stream };
    }),
  );
  return [...Map.groupBy(all, ({ code }) => code).values()];
}

function foldedText(group: RemarkGroup): string {
  const [first, ...similar] = group;
  if (similar.every(({ text }) => text === first?.text)) return `${namesOf(group)}: ${first?.text}`;
  return `${first?.stream}: ${first?.text} (similar for ${namesOf(similar)})`;
}
