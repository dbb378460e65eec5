import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { resolve } from "node:path";
import { asRelightError } from "../../errors.ts";
import type { Ledger } from "../state/ledger.ts";
import { type BackupCovers, type FoundCover, readBackupCovers } from "./read-backup-covers.ts";

/**
 * Adds the backups that earlier runs made in `newBackups`, and those that they still owe a restore from. The operator
 * need not name them again. One that cannot be read does not count.
 */
export async function withEarlierBackups(
  given: BackupCovers,
  ledger: Ledger | undefined,
  newBackups: string,
): Promise<BackupCovers> {
  const covers = [...given.covers];
  const refused = [...given.refused];
  const add = async (path: string): Promise<void> => {
    try {
      const found = await readBackupCovers([path]);
      covers.push(...found.covers.map((one): FoundCover => ({ ...one, cover: { ...one.cover, role: "single" } })));
      refused.push(...found.refused);
    } catch (error) {
      refused.push(asRelightError(error).message);
    }
  };
  const names = await readdir(newBackups).catch(() => []);
  if (names.some((name) => !name.startsWith("."))) await add(newBackups);
  for (const { account, name, owed } of ledger?.streams ?? []) {
    if (owed == null) continue;
    const isOwed = ({ cover }: FoundCover): boolean => cover.stream === name && resolve(cover.path) === owed.backup;
    // The plan names a backup that is not there any more.
    if (!covers.some(isOwed) && existsSync(owed.backup)) await add(owed.backup);
    const at = covers.findIndex(isOwed);
    const found = covers[at];
    // A directory does not name its account, and only a manifest has the creation time.
    if (found)
      covers[at] = { ...found, cover: { ...found.cover, account, created: found.cover.created ?? owed.created } };
  }
  return { ...given, covers, refused };
}
