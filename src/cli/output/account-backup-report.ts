import type { AccountBackupResult } from "../../backup/account/backup-account.ts";
import type { ConfigurationBackupResult } from "../../backup/account/backup-configuration.ts";
import type { StreamBackupEvent } from "../../backup/stream/backup-events.ts";
import type { RelightError } from "../../errors.ts";
import type { BackupResultJson } from "../../results/backup-result-json.ts";
import { backupResultJson, configurationBackupJson } from "../../results/backup-result-json.ts";
import { countText, formatBytes, shortNameList } from "../../text/text.ts";
import { formatSeconds } from "../../time/duration.ts";
import { backupEvents } from "./backup-report.ts";
import { printJson, printMessage, printSummary, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";

export type AccountBackupEvent =
  | StreamBackupEvent
  | { readonly kind: "directory"; readonly result: AccountBackupResult }
  | { readonly kind: "configuration"; readonly result: ConfigurationBackupResult };

export interface BackedUpAccount {
  /** Only in the configuration layout. Directories are told one by one, so that their manifests need not be kept. */
  readonly configurations?: readonly ConfigurationBackupResult[];
  readonly total: number;
  readonly failed: number;
  /** Whether a killed restore has left one of the streams incomplete. */
  readonly halfMade: boolean;
  /** Streams that have an older backup in the directory, and that the account no longer has. */
  readonly vanished: readonly string[];
}

/** Notes are printed at the end, so that a note that applies to many streams appears once. */
interface StreamNote {
  readonly stream: string;
  readonly text: string;
}

const maxNames = 10;

export function accountBackupRenderer(directory: string): Renderer<BackedUpAccount, AccountBackupEvent> {
  const events = backupEvents();
  const directories: BackupResultJson[] = [];
  const notes: StreamNote[] = [];
  return {
    progressOf: (event) => (event.kind === "progress" ? events.progressOf(event) : undefined),
    eventText: (event, screen) => {
      if (event.kind === "directory") notes.push(...printDirectory(event.result));
      else if (event.kind === "configuration") notes.push(...printConfiguration(event.result));
      // Streams run side by side, so only the end of each is printed.
      else if (event.kind !== "started") events.eventText(event, screen);
    },
    eventJson: (event) => {
      if (event.kind === "directory") {
        const document = backupResultJson(event.result);
        directories.push(document);
        printJson({ type: "result", ...document });
      } else if (event.kind === "configuration")
        printJson({ type: "result", ...configurationBackupJson(event.result) });
      else events.eventJson(event);
    },
    text: ({ total, failed, vanished }) => {
      for (const [text, shared] of Map.groupBy(notes, (note) => note.text)) {
        printText(
          `note    ${shortNameList(
            shared.map(({ stream }) => stream),
            maxNames,
          )}: ${text}\n`,
        );
      }
      printVanished(vanished);
      if (total === 0) {
        printMessage("The account has no streams.\n");
        return;
      }
      const done = countText(total - failed, "stream");
      printText(`Backed up ${done} to ${directory}${failed > 0 ? `, ${failed} FAILED` : ""}\n`);
    },
    json: ({ configurations, vanished }, exitCode) => {
      printVanished(vanished);
      const streams = configurations?.map(configurationBackupJson) ?? directories;
      printSummary("account backup", exitCode, { directory, streams, vanished });
    },
  };
}

function printDirectory(result: AccountBackupResult): readonly StreamNote[] {
  if (result.status === "failed") {
    printFailure(result.stream, result.error);
    return [];
  }
  const { manifest, halfMade } = result.result;
  const { stream, content, archive, times, moved, notes } = manifest;
  printText(
    `${halfMade ? "PARTIAL" : "ok     "} ${stream}: ${countText(content.messages, "message")}, ${formatBytes(archive.bytes)}, ` +
      `${formatSeconds(times.seconds)}\n`,
  );
  for (const text of moved) printText(`          ${text}\n`);
  return notes.map((text) => ({ stream, text }));
}

function printConfiguration(result: ConfigurationBackupResult): readonly StreamNote[] {
  if (result.status === "failed") {
    printFailure(result.stream, result.error);
    return [];
  }
  printText(`ok      ${result.stream}: ${result.files.join(", ")}\n`);
  return result.notes.map((text) => ({ stream: result.stream, text }));
}

function printFailure(stream: string, error: RelightError): void {
  printText(`FAILED  ${stream}: ${error.message}\n          hint: ${error.hint}\n`);
}

function printVanished(streams: readonly string[]): void {
  if (streams.length === 0) return;
  printMessage(`Kept older backups of streams that no longer exist: ${streams.join(", ")}\n`);
}
