import type { Advice } from "../../cluster/advice/advice.ts";
import { removalWarning } from "../../cluster/advice/removal-warning.ts";
import type { ClusterPlan, Outlook, PlanStep, StepState } from "../../cluster/plan/cluster-plan.ts";
import type { PlanRequest } from "../../cluster/plan/plan-request.ts";
import type { BlindSpot } from "../../cluster/state/blind-spots.ts";
import { Flag } from "../../hints/flag.ts";
import { countText, readableTimes, shortNameList } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { adviceLines } from "./cluster-advice.ts";
import { notSeenLines } from "./cluster-findings.ts";
import { paint } from "./print-text.ts";
import { decisionLines, stepName, targetOf, verbOf } from "./step-names.ts";

/** A step shows this many blockers and lines of evidence; --json has all. */
const shownLines = 6;

const outlooks: Readonly<Record<Outlook, { readonly mark: string; readonly color: Color }>> = {
  whole: { mark: "ok", color: "green" },
  act: { mark: "READY", color: "yellow" },
  wait: { mark: "WAITING", color: "yellow" },
  hold: { mark: "HOLD", color: "red" },
  blocked: { mark: "BLOCKED", color: "red" },
};
const stateColors: Readonly<Record<StepState, Color>> = {
  ready: "green",
  later: "gray",
  waiting: "yellow",
  blocked: "red",
};
type Color = "green" | "yellow" | "red" | "gray";

export interface RenderPlanOptions {
  readonly notSeen: readonly BlindSpot[];
  /** The ledger's file; null when there is none. */
  readonly ledger: string | null;
  readonly color: boolean;
  /** The first line, from `situationLine`. */
  readonly situation?: string | null;
  readonly advice?: Advice | null;
  /** Whether the plan is about to be carried out. */
  readonly applied?: boolean;
  /** How many probes at the cluster the plan is made from. Default: two. */
  readonly probes?: 1 | 2;
}

/** A plan as text: the steps in order, then what is left for a person to do. */
export function renderClusterPlan(
  plan: ClusterPlan,
  { situation, notSeen, ledger, color, advice, applied, probes = 2 }: RenderPlanOptions,
): string {
  const { mark, color: markColor } = outlooks[plan.outlook];
  const lines = [...(situation ? [situation] : []), `${paint(markColor, mark, color)}  ${readableTimes(plan.summary)}`];
  const groups = new StepGroups(plan.steps);
  for (const [index, step] of plan.steps.entries()) {
    if (!groups.isShown(step)) continue;
    lines.push("", ...renderStep(step, index + 1, plan, color), ...groups.summaryAfter(step));
  }
  lines.push("", ...(applied ? [] : leftForPerson(plan)));
  for (const note of plan.notes) lines.push(`Note: ${readableTimes(note)}`);
  if (plan.steps.length > 0) {
    for (const { text, hint } of plan.hazards) lines.push(`Known issue: ${text}. ${hint}`);
  }
  lines.push(...notSeenLines(notSeen));
  const versions = plan.versions.length > 0 ? ` nats-server ${plan.versions.join(", ")}.` : "";
  lines.push(`Checked at ${readableTimes(plan.takenAt)} (${countText(probes, "probe")}).${versions}`);
  if (!applied) {
    lines.push(plan.steps.length === 0 ? "No changes were made." : "This is only a plan. No changes were made.");
    if (ledger !== null) lines.push(`Cluster ledger: ${ledger}`);
    if (advice) lines.push("", ...adviceLines(advice));
  }
  return `${lines.join("\n")}\n`;
}

/** A plan without its steps: what is wrong, and what to do. */
export function renderBriefPlan(advice: Advice, notSeen: readonly BlindSpot[], request: PlanRequest): string {
  const removal = removalWarning(request);
  const lines = [
    `${advice.cause}.`,
    "",
    ...notSeenLines(notSeen),
    ...adviceLines(advice),
    "",
    ...(removal === null ? [] : [`Warning: ${removal}`]),
    `No changes were made. Pass ${Flag.explain} to see each step in detail.`,
  ];
  return `${lines.join("\n")}\n`;
}

function renderStep(step: PlanStep, number: number, plan: ClusterPlan, color: boolean): readonly string[] {
  const { state, kind, by, why, risk, undo, blockers, evidence } = step;
  const mark = paint(stateColors[state], state.toUpperCase(), color);
  const lines = [`${number}. ${mark}  ${stepName(step)}${by === "operator" ? " (manual)" : ""}${when(step, plan)}`];
  const add = (label: string, text: string): void => {
    lines.push(`     ${`${label}:`.padEnd(12)}${readableTimes(text)}`);
  };
  add("Why", why);
  if (risk !== "none") add("Risk", risk);
  for (const [label, text] of argumentRows(step)) add(label, text);
  const hints = new Set<string>();
  for (const { code, text, hint } of blockers.slice(0, shownLines)) {
    if (text !== why) add("Blocked", `${text} [${code}]`);
    if (!hints.has(hint)) add("Hint", hint);
    hints.add(hint);
  }
  if (blockers.length > shownLines) add("Blocked", `and ${blockers.length - shownLines} more (see ${Flag.json})`);
  for (const line of evidence.slice(0, shownLines)) add("Evidence", line);
  if (evidence.length > shownLines) add("Evidence", `and ${evidence.length - shownLines} more (see ${Flag.json})`);
  if (kind !== "ask" && (state === "ready" || state === "waiting")) add("Done when", step.verify.text);
  if (undo !== null) add("Undo", undo);
  else if (irreversible.has(kind)) add("Undo", "not possible");
  return lines;
}

