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
  const middle = `.relight-${await hostMark()}-`;
  const siblings = await readdir(directory).catch((): string[] => []);
  for (const name of siblings) {
    const at = name.lastIndexOf(middle);
    const ours = name.startsWith(".") && at > 0 && (base === undefined || name.slice(1, at) === base);
    const match = ours
      ? /^(\d+)-[0-9a-f]{8}\.partial(?:\.removing|(\.replaced))?$/.exec(name.slice(at + middle.length))
      : null;
    // It may be the only copy of a good backup: keep it unless a complete one is in its place.
    if (match?.[2] !== undefined && !isWhole(join(directory, name.slice(1, at)))) continue;
    // Best effort: a leftover that we cannot delete must not stop the backup.
    if (match && !(await isAlive({ pid: Number(match[1]) }))) {
      await rm(join(directory, name), { recursive: true, force: true }).catch(() => {});
    }
  }
}
