import { keyOf } from "../../repository/latest-entries.ts";
import type { UnreleasedLoss } from "../../repository/unreleased-losses.ts";
import { shellCommand } from "../../shell-command.ts";
import { countText, timeText } from "../../text.ts";
import { printText } from "./print-text.ts";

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