const irreversible: ReadonlySet<PlanStep["kind"]> = new Set(["peer-remove", "delete-stub"]);

/** What a step waits for: a time, or other steps. */
function when({ until, after }: PlanStep, { steps, plannedAt }: ClusterPlan): string {
  if (until !== null) {
    const seconds = (Date.parse(until) - Date.parse(plannedAt)) / 1000;
    return `, until ${readableTimes(until)}${seconds > 0 ? ` (in ${formatSeconds(Math.ceil(seconds))})` : ""}`;
  }
  const numbers = after.map((id) => steps.findIndex((step) => step.id === id) + 1).filter((number) => number > 0);
  if (numbers.length === 0) return "";
  const listed =
    numbers.length > largeGroup
      ? `${numbers.slice(0, 3).join(", ")} and ${numbers.length - 3} more`
      : numbers.join(", ");
  return `, after ${numbers.length === 1 ? "step" : "steps"} ${listed}`;
}

function* argumentRows(step: PlanStep): Generator<readonly [label: string, text: string]> {
  const { backup, replicas, quorumNeeded, preferred } = step.arguments;
  if (backup !== null) yield ["Backup", backup];
  if (replicas !== null) yield ["Replicas", String(replicas)];
  if (quorumNeeded !== null) yield ["Quorum", String(quorumNeeded)];
  if (preferred !== null) yield [step.kind === "step-down" ? "Leader" : "To", preferred];
}

/** Everything that only a person can do, in one place. Steps with the same hint share a line. */
function leftForPerson({ steps, complete }: ClusterPlan): readonly string[] {
  if (complete) return steps.length === 0 ? [] : ["No manual action is required.", ""];
  const codes = new Set<string>();
  const left = new Map<string, { readonly hint: string; readonly verb: string; readonly indices: number[] }>();
  for (const [index, step] of steps.entries()) {
    if (step.by === "relight" && step.blockers.length === 0) continue;
    for (const { code } of step.blockers) codes.add(code);
    if (step.arguments.fewerWillDo) codes.add(step.kind);
    const hint = [...new Set(step.blockers.map((blocker) => blocker.hint))].join(" ") || step.why;
    const same = left.get(`${step.kind} ${hint}`);
    if (same) same.indices.push(index);
    else left.set(`${step.kind} ${hint}`, { hint, verb: verbOf(step), indices: [index] });
  }
  const lines = [...left.values()].map(({ hint, verb, indices }) => {
    const numbers = shortNameList(indices.map((index) => String(index + 1)));
    const targets = new Set(indices.flatMap((index) => (steps[index] ? [targetOf(steps[index])] : [])));
    const heading = `${indices.length === 1 ? "Step" : "Steps"} ${numbers} (${verb} ${shortNameList([...targets])})`;
    return `  ${heading}: ${readableTimes(hint)}`;
  });
  return ["Action required:", ...lines, ...decisionLines(codes), ""];
}

/** A group of more steps than this is shown in part. */
const largeGroup = 8;
const shownOfLargeGroup = 2;

/**
 * Groups steps that differ only in their stream. A lost server may have held a thousand streams: of a large group the
 * first steps are shown, and the others are summed up in a line.
 */
class StepGroups {
  readonly #groups: ReadonlyMap<string, readonly PlanStep[]>;

  constructor(steps: readonly PlanStep[]) {
    this.#groups = Map.groupBy(steps, groupKey);
  }

  isShown(step: PlanStep): boolean {
    const group = this.#groupOf(step);
    return group.length <= largeGroup || group.indexOf(step) < shownOfLargeGroup;
  }

  /** The line about the steps that are not shown, after the last one that is. */
  summaryAfter(step: PlanStep): readonly string[] {
    const group = this.#groupOf(step);
    if (group.length <= largeGroup || group[shownOfLargeGroup - 1] !== step) return [];
    const rest = group.slice(shownOfLargeGroup);
    const names = shortNameList(rest.map(targetOf));
    return ["", `   ... and ${rest.length} similar steps: ${verbOf(step)} ${names} (see ${Flag.json})`];
  }

  #groupOf(step: PlanStep): readonly PlanStep[] {
    return this.#groups.get(groupKey(step)) ?? [];
  }
}

function groupKey({ kind, state, by, target, blockers }: PlanStep): string {
  // A step about a server is always shown.
  const server = target.stream === null ? target.server : null;
  return JSON.stringify([kind, state, by, server, target.stream !== null, blockers.map(({ code }) => code)]);
}
