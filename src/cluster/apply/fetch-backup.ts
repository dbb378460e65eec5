import { mkdir, readdir, rm, utimes } from "node:fs/promises";
import { join, resolve } from "node:path";
import { proveArchive } from "../../archive/prove-archive.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { RelightError } from "../../errors.ts";
import { exportStream } from "../../source/export-stream.ts";
import { fileSystemError } from "../../system/files/file-system-error.ts";
import type { Ledger } from "../state/ledger.ts";
import { type DirectoryBackup, provenBy } from "./find-backups.ts";
import type { RepositoryBackup } from "./find-in-repository.ts";

/**
 * Copies a backup from its repository into `directory`, and proves the copy. A restore that is pending then depends on
 * no network, key or prune. Throws what reading the repository and proving an archive throw, and FILE_SYSTEM.
 */
export async function fetchBackup(
  { repository, entry, backup }: RepositoryBackup,
  directory: string,
  signal: AbortSignal | undefined,
): Promise<DirectoryBackup> {
  // The copies are not encrypted.
  await mkdir(directory, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
    throw fileSystemError(`cannot create ${directory}`, error);
  });
  const path = resolve(directory, `${entry.record.pack}-${entry.record.offset}`);
  await exportStream(repository, { entry }, path, { force: true, signal });
  const [stored] = await readBackup(path);
  if (stored === undefined) throw new RelightError("INTERNAL", `${path} was written, and holds no backup`);
  // The copy has no manifest, so the next run takes its time from the file.
  await utimes(stored.archive, new Date(), new Date(backup.takenAt));
  const { facts } = await proveArchive(stored, { signal });
  return provenBy({ backup: { ...backup, path }, cluster: null, stored }, facts, stored.config);
}

/** Deletes the copies that no pending restore needs. Never throws: the next run deletes what stays. */
export async function dropFetched(directory: string, ledger: Ledger | undefined): Promise<void> {
  const needed = new Set(ledger?.streams.flatMap(({ owed }) => owed?.backup ?? []));
  for (const name of await readdir(directory).catch(() => [])) {
    if (needed.has(resolve(directory, name))) continue;
    await rm(join(directory, name), { recursive: true, force: true }).catch(() => {});
  }
}
