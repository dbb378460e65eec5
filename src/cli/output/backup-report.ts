import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import type { StreamBackupResult } from "../../backup/stream/backup-stream.ts";
import { ExitCode } from "../../errors.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { jsonEvents } from "./json-events.ts";
import { printMessage } from "./print-text.ts";
import type { ProgressLine } from "./progress-line.ts";

/** Reports a backup while it runs: as a progress line and messages, or as JSON lines. */
export function backupReporter(progress: ProgressLine, json: boolean): (event: StreamBackupEvent) => void {
  if (json) return jsonEvents(["progress"]);
  return (event) => {
    switch (event.kind) {
      case "started":
        printMessage(
          `Starting backup of Stream "${event.stream}" with ${countText(event.messages, "message")}, ${formatBytes(event.bytes)}\n`,
        );
        return;
      case "progress":
        progress.update({
          label: event.stream,
          phase: "receiving",
          done: Math.min(event.decodedBytes, event.expectedBytes),
          total: event.expectedBytes,
        });
        return;
      case "retry":
        progress.clear();
        printMessage(`${event.stream}: ${event.reason}\n${event.stream}: attempt ${event.attempt} begins\n`);
    }
  };
}

/** A stream that a killed restore left incomplete makes the backup incomplete too. */
export const backupExitCode = ({ halfMade }: StreamBackupResult): ExitCode =>
  halfMade ? ExitCode.incomplete : ExitCode.ok;

/** The result of one backup as text. */
export function renderBackup({ manifest, directory, movements, notes }: StreamBackupResult): string {
  const { archive, content, times } = manifest;
  const lines = [
    `Received ${formatBytes(archive.bytes)} compressed data for stream "${manifest.stream}" in ${formatSeconds(times.seconds)}, ` +
      `${formatBytes(content.decodedBytes)} uncompressed`,
    `Proven: ${countText(content.messages, "message")}` +
      (content.messages > 0 ? `, sequences ${content.firstSequence} to ${content.lastSequence}` : "") +
      `, ${countText(content.consumers.length, "consumer")}`,
    ...manifest.verified.checks.map((check) => `  ✓ ${check}`),
    ...(movements.length > 0 ? ["During the backup:", ...movements.map((movement) => `  ${movement.text}`)] : []),
    ...(notes.length > 0 ? ["Notes:", ...notes.map((note) => `  ${note}`)] : []),
    `Backup is in ${directory}`,
  ];
  return `${lines.join("\n")}\n`;
}
