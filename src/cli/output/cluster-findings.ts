import type { Examination } from "../../cluster/doctor/examine.ts";
import type { Finding, Severity } from "../../cluster/doctor/finding.ts";
import type { BlindSpot } from "../../cluster/state/blind-spots.ts";
import { Flag } from "../../hints/flag.ts";
import { capitalized, countText, readableTimes } from "../../text/text.ts";
import { paint } from "./print-text.ts";
import { suggest } from "./suggest.ts";

/** A finding shows this many lines of evidence; --json has all. */
const shownLines = 12;

const marks: Readonly<Record<Severity, string>> = { critical: "CRITICAL", warning: "WARNING", info: "INFO" };
const colors = { critical: "red", warning: "yellow", info: "cyan" } as const;

const severityNouns = { critical: "critical finding", warning: "warning", info: "informational finding" };

/** The findings as text, the worst first; what could not be checked comes last. */
export function renderFindings(examination: Examination, notSeen: readonly BlindSpot[], color: boolean): string {
  const { findings, passed, skipped } = examination;
  const lines = findings.flatMap((finding) => [...renderFinding(finding, color), ""]);
  const counts = (["critical", "warning", "info"] as const).map((severity) => {
    const count = findings.filter((finding) => finding.severity === severity).length;
    return count === 0 ? "" : countText(count, severityNouns[severity]);
  });
  const passedIds = passed.length === 0 ? "" : ` (${passed.map(({ id }) => id).join(", ")})`;
  const found = counts.filter((part) => part !== "").join(", ") || "No problems found";
  lines.push(`${found}. ${countText(passed.length, "check")} passed${passedIds}.`);
  for (const why of new Set(skipped.map((check) => check.why))) {
    const checks = skipped.filter((check) => check.why === why);
    lines.push(`Skipped ${countText(checks.length, "check")} (${why}):`);
    lines.push(`  ${checks.map(({ id, title }) => `${title} (${id})`).join(", ")}`);
  }
  lines.push(...notSeenLines(notSeen));
  return `${lines.join("\n")}\n`;
}

function renderFinding({ id, severity, title, evidence, hint }: Finding, color: boolean): readonly string[] {
  const rest = evidence.length - shownLines;
  return [
    `${paint(colors[severity], marks[severity], color)} ${id}: ${title}`,
    ...evidence.slice(0, shownLines).map((line) => `    ${readableTimes(line)}`),
    ...(rest > 0 ? [`    and ${rest} more (use ${Flag.json} to list all)`] : []),
    // An undo needs the connection that was typed here.
    `  Hint: ${id === "D19" ? suggest(hint) : hint}`,
  ];
}

/** A line for each thing that could not be seen, with its hint. */
export function notSeenLines(spots: readonly BlindSpot[]): readonly string[] {
  return spots.map(
    ({ what, hint, detail }) => `Not checked: ${what}${detail ? ` (${detail})` : ""}. ${capitalized(hint)}.`,
  );
}
