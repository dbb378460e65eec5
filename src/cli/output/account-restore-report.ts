import type { AccountBackupEvent, RestoredAccountBackup } from "../../account/restore-account-backup.ts";
import { ExitCode, RelightError } from "../../errors.ts";
import { exitCodeOf } from "../../results/exit-code-of.ts";
import {
  configurationResultJson,
  exitCodeOfRestore,
  restoreResultJson,
  unreadableBackupJson,
} from "../../results/restore-result-json.ts";
import { countText } from "../../text/text.ts";
import { lossSummaryJson, printLossSummary } from "./loss-summary.ts";
import { printJson, printMessage, printSummary, printText, reportError } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { type PrintTimes, restoreEvents } from "./restore-events.ts";
import { printConfigured } from "./restore-report.ts";
import { RestoreSummary } from "./restore-summary.ts";

function tally({ unreadable, configured, results }: RestoredAccountBackup): { errors: RelightError[]; total: number } {
  const all = [...unreadable, ...configured, ...results];
  return { errors: all.flatMap((one) => ("error" in one && one.error ? one.error : [])), total: all.length };
}

export function exitCodeOfAccountBackup(restored: RestoredAccountBackup): ExitCode {
  const { errors, total } = tally(restored);
  const hasFaults = restored.configured.some((one) => "faults" in one);
  return exitCodeOf(errors, total) || (hasFaults ? ExitCode.incomplete : exitCodeOfRestore(restored.results));
}

/** Renders `relight account restore`. */
export function restoredAccountBackupRenderer(
  printTimes: PrintTimes,
): Renderer<RestoredAccountBackup, AccountBackupEvent> {
  const summary = new RestoreSummary();
  const { eventText, eventJson } = restoreEvents(printTimes, summary);
  return {
    eventText: (event, screen) => {
      if (event.kind === "note") printMessage(`${event.text}\n`);
      else if (event.kind === "configured") printConfigured(event.configured);
      else if (event.kind === "unreadable") {
        const { path, error } = event.failure;
        reportError(new RelightError(error.code, `${path}: ${error.message}`));
      } else eventText(event, screen);
    },
    eventJson: (event) => {
      if (event.kind === "note") printMessage(`${event.text}\n`);
      else if (event.kind === "configured") printJson({ type: "result", ...configurationResultJson(event.configured) });
      else if (event.kind === "unreadable") printJson({ type: "result", ...unreadableBackupJson(event.failure) });
      else eventJson(event);
    },
    text: (restored) => {
      if (restored.layout === "configuration") return printLossSummary(restored.lossReport);
      const { errors, total } = tally(restored);
      summary.finish(restored.results);
      const isTotalShown = summary.hasTotals && total === restored.results.length;
      const failed = errors.length > 0 ? `, ${errors.length} failed` : "";
      if (!isTotalShown)
        printText(`Total: ${total - errors.length} of ${countText(total, "stream")} succeeded${failed}\n`);
      printLossSummary(restored.lossReport);
    },
    json: ({ results, configured, unreadable, lossReport }, exitCode) =>
      printSummary("account restore", exitCode, {
        streams: [
          ...results.map(restoreResultJson),
          ...configured.map(configurationResultJson),
          ...unreadable.map(unreadableBackupJson),
        ],
        ...lossSummaryJson(lossReport),
      }),
  };
}
