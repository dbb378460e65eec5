import {
  closeSync,
  fsync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { inParallel } from "../in-parallel.ts";
import { partialName } from "./dead-leftovers.ts";
import { syncDirectory } from "./staged-directory.ts";

/** A directory of a few small files. */
export interface SmallDirectory {
  readonly name: string;
  readonly files: readonly { readonly name: string; readonly content: Uint8Array }[];
}

export interface PlaceOptions {
  /** Replace an existing directory if it holds one of these files. Default: never replace. */
  readonly replaceWith?: readonly string[];
}

interface Staged {
  readonly directory: SmallDirectory;
  readonly path: string;
}

/** How many flushes run together: the disk then flushes its cache once for all of them. */
const flushConcurrency = 8;
const flush = promisify(fsync);

/**
 * Places many small directories in `parent`, each completely or not at all, as StagedDirectory does for one. It writes
 * and reads back all of them, makes them durable together, and only then renames them. Returns the names that are
 * durably in place.
 *
 * Blocks the thread while it writes.
 */
export async function placeDirectories(
  parent: string,
  directories: readonly SmallDirectory[],
  options: PlaceOptions = {},
): Promise<string[]> {
  const staged: Staged[] = [];
  for (const directory of directories) {
    const path = join(parent, await partialName(directory.name));
    if (attempt(path, () => stage(path, directory))) staged.push({ directory, path });
  }
  const durable = new Set(staged);
  await inParallel(staged, flushConcurrency, async (one) => {
    try {
      for (const { name } of one.directory.files) await flushFile(join(one.path, name));
      await syncDirectory(one.path);
    } catch {
      durable.delete(one);
      rmSync(one.path, { recursive: true, force: true });
    }
  });
  const moved: { readonly name: string; readonly path: string; readonly old: string | undefined }[] = [];
  for (const { directory, path } of durable) {
    const { name } = directory;
    attempt(path, () => moved.push({ name, path, old: moveIntoPlace(path, join(parent, name), options) }));
  }
  try {
    await syncDirectory(parent);
  } catch {
    // They may not survive a power cut, so restore the state from before.
    for (const { name, path, old } of moved) {
      renameSync(join(parent, name), path);
      if (old !== undefined) renameSync(old, join(parent, name));
      rmSync(path, { recursive: true, force: true });
    }
    return [];
  }
  for (const { old } of moved) if (old !== undefined) rmSync(old, { recursive: true, force: true });
  return moved.map(({ name }) => name);
}

/** False if `work` fails; the staged files are then removed. */
function attempt(path: string, work: () => void): boolean {
  try {
    work();
    return true;
  } catch {
    rmSync(path, { recursive: true, force: true });
    return false;
  }
}

function stage(path: string, { files }: SmallDirectory): void {
  mkdirSync(path, { mode: 0o700 });
  for (const { name, content } of files) {
    const file = join(path, name);
    writeFileSync(file, content, { flag: "wx", mode: 0o600 });
    if (!readFileSync(file).equals(content)) throw new Error(`read-back verification failed for ${file}`);
  }
}

async function flushFile(path: string): Promise<void> {
  const file = openSync(path, "r+");
  try {
    await flush(file);
  } finally {
    closeSync(file);
  }
}

/** Returns the new place of the directory that was there before. */
function moveIntoPlace(path: string, target: string, { replaceWith = [] }: PlaceOptions): string | undefined {
  try {
    renameSync(path, target);
    return undefined;
  } catch (error) {
    if (!readdirSync(target).some((name) => replaceWith.includes(name))) throw error;
  }
  // The names are those of StagedDirectory, so the next run also cleans up after a killed one.
  const aside = `${path}.replaced`;
  renameSync(target, aside);
  try {
    renameSync(path, target);
  } catch (error) {
    renameSync(aside, target);
    throw error;
  }
  const removing = `${path}.removing`;
  renameSync(aside, removing);
  return removing;
}
