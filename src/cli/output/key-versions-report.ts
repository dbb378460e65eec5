import type { BucketKind } from "../../archive/read/bucket-content.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { entryWord } from "../../restore/plan/keys-plan.ts";
import type { KeyVersions } from "../../restore/versions/find-key-versions.ts";
import type { KeyHistory, KeyVersion } from "../../restore/versions/version-list.ts";
import type { KeyVersionsJson } from "../../results/key-versions-json.ts";
import { formatBytes, timeText } from "../../text/text.ts";
import { visibleText } from "../../text/visible-text.ts";
import { printJson, printText } from "./print-text.ts";
import type { Renderer } from "./renderer.ts";
import { suggest } from "./suggest.ts";
import { type UndoEvent, type UndoResult, undoRenderer } from "./undo-report.ts";

interface BucketVersions extends KeyVersions {
  readonly stream: string;
  readonly kind: BucketKind;
}

export type UndoWithVersions = UndoResult & { readonly versions?: BucketVersions | undefined };

/** Renders an undo, and the earlier versions of the keys that it did not change. */
export const undoWithVersionsRenderer: Renderer<UndoWithVersions, UndoEvent> = {
  ...undoRenderer,
  text: async (result) => {
    if (result.kind !== "undone" || !result.versions) return await undoRenderer.text?.(result);
    // Without a loss, the summary would claim that the backups have nothing more.
    const hasSummary = result.accidents.length > 0 || result.results.some(({ status }) => status === "restored");
    await undoRenderer.text?.(hasSummary ? result : { ...result, results: [] });
    return printText(versionsText(result.name, result.versions));
  },
  json: (result, exitCode) => {
    if (result.kind === "undone" && result.versions) printJson(versionsJson(result.name, result.versions));
    return undoRenderer.json?.(result, exitCode);
  },
};

const restoreCommand = (name: string, key: string, revision: string): string =>
  suggest(hintWith`${suggested`relight undo ${name} --key ${key} --revision ${revision}`}`);

function versionsText(name: string, versions: BucketVersions): string {
  const { kind, keys, hasMoreKeys, searchedSince, hasUnreadable } = versions;
  const notes: string[] = [];
  if (keys.some(({ earlier }) => earlier.length > 0))
    notes.push("To restore a version, run the command listed below it.");
  if (hasMoreKeys) notes.push(`More ${entryWord(kind)}s match. Use a more specific ${Flag.key} pattern to list them.`);
  if (searchedSince) notes.push(`Backups before ${timeText(searchedSince)} were not searched.`);
  if (searchedSince || keys.some(({ hasMore }) => hasMore))
    notes.push(`To restore an older version, pass ${Flag.at} with an earlier time.`);
  if (hasUnreadable)
    notes.push(suggest(hintWith`Some backups could not be read. Check the repository: ${suggested`relight verify`}`));
  const blocks = [...keys.map((history) => historyLines(name, kind, history)), notes];
  return blocks.flatMap((lines) => (lines.length > 0 ? `\n${lines.join("\n")}\n` : [])).join("");
}

function historyLines(name: string, kind: BucketKind, { key, current, earlier, isUnchanged }: KeyHistory): string[] {
  const describe = ({ revision, writtenAt, bytes }: KeyVersion, isDeleted = false): string =>
    `revision ${revision}, ${timeText(writtenAt)}, ${isDeleted ? "deleted" : formatBytes(bytes)}`;
  const entry = `${entryWord(kind)} "${visibleText(key)}"`;
  // The plan above may have counted the key as unchanged since the last backup, so this must not read like a failure.
  const heading = earlier.length > 0 ? `Choose the version of ${entry} to restore:` : `Versions of ${entry}:`;
  const lines = [heading, `  Current: ${current ? describe(current, current.isDeleted) : "none"}`];
  for (const version of earlier)
    lines.push(`  Earlier: ${describe(version)}`, `    ${restoreCommand(name, key, version.id)}`);
  if (isUnchanged) lines.push("  No other values found in the backups.");
  else if (earlier.length === 0) lines.push("  No restorable version found in the backups or the bucket history.");
  return lines;
}

function versionsJson(name: string, versions: BucketVersions): KeyVersionsJson {
  const describe = ({ revision, writtenAt, bytes }: KeyVersion) => ({ revision, written_at: writtenAt, bytes });
  return {
    type: "key-versions",
    stream: versions.stream,
    keys: versions.keys.map(({ key, current, earlier, hasMore }) => ({
      key,
      current: current ? { ...describe(current), deleted: current.isDeleted } : null,
      versions: earlier.flatMap(({ restoreAt: at, id, ...version }) =>
        at === undefined ? [] : { ...describe(version), at, command: restoreCommand(name, key, id) },
      ),
      more_versions: hasMore || earlier.some(({ restoreAt }) => restoreAt === undefined),
    })),
    more_keys: versions.hasMoreKeys,
    searched_since: versions.searchedSince ?? null,
    unreadable: versions.hasUnreadable,
  };
}
