import { constants } from "node:fs";
import { type FileHandle, open, stat } from "node:fs/promises";
import { join } from "node:path";

/** The owner, group and mode for a new file of a repository. */
export interface DiskAccess {
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
}

/**
 * New files are like the repository's `config`, so that a command run with sudo leaves nothing that the agent cannot
 * read. Throws the errors of the file system.
 */
export async function accessOf(directory: string): Promise<DiskAccess> {
  const root = await stat(directory);
  const config = await stat(join(directory, "config")).catch(() => undefined);
  // Every umask gives modes such as 755. Only others, such as 750 and 2775, show that a group is meant to have access.
  const isShared = (root.mode & 0o007) === 0 || (root.mode & 0o022) === 0o020;
  const ofGroup = isShared ? root.mode & 0o060 : 0;
  return {
    uid: config?.uid || root.uid,
    gid: (ofGroup === 0 && config?.gid) || root.gid,
    mode: 0o600 | ofGroup | ((config?.mode ?? 0) & 0o066),
  };
}

/**
 * Whether a file that this process creates in the folder with mode 600 has this access already. Its group is that of the
 * process or of the folder, depending on the system. Throws the errors of the file system.
 */
export async function isDefaultAccess(folder: string, { uid, gid, mode }: DiskAccess): Promise<boolean> {
  if (mode !== 0o600 || uid !== process.geteuid?.() || gid !== process.getegid?.()) return false;
  return gid === (await stat(folder)).gid;
}

/** Best effort: only root may give a file away, and some file systems have no owners. */
export async function giveAccess(file: FileHandle, { uid, gid, mode }: DiskAccess): Promise<void> {
  await file.chown(uid, gid).catch(() => file.chown(-1, gid).catch(() => {}));
  await file.chmod(mode).catch(() => {});
}

/** The same for a new folder. Whoever may read its files may enter it. */
export async function giveFolderAccess(path: string, access: DiskAccess): Promise<void> {
  // Root must not follow a link that somebody has put in the folder's place.
  await using folder = await open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW).catch(() => undefined);
  if (folder === undefined) return;
  const setGroupId = (await folder.stat()).mode & 0o2000;
  await giveAccess(folder, { ...access, mode: access.mode | ((access.mode & 0o444) >> 2) | setGroupId });
}
