// Backup directories and repositories have separate commands. These functions detect a mix-up.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { isRelightError, RelightError } from "../../errors.ts";
import { backupJsonName } from "../../formats/directory/backup-json.ts";
import { type Hint, hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { isSnapshotName } from "./moments.ts";

export const looksLikePath = (word: string): boolean => /[./~]/.test(word);

/** Whether a directory holds the backup of a stream or an account. Never throws. */
export function isBackupDirectory(path: string): boolean {
  try {
    return ["", ...readdirSync(path)].some((name) => existsSync(join(path, name, backupJsonName)));
  } catch {
    return false;
  }
}

/** The arguments of `relight restore` for a snapshot or stream name that was passed as a directory. */
export function repositoryArguments(scope: string, word: string): readonly string[] {
  if (isSnapshotName(word)) return [word];
  return scope === "stream" ? ["latest", word] : ["latest"];
}

/** Points to `relight restore` if a directory's restore failed because it was given a name or a repository. */
export function withRepositoryHint(error: unknown, scope: "stream" | "account", path: string): unknown {
  if (!isRelightError(error, "BACKUP_NOT_FOUND") || error.context.replaced) return error;
  const hint = repositoryHint(scope, path);
  return hint ? new RelightError(error.code, error.message, { cause: error, context: error.context, hint }) : error;
}

/** It suggests a dry run, because the command lacks typed flags such as --as. */
function repositoryHint(scope: "stream" | "account", path: string): Hint | undefined {
  if (["config", "snapshots"].every((name) => existsSync(join(path, name))))
    return hintWith`This directory is a repository. To preview a restore, run: ${suggested`relight restore latest --dry-run -r ${path}`}`;
  if (looksLikePath(path) || existsSync(path)) return undefined;
  const restore = suggested`relight restore ${repositoryArguments(scope, path)} --dry-run`;
  return hintWith`Specify a backup directory. To preview a restore from a repository instead, run: ${restore}`;
}
