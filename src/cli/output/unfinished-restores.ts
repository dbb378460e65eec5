import { finishHint, keepsWaiting, type Unfinished, unfinishedText } from "../../jetstream/unfinished-restore.ts";
import { printMessage } from "./print-text.ts";
import { suggest } from "./suggest.ts";

/** Names on stderr the streams of restores that have not ended, and says how to finish those that may be killed. */
export function printUnfinished(streams: readonly Unfinished[]): void {
  for (const one of streams) {
    const hint = keepsWaiting(one) && one.run !== "running" ? `   hint: ${suggest(finishHint(one.name))}\n` : "";
    printMessage(`relight: ${one.name}: ${unfinishedText(one)}\n${hint}`);
  }
}
