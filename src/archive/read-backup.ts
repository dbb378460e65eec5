import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { open, readdir, stat } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { RelightError } from "../errors.ts";
import { archiveNames, type BackupJson, backupJsonName, parseBackupJson } from "../formats/directory/backup-json.ts";
import { type Manifest, manifestName, parseManifest } from "../formats/directory/manifest.ts";
import { savedText } from "../formats/json/read-edited-json.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { StreamConfig } from "../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../jetstream/compared-config.ts";
import { GarbageNudge } from "../system/files/garbage-nudge.ts";
import { fileSystemError, findReplaced, replacedTarget } from "../system/files/staged-directory.ts";
import { isSystemEntry } from "../system/files/system-entries.ts";
import { isSafetyName } from "./safety-name.ts";
import { readStore } from "./store-directory.ts";
import type { StoredStream } from "./stored-stream.ts";

export type { StoredStream } from "./stored-stream.ts";

export interface ReadBackupOptions {
  /** Accept an archive whose size differs from the manifest, to salvage it. */
  readonly damaged?: boolean;
  /** The user passes another configuration, so accept a backup whose own configuration was edited. */
  readonly otherConfig?: boolean;
}

/**
 * Reads the backups at a path: one stream's directory, a directory of several, a `.tgz`, or a single archive.
 * Throws BACKUP_NOT_FOUND, BACKUP_INVALID, FILE_SYSTEM.
 */
