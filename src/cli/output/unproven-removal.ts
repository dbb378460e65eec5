import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { UnprovenRemoval } from "../../restore/choose/queue-purges.ts";
import { groupDigits, timeText } from "../../text/text.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

const reasonTexts: Readonly<Record<UnprovenRemoval["reason"], string>> = {
  delivered: "The missing jobs may have been finished, or purged after their delivery.",
  limits: "The stream's limits may have removed the missing jobs.",
  "consumers-changed": "A consumer was deleted, changed or reset, so its deliveries cannot be counted.",
  "no-consumers": "The queue had no consumer whose deliveries could be counted.",
  restored: "The queue was restored, and workers may have finished the missing jobs since.",
};

/** Shows the operator what they need to choose a time themselves. `stream`: what a command has to call the queue. */
export function printUnprovenRemoval(stream: string, { reason, backup, backlog, restoredAt }: UnprovenRemoval): void {
  const again = restoredAt ? " again" : "";
  if (restoredAt) printText(`\n${stream} was already restored at ${timeText(restoredAt)}. That undo is complete.`);
  printText(`\nCannot tell whether ${stream} was purged${again}. Nothing was changed.\n${reasonTexts[reason]}\n\n`);
  const rows = backlog.map(({ time, messages }) => [timeText(time), groupDigits(messages)]);
  printText(renderTable(["Backup", "Messages"], rows));
  const advice =
    (restoredAt ? "Stop here unless it was purged a second time, after that restore.\n" : "") +
    "If it was purged, choose the last time before the purge. Jobs that were finished\n" +
    "after that time will run again. The backlog fell most after this one:";
  printText(suggest(hintWith`\n${advice}\n  ${suggested`relight undo ${stream} --at ${backup}`}\n`));
}
