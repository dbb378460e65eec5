import { mkdir, stat } from "node:fs/promises";
import { dirname } from "node:path";

/**
 * Creates a directory and its missing parents, accessible to the owner only. Node's recursive `mkdir` never ends where
 * a file system refuses new directories, such as in /proc. Throws the errors of the file system.
 */
export async function makeDirectory(path: string): Promise<void> {
  try {
    await mkdir(path, { mode: 0o700 });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST" && (await isDirectory(path))) return;
    if (code !== "ENOENT" || dirname(path) === path) throw error;
    // Another writer may have made the parent just now, so it is tried once more either way.
    await makeDirectory(dirname(path));
    await mkdir(path, { mode: 0o700 }).catch(async (again: NodeJS.ErrnoException) => {
      if (again.code !== "EEXIST") throw again;
    });
  }
}

/** Also false if the path does not exist or cannot be read: opening it later gives the reason. */
export async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() ?? false;
}
