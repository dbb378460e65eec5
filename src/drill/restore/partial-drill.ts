import type { DrilledMessages, DrilledPart } from "../../maintenance/overview/restore-drill-report.ts";
import { countText, formatBytes, groupDigits } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";

/** A restore costs time for each byte and for each message, so the estimate scales by the larger ratio. Pure. */
export function partialDrill(restored: DrilledMessages, read: DrilledMessages, restoreSeconds: number): DrilledPart {
  const ratio = (key: "bytes" | "messages"): number => 1 + read[key] / Math.max(1, restored[key]);
  return { restored, read, estimatedSeconds: restoreSeconds * Math.max(ratio("bytes"), ratio("messages")) };
}

/** The same as notes. Pure. */
export const partialNotes = ({ restored, read, estimatedSeconds }: DrilledPart): readonly string[] => [
  `restored only the newest messages due to limited space: ${messagesText(restored)}`,
  `verified the older messages without restoring them: ${messagesText(read)}`,
  `estimated time for a full restore: ${formatSeconds(estimatedSeconds)}`,
];

const messagesText = ({ firstSequence, lastSequence, messages, bytes }: DrilledMessages): string =>
  `sequences ${groupDigits(firstSequence)} to ${groupDigits(lastSequence)} (${countText(messages, "message")}, ${formatBytes(bytes)})`;
