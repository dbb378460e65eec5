// A program in a directory that another user controls would run with our rights. That happens when `sudo` keeps HOME.
import type { Stats } from "node:fs";
import { stat } from "node:fs/promises";
import { dirname, resolve } from "node:path";

export interface User {
  readonly uid: number;
  readonly groups: readonly number[];
}

/** Why somebody other than `user` and root can change a file or a directory. Undefined if nobody can. */
export function whyForeign({ uid, gid, mode }: Pick<Stats, "uid" | "gid" | "mode">, user: User): string | undefined {
  if (uid !== user.uid && uid !== 0) return `is owned by another user (uid ${uid})`;
  // A umask of 002, and Kubernetes' fsGroup, let the user's own group write.
  const isOpen = (mode & 0o002) !== 0 || ((mode & 0o020) !== 0 && !user.groups.includes(gid));
  return isOpen ? "is writable by other users" : undefined;
}

/** Names the first of these paths that exists and that another user can change, with the reason. */
export async function findForeign(paths: readonly string[]): Promise<string | undefined> {
  // Windows has no such owners and modes. Its profile directories are closed to other users.
  if (!process.geteuid || !process.getgroups) return undefined;
  const user = { uid: process.geteuid(), groups: process.getgroups() };
  for (const path of paths) {
    const status = await stat(path).catch(() => undefined);
    const why = status && whyForeign(status, user);
    if (why) return `${path} ${why}`;
  }
  return undefined;
}

/**
 * For root, names the directory of another user that `path` is or lies in. That user can replace all below it at any
 * time, and could not remove what root creates there.
 */
export async function findForeignAbove(path: string): Promise<string | undefined> {
  if (process.geteuid?.() !== 0) return undefined;
  for (let directory = resolve(path); directory !== dirname(directory); directory = dirname(directory)) {
    const uid = (await stat(directory).catch(() => undefined))?.uid ?? 0;
    if (uid !== 0) return `${directory} is owned by another user (uid ${uid})`;
  }
  return undefined;
}

/** Go and pip take settings, sources and compiled code from these directories. */
const toolDirectories = ["HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME", "GOPATH", "GOCACHE", "GOMODCACHE"];

/** The environment for the tools that fetch a server: for root, without the directories of other users. */
export async function withoutForeignDirectories(env: NodeJS.ProcessEnv): Promise<NodeJS.ProcessEnv> {
  const own = { ...env };
  for (const name of toolDirectories) {
    const directory = env[name];
    if (directory && (await findForeignAbove(directory))) delete own[name];
  }
  return own;
}
