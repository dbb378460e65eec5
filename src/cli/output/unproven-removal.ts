import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import type { UnprovenRemoval } from "../../restore/choose/queue-purges.ts";
import { groupDigits, timeText } from "../../text/text.ts";
import { printText } from "./print-text.ts";
import { suggest } from "./suggest.ts";
import { renderTable } from "./table.ts";

const reasonTexts: Readonly<Record<UnprovenRemoval["reason"], string>> = {
  delivered: "The missing messages may have been acknowledged, or purged after delivery.",
  limits: "The missing messages may have been removed by the stream's limits.",
  "consumers-changed": "Deliveries cannot be counted because a consumer was deleted, changed or reset.",
  "no-consumers": "Deliveries cannot be counted because the work queue had no suitable consumer.",
  restored: "The missing messages may have been acknowledged after the work queue was restored.",
};

/** Shows the operator what they need to choose a time themselves. `stream`: what a command has to call the queue. */
export function printUnprovenRemoval(stream: string, { reason, backup, backlog, restoredAt }: UnprovenRemoval): void {
  const again = restoredAt ? " again" : "";
  if (restoredAt) printText(`\n${stream} was already restored at ${timeText(restoredAt)}.`);
  printText(
    `\nCannot determine whether ${stream} was purged${again}. No changes were made.\n${reasonTexts[reason]}\n\n`,
  );
  const rows = backlog.map(({ time, messages }) => [timeText(time), groupDigits(messages)]);
  printText(renderTable(["Backup", "Messages"], rows));
  const advice =
    (restoredAt ? "No action is needed unless the stream was purged again after that restore.\n" : "") +
    "To undo a purge, choose the last backup before it. Messages acknowledged after\n" +
    "that backup will be redelivered. To use the backup taken before the\nlargest drop in message count, run:";
  printText(suggest(hintWith`\n${advice}\n  ${suggested`relight undo ${stream} --at ${backup}`}\n`));
}
