import type { ChangeOutcome } from "../../cluster/change/change-outcome.ts";
import { ExitCode } from "../../errors.ts";
import { readableTimes } from "../../text/text.ts";
import { paint } from "./print-text.ts";

const ends = {
  done: ["ok", "green", ExitCode.ok],
  nothing: ["ok", "green", ExitCode.ok],
  planned: ["ok", "green", ExitCode.ok],
  refused: ["REFUSED", "yellow", ExitCode.incomplete],
  declined: ["DECLINED", "yellow", ExitCode.incomplete],
  failed: ["FAILED", "red", ExitCode.failed],
  cancelled: ["CANCELLED", "yellow", ExitCode.cancelled],
} as const satisfies Readonly<Record<ChangeOutcome["status"], readonly [mark: string, color: string, ExitCode]>>;

/** A change that is done but leaves work for a person is incomplete. */
export const changeExitCode = ({ status, left }: ChangeOutcome): ExitCode =>
  status === "done" && left.length > 0 ? ExitCode.incomplete : ends[status][2];

/** The result of a change as text: what was done, or why it was refused and what to do about it. */
export function renderChange(outcome: ChangeOutcome, color: boolean): string {
  const { status, summary, step, blockers, forced, record, left, audit } = outcome;
  const [mark, markColor] = ends[status];
  const lines = [`${paint(markColor, mark, color)}  ${readableTimes(summary)}`];
  if (step && (status === "planned" || status === "refused")) {
    if (status === "planned") lines.push(`     Risk:     ${step.risk}`);
    lines.push(...step.evidence.map((text) => `     Evidence: ${readableTimes(text)}`));
  }
  if (status !== "nothing" && blockers.length > 0) {
    lines.push("", forced ? "Overridden safety checks:" : "Failed safety checks:");
    for (const { text, hint } of blockers) lines.push(`  - ${readableTimes(text)}`, `    ${readableTimes(hint)}`);
  }
  if (record?.error) lines.push(`     ${record.error.hint}`);
  if (left.length > 0) lines.push("", "Action required:", ...left.map((text) => `  - ${readableTimes(text)}`));
  if (audit !== null) lines.push("", `Audit log: ${audit}`);
  return `${lines.join("\n")}\n`;
}