export async function readBackup(path: string, options: ReadBackupOptions = {}): Promise<readonly StoredStream[]> {
  let info: Awaited<ReturnType<typeof stat>>;
  try {
    info = await stat(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw fileSystemError(`cannot read ${path}`, error);
    const replaced = await findReplaced(path);
    throw new RelightError("BACKUP_NOT_FOUND", `${path} does not exist`, {
      cause: error,
      context: { path, ...(replaced && { replaced }) },
      hint: replaced
        ? `A backup was interrupted while replacing this directory. The previous backup is at ${replaced}`
        : undefined,
    });
  }
  if (info.isFile()) return [await readSingleFile(path, info.size, options)];
  const names = await readdir(path);
  if (names.includes(backupJsonName)) return [await readStreamDirectory(path, names, options)];
  const { streams, failures } = await readAccountBackup(path, options);
  const [failure] = failures;
  if (failure) throw failure.error;
  return streams;
}

export interface AccountBackupContent {
  readonly streams: readonly StoredStream[];
  /** Directories with an incomplete or damaged backup. */
  readonly failures: readonly { readonly path: string; readonly error: RelightError }[];
  /** Names of safety backups among the others, which are ignored. */
  readonly passedOver: readonly string[];
}

/** Reads a directory of several backups. A damaged one does not hide the others. Throws BACKUP_NOT_FOUND. */
export async function readAccountBackup(path: string, options: ReadBackupOptions = {}): Promise<AccountBackupContent> {
  let names: string[];
  try {
    names = (await readdir(path)).sort();
  } catch (error) {
    throw new RelightError("BACKUP_NOT_FOUND", `${path} is not a readable directory`, {
      cause: error,
      hint: "Specify the backup directory. If the backups are in a compressed file, extract the file first.",
    });
  }
  if (names.includes(backupJsonName))
    return { streams: [await readStreamDirectory(path, names, options)], failures: [], passedOver: [] };
  const streams: StoredStream[] = [];
  const failures: { path: string; error: RelightError }[] = [];
  const { ours, passedOver } = await withoutSafetyBackups(path, names);
  const garbage = new GarbageNudge({ everyBytes: 500 });
  for (const name of ours) {
    garbage.used(1);
    const child = join(path, name);
    if (!statSync(child).isDirectory()) continue;
    const inside = await readdir(child).catch((error: unknown): string[] => {
      // A volume's own folders, such as lost+found, are often closed to us.
      if (isSystemEntry(name)) return [];
      throw error;
    });
    try {
      if (inside.includes(backupJsonName)) streams.push(await readStreamDirectory(child, inside, options));
      else if (inside.some((file) => (archiveNames as readonly string[]).includes(file))) {
        throw new RelightError("BACKUP_INVALID", `${child} is an incomplete backup: ${backupJsonName} is missing`, {
          context: { path: child },
          hint: "Move the incomplete backup to another directory to restore the remaining streams.",
        });
      }
    } catch (error) {
      if (!(error instanceof RelightError)) throw error;
      failures.push({ path: child, error });
    }
  }
  if (streams.length === 0 && failures.length === 0) {
    // This may be a copy of a server's own files.
    const store = await readStore(path);
    if (store.length > 0) return { streams: store, failures, passedOver };
    const configLayout = names.some((name) => /^stream_.*\.json$/.test(name));
    throw new RelightError("BACKUP_NOT_FOUND", `no stream backup found in ${path}`, {
      context: { path },
      hint: configLayout
        ? `This is a configuration backup. Restore it with ${shellCommand`relight account restore ${path}`}`
        : undefined,
    });
  }
  return { streams, failures, passedOver };
}

/**
 * Finds the entries that belong to an account's backup. Older releases put safety backups into the same directory: they
 * are ignored unless there is nothing else. If Relight was killed while it replaced a backup, the old one still has a
 * hidden name.
 */
async function withoutSafetyBackups(
  path: string,
  names: readonly string[],
): Promise<{ readonly ours: readonly string[]; readonly passedOver: readonly string[] }> {
  const visible = names.filter((name) => !name.startsWith("."));
  const targets = new Set(names.flatMap((name) => replacedTarget(name) ?? []));
  const hidden = await Promise.all([...targets].map((target) => findReplaced(join(path, target))));
  const all = [...visible, ...hidden.flatMap((left) => (left === undefined ? [] : [basename(left)]))];
  const safety = visible.filter(isSafetyName);
  if (safety.length === 0) return { ours: all, passedOver: [] };
  const others = all.filter((name) => !safety.includes(name));
  const backups = await Promise.all(others.map((name) => holdsBackup(join(path, name))));
  return backups.includes(true) ? { ours: others, passedOver: safety } : { ours: all, passedOver: [] };
}

/** A note about ignored safety backups. Pure. */
export const passedOverNotes = (names: readonly string[]): readonly string[] =>
  names.length === 0 ? [] : [`ignored safety backups from earlier restores: ${names.join(", ")}`];

const holdsBackup = async (path: string): Promise<boolean> =>
  (await readdir(path).catch((): string[] => [])).includes(backupJsonName);

async function readStreamDirectory(
  path: string,
  names: readonly string[],
  options: ReadBackupOptions,
): Promise<StoredStream> {
  const found = archiveNames.filter((name) => names.includes(name));
  const [name] = found;
  if (name === undefined) {
    throw new RelightError("BACKUP_INVALID", `${path} contains ${backupJsonName} but no archive`, {
      context: { path },
    });
  }
  if (found.length > 1) {
    throw new RelightError("BACKUP_INVALID", `${path} contains two archives: ${found.join(" and ")}`, {
      context: { path },
      hint: `Remove the archive that does not match ${backupJsonName}.`,
    });
  }
  const jsonPath = join(path, backupJsonName);
  // For thousands of small files, the trips to the thread pool would take longer than the reading.
  const json = readFileSync(jsonPath);
  const { config, state } = parseBackupJson(json, jsonPath);
  const manifestPath = join(path, manifestName);
  const manifest = names.includes(manifestName)
    ? parseManifest(savedText(readFileSync(manifestPath), { name: manifestPath, code: "BACKUP_INVALID" }), manifestPath)
    : undefined;
  if (manifest && (manifest.stream !== config.name || manifest.archive.name !== name)) {
    throw new RelightError("BACKUP_INVALID", `${manifestPath} describes a different backup than ${backupJsonName}`, {
      context: { path },
      hint:
        manifest.stream === config.name
          ? `Rename the archive to ${manifest.archive.name}.`
          : `If you edited the stream name, change it back to "${manifest.stream}" and restore with ${shellCommand`--as ${config.name}`}.`,
    });
  }
  const described = manifest?.files.find((file) => file.name === backupJsonName);
  const edited = described !== undefined && described.sha256 !== createHash("sha256").update(json).digest("hex");
  // An editor may have changed only the formatting, so compare the fields.
  const changed = edited && manifest ? otherFields({ config, state }, manifest) : [];
  const fields = options.otherConfig ? changed.filter((field) => field === stateField) : changed;
  if (fields.length > 0) {
    throw new RelightError(
      "BACKUP_INVALID",
      `${jsonPath} was modified after the backup (changed fields: ${fields.join(", ")})`,
      {
        context: { path: jsonPath, fields },
        hint: `To restore with the modified configuration, pass ${shellCommand`--config ${jsonPath}`}. Otherwise, revert the changes to the file.`,
      },
    );
  }
  const archive = join(path, name);
  const { size } = statSync(archive);
  if (manifest && manifest.archive.bytes !== size && !options.damaged) {
    throw new RelightError(
      "ARCHIVE_DAMAGED",
      `${archive} has changed since it was verified: expected ${manifest.archive.bytes} bytes but found ${size}`,
      { context: { path: archive } },
    );
  }
  return {
    stream: config.name,
    path,
    archive,
    archiveBytes: size,
    container: "s2",
    // Prefer the manifest: an edited file may have harmless errors, such as a misspelt field with the value false.
    config: (edited && manifest ? manifest.config : config) as StreamConfig,
    manifest,
    state,
  };
}

/** The name under which changes to the state are reported. */
const stateField = "state";

/** The fields that have changed since the backup was made. */
function otherFields({ config, state }: BackupJson, manifest: Manifest): readonly string[] {
  const fields = differingFields(
    comparedStream(manifest.config as StreamConfig),
    comparedStream(config as StreamConfig),
  );
  return isDeepStrictEqual(state, manifest.state) ? fields : [...fields, stateField];
}

const gzipMagic = Buffer.from([0x1f, 0x8b]);
/** S2 streams start with an identifier chunk: its type, and its length of 6. */
const s2Magic = Buffer.from([0xff, 0x06]);

/** Reads a single file. An archive in a backup's directory is read with the files next to it. */
async function readSingleFile(path: string, size: number, options: ReadBackupOptions): Promise<StoredStream> {
  const file = await open(path, "r");
  const head = Buffer.alloc(2);
  try {
    await file.read(head, 0, 2, 0);
  } finally {
    await file.close();
  }
  if (head.equals(s2Magic)) {
    const beside = await readdir(dirname(path));
    const isArchive = (archiveNames as readonly string[]).includes(basename(path));
    if (isArchive && beside.includes(backupJsonName)) return readStreamDirectory(dirname(path), beside, options);
    return {
      stream: "",
      path,
      archive: path,
      archiveBytes: size,
      container: "s2",
      config: undefined,
      manifest: undefined,
    };
  }
  if (!head.equals(gzipMagic)) {
    throw new RelightError("BACKUP_NOT_FOUND", `${path} is not a stream archive or a .tgz stream backup`, {
      context: { path },
    });
  }
  const stream = /^stream_(.+)\.tgz$/.exec(basename(path))?.[1] ?? "";
  return { stream, path, archive: path, archiveBytes: size, container: "tgz", config: undefined, manifest: undefined };
}
