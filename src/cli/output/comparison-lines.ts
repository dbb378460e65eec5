import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { countText, groupDigits } from "../../text.ts";

/** What a drill found of one stream. */
export function comparisonLines(
  { stream, messages, consumers, differences, notes }: StreamComparison,
  bold: (text: string) => string,
): readonly string[] {
  const name = stream.padEnd(8);
  const same = notes.length === 0 ? "the same" : "the same, except as noted";
  const found =
    differences.length === 0
      ? [`  ✓ ${name}  ${groupDigits(messages)} messages, ${countText(consumers, "consumer")}: ${same}`]
      : [`  ✗ ${name}  ${bold("differs")}`, ...differences.map((text) => `      ${text}`)];
  return [...found, ...notes.map((text) => `      ${text}`)];
}
