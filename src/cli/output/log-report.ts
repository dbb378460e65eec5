import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { actorText, entryText, errorMeaning, type HistoryEntry } from "../../maintenance/history/history-entries.ts";
import { countText, shortNameList, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { printWarning } from "./print-text.ts";
import { suggest } from "./suggest.ts";

const interfaces = { cli: "command line", agent: "agent", web: "web UI", library: "library" } as const;
const results = { started: "NOT FINISHED", ok: "ok", incomplete: "INCOMPLETE", failed: "FAILED" } as const;

/** A table would leave the details a quarter of 80 columns, so each entry is a heading with lines below it. Pure. */
export function renderLog(entries: readonly (HistoryEntry & { readonly site: string | undefined })[]): string {
  if (entries.length === 0) return "No entries found.\n";
  const blocks = entries.map((entry) => {
    const { at, kind, result, by, error, site } = entry;
    const heading = [timeText(at), kind, result && results[result], site && `site ${site}`].filter(Boolean).join("  ");
    const key = by?.key ? `, key ${by.key.name ? `"${by.key.name}"` : by.key.id}` : "";
    const actor = by && `By ${actorText(by)} (${interfaces[by.via]}${key})`;
    const details = [entryText(entry), error && `${error}: ${errorMeaning(error)}`, actor].flatMap(
      (line) => line || [],
    );
    return [heading, ...details.map((line) => `  ${visibleText(line)}`)].join("\n");
  });
  return `${blocks.join("\n\n")}\n`;
}

export function warnOfUnreadable(names: readonly string[]): void {
  if (names.length === 0) return;
  const problem = `the result is incomplete, because ${countText(names.length, "record")} cannot be read: ${shortNameList(names, 3)}`;
  printWarning(suggest(hintWith`${problem}. For the cause, run: ${suggested`relight verify`}\n`));
}
