import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { isReportableStep, type Proposal } from "../../cluster/watch/watch-request.ts";
import type { SuggestedCommand } from "../../hints/shell-command.ts";
import { suggested } from "../../hints/shell-command.ts";
import { countText, readableTimes, shortTextList } from "../../text/text.ts";
import { decisionFlags, stepName } from "./step-names.ts";
import { suggest } from "./suggest.ts";

/** A proposal shows this many steps, blockers and reasons; `cluster plan` has all. */
const shownLines = 5;

export interface ProposalView {
  /** Whether the watch replaces dead servers by itself. */
  readonly auto: boolean;
  readonly backups: readonly string[];
}

/** What a watch proposes, and with `auto` why it does not do it by itself. No lines: there is nothing to do. */
export function proposalLines({ plan, unasked }: Proposal, { auto, backups }: ProposalView): readonly string[] {
  const steps = plan.steps.filter(isReportableStep);
  if (steps.length === 0) return [];
  const lines = steps.slice(0, shownLines).map(stepLine);
  if (steps.length > shownLines)
    lines.push(`to see ${countText(steps.length - shownLines, "more step")}, run: relight cluster plan`);
  const blockers = new Map(steps.flatMap((step) => step.blockers).map((blocker) => [blocker.text, blocker]));
  const shown = [...blockers.values()].slice(0, shownLines);
  for (const [index, { text, hint }] of shown.entries()) {
    lines.push(`blocked: ${readableTimes(text)}`);
    // A hint that several have in common is printed after the last of them.
    if (!shown.slice(index + 1).some((other) => other.hint === hint)) lines.push(`  hint: ${readableTimes(hint)}`);
  }
  const flags = decisionFlags(new Set(steps.flatMap((step) => step.blockers.map(({ code }) => code))));
  if (flags.length > 0) {
    lines.push(
      `  options for relight cluster apply: ${flags.map(([flag, effect]) => `${flag} (${effect})`).join(", ")}`,
    );
  }
  if (plan.outlook === "act") {
    const reasons = unasked.reasons.map(({ text }) => readableTimes(text));
    if (auto && !unasked.may) lines.push(`not applied automatically: ${shortTextList(reasons, shownLines)}`);
    const onlyWaits = unasked.reasons.every(({ code }) => code === "not-silent-enough");
    if (!auto || !onlyWaits) lines.push(`to apply: ${suggest([applyCommand(steps, backups)])}`);
  }
  return lines.map((line) => suggest(line));
}

function stepLine(step: PlanStep): string {
  const { state, why, by, blockers } = step;
  // When a blocker has the same text, it is printed there.
  const reason = blockers.some(({ text }) => text === why) ? "" : `: ${readableTimes(why)}`;
  return `${state.toUpperCase()}  ${stepName(step)}${by === "operator" ? " (manual)" : ""}${reason}`;
}

/** The command needs `--gone` for a server that the watch only concluded to be gone. */
function applyCommand(steps: readonly PlanStep[], backups: readonly string[]): SuggestedCommand {
  const gone = steps.flatMap(({ kind, target }) =>
    kind === "peer-remove" && target.stream === null && target.server !== null ? [target.server] : [],
  );
  const restores = steps.some(({ kind }) => kind === "restore");
  return suggested`relight cluster apply --gone ${gone} --backups ${restores ? backups : []}`;
}
