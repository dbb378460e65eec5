import { readdir, readFile, realpath } from "node:fs/promises";
import { basename, dirname, join, resolve, sep } from "node:path";
import { backupJsonName } from "../../../formats/directory/backup-json.ts";
import { findStatePath } from "../../../system/state-directory.ts";
import { type PendingRestore, parseNote } from "./pending-restore.ts";

/** The suffix of a note, which lies next to its safety backup. */
const noteEnd = ".bring-back.txt";

export const notePath = (safetyBackup: string): string => `${safetyBackup}${noteEnd}`;

/** The second place for notes, for runs that do not see the directory: `$XDG_STATE_HOME/relight/owed`. */
export function defaultNotesDirectory(environment: NodeJS.ProcessEnv = process.env): string | undefined {
  return findStatePath("owed", environment);
}

/** A restore, and the files that contain its note. */
export interface StoredNote {
  readonly restore: PendingRestore;
  readonly files: readonly string[];
}

/**
 * Reads all notes in `folders`, and in or next to the paths of `near`, but not the files of `except`. Skips files that cannot be read.
 *
 * `backups` collects the directories that are the backup of one stream, and so hold no notes. A caller that asks often
 * passes the same set, or each call would list one directory for every stream that was ever replaced.
 */
export async function findNotes(
  folders: readonly (string | undefined)[],
  near: readonly string[],
  backups = new Set<string>(),
  except: ReadonlySet<string> = new Set(),
): Promise<readonly StoredNote[]> {
  const around = async (path: string): Promise<string[][]> => {
    const real = await realpath(path).catch(() => resolve(path));
    const parent = dirname(real);
    return await Promise.all([
      notesAround(real, backups),
      notesAround(parent, backups),
      // For a stream in an account's backup, the notes are next to that directory.
      notesAround(dirname(parent), backups, basename(parent)),
    ]);
  };
  const lists = await Promise.all([
    ...folders.map((one) => (one === undefined ? [] : notesIn(resolve(one), backups))),
    ...near.map(around),
  ]);
  const files = new Set(lists.flat(2).filter((file) => !except.has(file)));
  const found = new Map<string, { readonly restore: PendingRestore; readonly files: string[] }>();
  for (const file of files) {
    const restore = parseNote(await readFile(file, "utf8").catch(() => ""));
    if (!restore) continue;
    const known = found.get(restore.id);
    if (known) known.files.push(file);
    else found.set(restore.id, { restore, files: [file] });
  }
  return [...found.values()];
}

/** Notes in a directory and in its directories of safety backups. `base`: only for backups with this name. */
async function notesAround(directory: string, backups: Set<string>, base?: string): Promise<string[]> {
  const names = await readdir(directory).catch((): string[] => []);
  const front = base === undefined ? "" : `${base}.before-restore-`;
  const safety = names.filter((name) => name.startsWith(front) && name.includes(".before-restore-"));
  const folders = safety.flatMap((name) => (name.endsWith(noteEnd) ? [] : `${directory}${sep}${name}`));
  const inside = await Promise.all(folders.filter((one) => !backups.has(one)).map((one) => notesIn(one, backups)));
  return [...safety.filter((name) => name.endsWith(noteEnd)).map((name) => join(directory, name)), ...inside.flat()];
}

async function notesIn(directory: string, backups: Set<string>): Promise<string[]> {
  if (backups.has(directory)) return [];
  const names = await readdir(directory).catch((): string[] => []);
  if (names.includes(backupJsonName)) backups.add(directory);
  return names.filter((name) => name.endsWith(noteEnd)).map((name) => join(directory, name));
}
