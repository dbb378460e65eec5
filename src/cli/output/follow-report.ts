import { followText } from "../../backup/follow/follow-text.ts";
import type { FollowEvent } from "../../backup/follow/follower-options.ts";
import type { RepositoryBackup } from "../../backup/repository/backup-to-repository.ts";
import { repackWarnings } from "../../backup/repository/repack-warnings.ts";
import { hintOf } from "../../errors.ts";
import { newBacklogs } from "../../repository/losses/expired-backlogs.ts";
import { newWarnings } from "../../repository/losses/open-findings.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { needsUndo } from "../../repository/snapshots/snapshot.ts";
import { followEventJson, followedSnapshotJson } from "../../results/follow-event-json.ts";
import { runResultJson, unreleasedLossJson } from "../../results/repository-json.ts";
import { countText, formatBytes } from "../../text/text.ts";
import { printBacklogs, printUndoCommands, printUnexpected, printWarnings } from "./losses.ts";
import { printJson, printMessage, printSummary, printText, printWarning } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { suggest } from "./suggest.ts";

export interface FollowedSnapshot {
  readonly backup: RepositoryBackup;
}

/** For `relight backup --follow`. The result is the last snapshot. */
export const followRenderer: Renderer<RepositoryBackup, FollowEvent | FollowedSnapshot> = {
  eventText: (event) => {
    if ("backup" in event) printSnapshot(event.backup);
    else if (event.kind === "warning") printWarning(`${followText(event)}. ${hintOf(event.error)}\n`);
    else if (event.kind !== "trouble") printText(`${followText(event)}\n`);
    else printMessage(`${followText(event)}\n${event.stall ? `  ${suggest(hintOf(event.error))}\n` : ""}`);
  },
  eventJson: (event) => printJson("backup" in event ? followedSnapshotJson(event.backup) : followEventJson(event)),
  json: ({ snapshot: { id, addedBytes, unexpected }, results, losses }, exitCode) =>
    printSummary("backup", exitCode, {
      snapshot: id,
      added_bytes: addedBytes,
      streams: results.map(runResultJson),
      unexpected,
      unreleased_losses: losses.map(unreleasedLossJson),
    }),
};

function printSnapshot({ snapshot, results, clockWarning, repack }: RepositoryBackup): void {
  const { id, addedBytes, unexpected } = snapshot;
  for (const warning of repackWarnings(repack)) printWarning(`${warning}\n`);
  if (clockWarning !== undefined) printWarning(`${clockWarning}\n`);
  printUnexpected(unexpected, (one) => (one.stream === "*" ? one.account : keyOf(one)));
  printUndoCommands(unexpected.filter(needsUndo));
  printBacklogs(newBacklogs(snapshot));
  printWarnings(newWarnings(snapshot));
  const stored = results.filter(({ status }) => status === "stored").length;
  printText(`Snapshot ${id}: ${countText(stored, "stream")}, ${formatBytes(addedBytes)} added\n`);
}
