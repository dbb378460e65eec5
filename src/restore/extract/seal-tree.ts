import { chmod, chown, open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { inParallel } from "../../in-parallel.ts";
import { syncDirectory } from "../../system/files/staged-directory.ts";

/** How many files to sync in parallel: a stream with many consumers has many small files. */
const atOnce = 8;

export type Owner = { readonly uid: number; readonly gid: number } | undefined;

/**
 * Syncs a directory and its content to disk, and sets the modes that nats-server uses (0700 and 0600, regardless of the
 * umask) and the owner, if there is one. Throws errors of the file system.
 */
export async function sealTree(directory: string, owner: Owner): Promise<void> {
  await inParallel(await readdir(directory, { withFileTypes: true }), atOnce, (entry) => {
    const path = join(directory, entry.name);
    return entry.isDirectory() ? sealTree(path, owner) : sealFile(path, owner);
  });
  await sealDirectory(directory, owner);
}

async function sealFile(path: string, owner: Owner): Promise<void> {
  if (owner) await chown(path, owner.uid, owner.gid);
  const file = await open(path, "r+");
  try {
    await file.chmod(0o600);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The same for a directory without its content. */
export async function sealDirectory(path: string, owner: Owner): Promise<void> {
  await chmod(path, 0o700);
  if (owner) await chown(path, owner.uid, owner.gid);
  await syncDirectory(path);
}
