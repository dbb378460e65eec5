import { ExitCode } from "../../errors.ts";
import { keyOf } from "../../repository/latest-entries.ts";
import { type UnreleasedLoss, unreleasedLosses } from "../../repository/snapshot.ts";
import { unreleasedLossJson } from "../../results/repository-json.ts";
import { shellCommand } from "../../shell-command.ts";
import type { StreamState } from "../../source/choose-state.ts";
import { countText, groupDigits, timeText } from "../../text.ts";
import { printMessage, printSummary, printText } from "./print-text.ts";
import { renderTable } from "./table.ts";

/** Prints which streams a snapshot has; returns the exit code. */
export function printEntries(command: "show" | "ls", states: readonly StreamState[], json: boolean): ExitCode {
  const streams = states.map(({ entry, differences = [] }) => {
    const { account, stream, messages, lastSequence, takenAt, vanishedAt, compared } = entry;
    return {
      ...{ account, stream, messages, last_seq: lastSequence, taken_at: takenAt, vanished_at: vanishedAt },
      ...{ compared_at: compared?.at ?? null, differences: differences.map(({ text }) => text) },
    };
  });
  const losses = unreleasedLosses(states.map(({ entry }) => entry));
  if (json) printSummary(command, ExitCode.ok, { streams, unreleased_losses: losses.map(unreleasedLossJson) });
  else {
    const rows = streams.map(({ account, stream, messages, taken_at, vanished_at, compared_at }) => {
      const times = [taken_at.slice(0, 19), compared_at?.slice(0, 16) ?? "never"];
      return [`${account}/${stream}`, groupDigits(messages), ...times, vanished_at ? "gone" : ""];
    });
    printText(renderTable(["Stream", "Messages", "As of (UTC)", "Compared in full", ""], rows));
    for (const { account, stream, differences } of streams) {
      for (const text of differences)
        printText(`DIFFERS ${account}/${stream}: this is not what the server had; ${text}\n`);
    }
  }
  if (states.some(({ until }) => until !== undefined)) {
    printMessage("warning: these numbers are those of each stream's backup, not those of the time that you named\n");
  }
  return ExitCode.ok;
}

const mostShown = 10;

/** Reminds of losses that earlier backups have found. `repository`: the value of `-r`. */
export function printUnreleasedLosses(losses: readonly UnreleasedLoss[], repository: string | undefined): void {
  const [first] = losses;
  if (first === undefined) return;
  for (const one of losses.slice(0, mostShown)) {
    const times = one.backups.length > 1 ? ` (${one.backups.length} losses in all)` : "";
    const what = one.isGone ? "vanished" : "lost data";
    printText(`LOSS    ${keyOf(one)} ${what} after ${timeText(one.backups[0])}${times}\n`);
  }
  if (losses.length > mostShown) printText(`        and ${countText(losses.length - mostShown, "more stream")}\n`);
  const command = shellCommand`relight release ${keyOf(first)} --dry-run -r ${repository || undefined}`;
  printText(`A loss is reported until you release it. See what is kept, and how to restore it:\n  ${command}\n`);
}
