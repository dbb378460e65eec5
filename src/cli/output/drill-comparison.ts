import type { StreamComparison } from "../../maintenance/overview/restore-drill-report.ts";
import { countText } from "../../text/text.ts";

/** A drill's result for one stream: one line, unless the stream differs. The notes are printed separately. */
export function comparisonLines({
  stream,
  messages,
  consumers,
  differences,
  notes,
}: StreamComparison): readonly string[] {
  const name = stream.padEnd(8);
  if (differences.length > 0) return [`  ✗ ${name}  FAILED`, ...differences.map((text) => `      ${text}`)];
  const counts = `${countText(messages, "message")}, ${countText(consumers, "consumer")}`;
  return [`  ✓ ${name}  ${counts} verified${notes.length > 0 ? " (see notes)" : ""}`];
}
