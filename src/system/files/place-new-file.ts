import { link, lstat, mkdir, readdir, rename, rm, rmdir } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { systemClock } from "../clock.ts";

/** What `link` answers on volumes without hard links. Windows turns its "invalid function" into EISDIR. */
const noLinks = [
  "EPERM",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EMLINK",
  "EXDEV",
  "EINVAL",
  "EACCES",
  "EISDIR",
  "EIO",
  "UNKNOWN",
];

const pauseMs = 20;
/** A writer that has not left the gate after this many pauses has probably been killed. */
const patience = 50;
const attempts = 20 * patience;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? "";

/**
 * Gives a complete file the name `path`, unless that name is taken. Returns whether it did. Nobody ever sees a part of
 * the file under that name, and of several processes at most one succeeds.
 *
 * `staged` must have a unique name in the same directory. The caller removes it afterwards, if it is still there.
 * Throws the errors of the file system.
 */
export async function placeNewFile(staged: string, path: string): Promise<boolean> {
  try {
    // Unlike a rename, a link never replaces an existing file.
    await link(staged, path);
    return true;
  } catch (error) {
    if (codeOf(error) === "EEXIST") return false;
    if (!noLinks.includes(codeOf(error))) throw error;
  }
  return await placeThroughGate(staged, path);
}

/**
 * A directory cannot be renamed over one that holds a file. So only one file at a time is in the gate, a directory
 * beside `path`, and only from there is it renamed to `path`. The file of a killed or sleeping writer is simply removed
 * from the gate: if that writer wakes up, its rename finds nothing to move.
 */
async function placeThroughGate(staged: string, path: string): Promise<boolean> {
  const gate = join(dirname(path), `.${basename(path)}.gate.partial`);
  const carrier = `${staged}.gate.partial`;
  const name = basename(staged);
  try {
    let waited = 0;
    for (let attempt = 1; ; attempt++) {
      try {
        if (!(await exists(carrier))) await mkdir(carrier);
        if (await exists(staged)) await rename(staged, join(carrier, name));
        await rename(carrier, gate);
        const isFree = !(await exists(path));
        await rename(join(gate, name), isFree ? path : staged);
        return isFree;
      } catch (error) {
        // Systems differ in what they answer for a gate that is in use.
        const isInUse = ["ENOTEMPTY", "EEXIST", "ENOENT"].includes(codeOf(error)) || (await exists(gate));
        if (!isInUse || attempt === attempts || !(await exists(dirname(path)))) throw error;
      }
      await systemClock.sleep(pauseMs);
      await clearGate(gate, ++waited % patience === 0);
    }
  } finally {
    // The caller gets its file back, or what is left of it is removed.
    await rename(join(carrier, name), staged).catch(() => {});
    await rm(carrier, { recursive: true, force: true }).catch(() => {});
    await clearGate(gate, false);
  }
}

/** Removes the gate if it is empty. With `evicts`, its file goes back to where its writer has staged it. Best effort. */
async function clearGate(gate: string, evicts: boolean): Promise<void> {
  for (const name of evicts ? await readdir(gate).catch((): string[] => []) : []) {
    await rename(join(gate, name), join(dirname(gate), name)).catch(() => {});
  }
  await rmdir(gate).catch(() => {});
}

async function exists(path: string): Promise<boolean> {
  try {
    await lstat(path);
    return true;
  } catch (error) {
    if (codeOf(error) === "ENOENT") return false;
    throw error;
  }
}
