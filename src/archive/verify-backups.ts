import type { RelightError } from "../errors.ts";
import { isRelightError } from "../errors.ts";
import type { EventContext } from "../system/context.ts";
import { readAccountDirectory } from "./edit/read-account-directory.ts";
import { openArchive } from "./open-archive.ts";
import type { ArchiveVerdict } from "./read/verify-archive.ts";
import { verifyArchive } from "./read/verify-archive.ts";
import { readBackup } from "./read-backup.ts";
import type { StoredStream } from "./stored-stream.ts";

export interface BackupToVerify {
  readonly source: StoredStream;
  /** Why it cannot be opened. */
  readonly error?: RelightError;
}

/** The backups in a path: one stream's, or all of an account's, with those that cannot be opened. */
export async function findBackupsIn(
  path: string,
): Promise<{ readonly backups: readonly BackupToVerify[]; readonly notes: readonly string[] }> {
  const account = await readAccountDirectory(path, { damaged: true });
  if (!account)
    return { backups: (await readBackup(path, { damaged: true })).map((source) => ({ source })), notes: [] };
  const backups = [
    ...account.streams.map(({ stored: source }) => ({ source })),
    ...account.failures.map(({ path: bad, error }) => ({ source: unknownBackup(bad), error })),
  ];
  return { backups, notes: account.notes };
}

/** Damage is a verdict and no error, even if the backup cannot be opened. Each event says how many bytes are read. */
export async function verifyBackup(
  { signal, onEvent }: EventContext<{ readonly stored: StoredStream; readonly bytes: number }>,
  { source, error }: BackupToVerify,
): Promise<ArchiveVerdict> {
  if (error) return unreadable(error);
  try {
    await using opened = await openArchive(source);
    const { stored } = opened;
    return await verifyArchive(stored, signal, (bytes) => onEvent?.({ stored, bytes }));
  } catch (thrown) {
    // A .tgz that cannot be unpacked.
    if (isRelightError(thrown, "ARCHIVE_DAMAGED", "BACKUP_INVALID")) return unreadable(thrown);
    throw thrown;
  }
}

/** Stands for a backup of which only the path is known. */
function unknownBackup(path: string): StoredStream {
  return { stream: "", path, archive: path, archiveBytes: 0, container: "s2", config: undefined, manifest: undefined };
}

function unreadable({ message }: RelightError): ArchiveVerdict {
  const findings = [{ severity: "fatal", message }] as const;
  return { sound: false, findings, report: undefined, readable: undefined, hashed: false };
}
