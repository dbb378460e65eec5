import { randomBytes } from "node:crypto";
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { hostMark, isAlive } from "../process-mark.ts";

/**
 * Names of temporary directories that name their owner: `.orders.relight-<host>-<pid>-<random>.partial`. A killed
 * process leaves its directory behind; the next one that writes to the same place removes it.
 */
export async function partialName(base: string): Promise<string> {
  return `.${base}.relight-${await hostMark()}-${process.pid}-${randomBytes(4).toString("hex")}.partial`;
}

/**
 * Removes what dead processes of this machine left beside `base`, or beside any name. Leftovers of other machines
 * (shared disks) and other containers stay, as their processes may still be writing.
 */
export async function removeDeadLeftovers(
  directory: string,
  base?: string,
  isWhole: (target: string) => boolean = () => false,
): Promise<void> {
  const hostTag = `.relight-${await hostMark()}-`;
  for (const name of await readdir(directory).catch((): string[] => [])) {
    const leftover = parseLeftover(name, hostTag);
    if (!leftover || (base !== undefined && leftover.base !== base)) continue;
    // A replaced directory may be the only copy of a good backup: keep it unless a complete one is in its place.
    if (leftover.isReplaced && !isWhole(join(directory, leftover.base))) continue;
    if (await isAlive({ pid: leftover.pid })) continue;
    // Best effort: a leftover that we cannot delete must not stop the backup.
    await rm(join(directory, name), { recursive: true, force: true }).catch(() => {});
  }
}

/** Parses a {@link partialName} of this host, with an optional ".removing" or ".replaced" suffix. */
function parseLeftover(name: string, hostTag: string) {
  const tagIndex = name.lastIndexOf(hostTag);
  if (!name.startsWith(".") || tagIndex <= 0) return undefined;
  const match = /^(\d+)-[0-9a-f]{8}\.partial(\.removing|\.replaced)?$/.exec(name.slice(tagIndex + hostTag.length));
  if (!match) return undefined;
  return { base: name.slice(1, tagIndex), pid: Number(match[1]), isReplaced: match[2] === ".replaced" };
}
