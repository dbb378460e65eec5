import { createHash } from "node:crypto";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { readAccountDirectory } from "../../archive/edit/read-account-directory.ts";
import { readBackup, type StoredStream } from "../../archive/read-backup.ts";
import { isRelightError, type RelightError } from "../../errors.ts";
import { backupJsonName } from "../../formats/directory/backup-json.ts";
import { snapshotId } from "../../repository/snapshots/snapshot.ts";
import { newestTime } from "../../time/newest-time.ts";

/** A stream's backup on disk, and when it was made; RFC 3339. */
export interface TimedStream {
  readonly stored: StoredStream;
  readonly takenAt: string;
}

/** Backups that become one snapshot. */
export interface StoredSet {
  readonly path: string;
  readonly streams: readonly TimedStream[];
  /** Backups in the directory that cannot be read. */
  readonly failures: readonly { readonly path: string; readonly error: RelightError }[];
}

/** The maximum depth of the search in nested directories. */
const maxLevels = 4;

/** Reads a stream backup, an account backup, or a directory of such backups. Throws the errors of `readBackup`. */
export async function readStoredSets(path: string, levels = maxLevels): Promise<readonly StoredSet[]> {
  let missing: unknown;
  const found = await readOwnSets(path).catch((error: unknown) => {
    missing = error;
    return [...unlessEmpty(error)];
  });
  // A copy of a server's own files was read as a whole.
  const isStore = found.some(({ streams }) => streams.some(({ stored }) => stored.container === "store"));
  for (const directory of isStore || levels === 1 ? [] : await accountsIn(path)) {
    found.push(...(await readStoredSets(directory, levels - 1).catch(unlessEmpty)));
  }
  if (found.length === 0) throw missing;
  return found;
}

async function readOwnSets(path: string): Promise<StoredSet[]> {
  const account = await readAccountDirectory(path);
  const stored = account ? account.streams.map((one) => one.stored) : await readBackup(path);
  const streams = await Promise.all(stored.map(async (one) => ({ stored: one, takenAt: await timeOf(one) })));
  const failures = account?.failures ?? [];
  if (new Set(stored.map(({ stream }) => stream)).size === stored.length) return [{ path, streams, failures }];
  // A snapshot holds each stream once, so several backups of one stream become separate snapshots.
  const alone = streams.map((one) => ({ path: one.stored.path, streams: [one], failures: [] }));
  return failures.length > 0 ? [...alone, { path, streams: [], failures }] : alone;
}

/** Lists the subdirectories that are not stream backups but may contain some. */
async function accountsIn(path: string): Promise<readonly string[]> {
  const entries = await readdir(path, { withFileTypes: true }).catch(() => []);
  if (entries.some(({ name }) => name === backupJsonName)) return [];
  const directories = entries.filter((entry) => entry.isDirectory() && !entry.name.startsWith("."));
  const found = directories.map(async ({ name }) => {
    const names = await readdir(join(path, name)).catch((): string[] => []);
    return names.includes(backupJsonName) ? [] : [join(path, name)];
  });
  return (await Promise.all(found)).flat().sort();
}

function unlessEmpty(error: unknown): readonly StoredSet[] {
  if (isRelightError(error, "BACKUP_NOT_FOUND")) return [];
  throw error;
}

/** Returns when the backup began. The `nats` CLI records no time, so the last file's time is used instead. */
async function timeOf({ manifest, path, archive, state }: StoredStream): Promise<string> {
  if (manifest) return new Date(manifest.times.started).toISOString();
  const { mtime } = await stat(join(path, backupJsonName)).catch(() => stat(archive));
  const last = Date.parse(String(state?.last_ts));
  // Copying may have changed the file's time, but a backup cannot be older than its messages.
  return new Date(Math.max(mtime.getTime(), Number.isNaN(last) ? 0 : last)).toISOString();
}

/** The same backups always have the same id, so that they are not imported twice. */
export function idOfSet(account: string, streams: readonly TimedStream[]): string {
  const known = streams.map(({ stored, takenAt }) => [stored.stream, stored.archiveBytes, takenAt]).sort();
  const hash = createHash("sha256")
    .update(JSON.stringify([account, known]))
    .digest("hex");
  return snapshotId(new Date(timeOfSet(streams)), hash.slice(0, 8));
}

/** Returns the time of the newest backup. */
export const timeOfSet = (streams: readonly TimedStream[]): string => newestTime(streams.map(({ takenAt }) => takenAt));
