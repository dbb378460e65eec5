import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import type { StreamBackupResult } from "../../backup/stream/backup-stream.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { jsonEvents } from "./json-events.ts";
import { printMessage } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";

/** Shows a backup while it runs: as a progress line and messages, or as JSON lines. */
export const backupEvents = (): Required<
  Pick<Renderer<unknown, StreamBackupEvent>, "progressOf" | "eventText" | "eventJson">
> => ({
  progressOf: (event) => {
    if (event.kind !== "progress") return undefined;
    const { stream, decodedBytes, expectedBytes } = event;
    return { label: stream, phase: "receiving", done: Math.min(decodedBytes, expectedBytes), total: expectedBytes };
  },
  eventText: (event) => {
    if (event.kind === "started") {
      printMessage(
        `Backing up stream "${event.stream}" (${countText(event.messages, "message")}, ${formatBytes(event.bytes)})\n`,
      );
    } else if (event.kind === "retry") {
      printMessage(`${event.stream}: ${event.reason}\n${event.stream}: retrying (attempt ${event.attempt})\n`);
    }
  },
  eventJson: jsonEvents(["progress"]),
});

/** The result of one backup as text. */
export function renderBackup({ manifest, directory, movements, notes }: StreamBackupResult): string {
  const { archive, content, times } = manifest;
  const lines = [
    `Received ${formatBytes(archive.bytes)} of compressed data for stream "${manifest.stream}" in ${formatSeconds(times.seconds)}, ` +
      `${formatBytes(content.decodedBytes)} uncompressed`,
    `Verified: ${countText(content.messages, "message")}` +
      (content.messages > 0 ? `, sequences ${content.firstSequence} to ${content.lastSequence}` : "") +
      `, ${countText(content.consumers.length, "consumer")}`,
    ...manifest.verified.checks.map((check) => `  ✓ ${check}`),
    ...(movements.length > 0 ? ["During the backup:", ...movements.map((movement) => `  ${movement.text}`)] : []),
    ...(notes.length > 0 ? ["Notes:", ...notes.map((note) => `  ${note}`)] : []),
    `Backup saved to ${directory}`,
  ];
  return `${lines.join("\n")}\n`;
}
