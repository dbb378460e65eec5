import { readdir, stat } from "node:fs/promises";
import { basename, join } from "node:path";
import { isRelightError, type RelightError } from "../../errors.ts";
import { backupJsonName } from "../../formats/directory/backup-json.ts";
import { configFileName } from "../../formats/directory/config-layout.ts";
import { isDirectory } from "../../system/files/make-directory.ts";
import { replacedTarget } from "../../system/files/staged-directory.ts";
import { passedOverNotes, type ReadBackupOptions, readAccountBackup, type StoredStream } from "../read-backup.ts";
import { isConfigurationLayout, readConfiguration } from "../read-configuration.ts";

export interface AccountStream {
  /** Name of its directory, or of the stream. */
  readonly name: string;
  readonly stored: StoredStream;
  /** Consumers with a configuration file next to the data. */
  readonly consumers: readonly string[];
}

/** The content of a directory with several backups, in either layout. */
export interface AccountDirectory {
  readonly streams: readonly AccountStream[];
  readonly failures: readonly { readonly path: string; readonly error: RelightError }[];
  /** Notes about files that cannot be converted. */
  readonly notes: readonly string[];
}

/**
 * Reads a directory with the backups of several streams: one directory for each, or the older CLI's files. A damaged
 * one does not hide the others. Undefined if this is the backup of a single stream. Throws BACKUP_NOT_FOUND.
 */
export async function readAccountDirectory(
  path: string,
  options: ReadBackupOptions = {},
): Promise<AccountDirectory | undefined> {
  if (!(await isDirectory(path))) return undefined;
  const names = await readdir(path);
  if (names.includes(backupJsonName)) return undefined;
  if ((await isConfigurationLayout(path)) || names.some(isData)) return readFiles(path, names.sort());
  const { streams, failures, passedOver } = await readAccountBackup(path, options);
  const nameOf = (directory: string): string => replacedTarget(basename(directory)) ?? basename(directory);
  return {
    streams: streams.map((stored) => ({ name: nameOf(stored.path), stored, consumers: [] })),
    failures,
    notes: passedOverNotes(passedOver),
  };
}

const isData = (name: string): boolean => /^stream_.+\.tgz$/.test(name);

/** Reads the .tgz files to convert, and the configuration files that belong to them. */
async function readFiles(path: string, names: readonly string[]): Promise<AccountDirectory> {
  const streams: AccountStream[] = [];
  const failures: { path: string; error: RelightError }[] = [];
  const notes: string[] = [];
  let described: Awaited<ReturnType<typeof readConfiguration>>["streams"] = [];
  try {
    const read = await readConfiguration(path);
    described = read.streams;
    notes.push(...read.notes);
  } catch (error) {
    if (!isRelightError(error)) throw error;
    failures.push({ path, error });
  }
  for (const { stream, config, consumers, data } of described) {
    const own = consumers.map(({ name }) => name);
    if (data) streams.push({ name: stream, stored: { ...data, config }, consumers: own });
    else notes.push(`cannot convert "${stream}": the backup contains only the stream configuration`);
  }
  for (const name of names.filter(isData)) {
    const stream = name.slice("stream_".length, -".tgz".length);
    if (streams.some(({ stored }) => configFileName.data(stored.stream) === name)) continue;
    const archive = join(path, name);
    const { size } = await stat(archive);
    const stored = { stream, path: archive, archive, archiveBytes: size, container: "tgz" } as const;
    streams.push({ name: stream, stored: { ...stored, config: undefined, manifest: undefined }, consumers: [] });
  }
  return { streams, failures, notes };
}
