import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { resolve } from "node:path";
import { asRelightError } from "../../errors.ts";
import type { Ledger } from "../state/ledger.ts";
import { type DirectoryBackup, type FoundBackups, findBackups } from "./find-backups.ts";

/**
 * Adds the backups that earlier runs made in `newBackups`, and those that a pending restore needs. The operator
 * need not name them again. One that cannot be read does not count.
 */
export async function withEarlierBackups(
  given: FoundBackups,
  ledger: Ledger | undefined,
  newBackups: string,
): Promise<FoundBackups> {
  const backups = [...given.backups];
  const refused = [...given.refused];
  const add = async (path: string): Promise<void> => {
    try {
      const found = await findBackups([path]);
      backups.push(
        ...found.backups.map((one): DirectoryBackup => ({ ...one, backup: { ...one.backup, role: "single" } })),
      );
      refused.push(...found.refused);
    } catch (error) {
      refused.push(asRelightError(error).message);
    }
  };
  const names = await readdir(newBackups).catch(() => []);
  if (names.some((name) => !name.startsWith("."))) await add(newBackups);
  for (const { account, name, owed } of ledger?.streams ?? []) {
    if (owed == null) continue;
    const isAwaited = ({ backup }: DirectoryBackup): boolean =>
      backup.stream === name && resolve(backup.path) === owed.backup;
    // The plan names a backup that is not there any more.
    if (!backups.some(isAwaited) && existsSync(owed.backup)) await add(owed.backup);
    const at = backups.findIndex(isAwaited);
    const found = backups[at];
    // A directory does not name its account, and only a manifest has the creation time.
    if (found)
      backups[at] = { ...found, backup: { ...found.backup, account, created: found.backup.created ?? owed.created } };
  }
  return { ...given, backups, refused };
}
