import { readdir, readFile, realpath } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { stateDirectory } from "../../system/state-directory.ts";
import { type PendingRestore, parseNote } from "./pending-restore.ts";

/** The suffix of a note, which lies next to its safety backup. */
const noteEnd = ".bring-back.txt";

export const notePath = (safetyBackup: string): string => `${safetyBackup}${noteEnd}`;

/** The second place for notes, for runs that do not see the directory: `$XDG_STATE_HOME/relight/owed`. */
export function defaultNotesDirectory(environment: NodeJS.ProcessEnv = process.env): string {
  return join(stateDirectory(environment), "owed");
}

/** A restore, and the files that contain its note. */
export interface StoredNote {
  readonly restore: PendingRestore;
  readonly files: readonly string[];
}

/** Reads all notes in `registry`, and in or next to the paths of `near`. Skips files that cannot be read. */
export async function findNotes(registry: string | undefined, near: readonly string[]): Promise<readonly StoredNote[]> {
  const files = new Set(registry === undefined ? [] : await notesIn(registry));
  for (const path of near) {
    const real = await realpath(path).catch(() => resolve(path));
    const parent = dirname(real);
    for (const file of [...(await notesAround(real)), ...(await notesAround(parent))]) files.add(file);
    // For a stream in an account's backup, the notes are next to that directory.
    for (const file of await notesAround(dirname(parent), basename(parent))) files.add(file);
  }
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
async function notesAround(directory: string, base?: string): Promise<string[]> {
  const names = await readdir(directory).catch((): string[] => []);
  const front = base === undefined ? "" : `${base}.before-restore-`;
  const safety = names.filter((name) => name.startsWith(front) && name.includes(".before-restore-"));
  const inside = await Promise.all(
    safety.filter((name) => !name.endsWith(noteEnd)).map((name) => notesIn(join(directory, name))),
  );
  return [...safety.filter((name) => name.endsWith(noteEnd)).map((name) => join(directory, name)), ...inside.flat()];
}

async function notesIn(directory: string): Promise<string[]> {
  const names = await readdir(directory).catch((): string[] => []);
  return names.filter((name) => name.endsWith(noteEnd)).map((name) => join(directory, name));
}
