import { existsSync } from "node:fs";
import { readdir, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { withUnarchived } from "../../archive/prove-archive.ts";
import type { StoredStream } from "../../archive/read-backup.ts";
import { asRelightError } from "../../errors.ts";
import type { ArchiveFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Repository } from "../../repository/repository.ts";
import { isDirectory } from "../../system/files/make-directory.ts";
import { toStreamSettings } from "../observe/describe-stream.ts";
import type { BackedUpConsumer, UsableBackup } from "../plan/plan-request.ts";
import type { Ledger } from "../state/ledger.ts";
import { findInRepository, type RepositoryBackup } from "./find-in-repository.ts";

/** The backups that `--backups` and `--repository` offer to a plan. */
export interface FoundBackups {
  readonly backups: readonly DirectoryBackup[];
  readonly inRepository?: readonly RepositoryBackup[];
  /** Backups that cannot be used, with the reasons. */
  readonly refused: readonly string[];
}

export interface DirectoryBackup {
  readonly backup: UsableBackup;
  /** The cluster where the backup was made. Null if the backup does not say. */
  readonly cluster: string | null;
  /** The stored stream behind it. */
  readonly stored: StoredStream;
  /** What its archive holds, if there is no manifest and the archive was read. */
  readonly facts?: ArchiveFacts;
}

/**
 * Reads which streams could be restored from account directories of both layouts and from backups of single streams. A
 * backup counts as proven if it has a manifest and the archive that the manifest describes. `proveBackups` reads the
 * others when they may be needed.
 *
 * Throws BACKUP_NOT_FOUND, BACKUP_INVALID, ARCHIVE_DAMAGED, FILE_SYSTEM if a path as a whole is unusable, and what
 * reading the repository throws.
 */
export async function findBackups(paths: readonly string[], repository?: Repository): Promise<FoundBackups> {
  const backups: DirectoryBackup[] = [];
  const refused: string[] = [];
  for (const path of paths) {
    const { streams, failures } = await listStoredStreams(path);
    refused.push(...failures);
    for (const stored of streams) {
      if (stored.manifest?.edit !== undefined) {
        refused.push(`${stored.path} (${stored.stream}): the backup is an edited copy and may be incomplete`);
        continue;
      }
      const directory = await describeBackup(stored);
      backups.push(stored.path === path ? asSingleStreamBackup(directory) : directory);
    }
  }
  if (repository === undefined) return { backups, refused };
  const fromRepository = await findInRepository(repository);
  return { backups, inRepository: fromRepository.backups, refused: [...refused, ...fromRepository.refused] };
}

async function listStoredStreams(
  path: string,
): Promise<{ readonly streams: readonly StoredStream[]; readonly failures: readonly string[] }> {
  const { readAccountBackup, readBackup } = await import("../../archive/read-backup.ts");
  const { isConfigurationLayout, readConfiguration } = await import("../../archive/read-configuration.ts");
  // `readBackup` throws the error for a missing path.
  if (!(await isDirectory(path))) return { streams: await readBackup(path), failures: [] };
  if (await isConfigurationLayout(path)) {
    const { streams } = await readConfiguration(path);
    return {
      streams: streams.flatMap(({ data }) => (data ? [data] : [])),
      failures: streams
        .filter(({ data }) => data === undefined)
        .map(({ stream }) => `${path} (${stream}): the backup contains only the configuration, not the messages`),
    };
  }
  const { streams, failures } = await readAccountBackup(path);
  return {
    streams,
    failures: failures.map(({ path: failedPath, error }) =>
      error.message.includes(failedPath) ? error.message : `${failedPath}: ${error.message}`,
    ),
  };
}

/** Names of the streams that have a backup. */
export const backedUpStreamKeys = ({ backups, inRepository = [] }: FoundBackups): readonly string[] =>
  [...backups, ...inRepository].map(({ backup }) => backup.stream);

/** The consumers as they are restored. Their leaders may have reported later positions. */
export function consumersOf({ consumers, format }: ArchiveFacts): readonly BackedUpConsumer[] {
  return consumers.map(({ name, config, state }) => {
    // A server reads no position from a v1 archive for a consumer in memory.
    const losesPosition = format === "v1" && config.mem_storage === true;
    return { name, ackFloor: losesPosition ? 0 : (state?.ack_floor.stream_seq ?? 0) };
  });
}

/** Describes a stored stream without reading its archive. */
async function describeBackup(stored: StoredStream): Promise<DirectoryBackup> {
  const { stream, path, manifest, config, state } = stored;
  const backup: UsableBackup = {
    // Neither the manifest nor the `nats` CLI records the stream's account.
    account: null,
    stream,
    path,
    created: stored.created ?? null,
    takenAt: (await stat(stored.archive)).mtime.toISOString(),
    lastSeq: numberOrZero(state?.last_seq),
    messages: numberOrZero(state?.messages),
    consumers: null,
    settings: config ? toStreamSettings(config) : null,
    proven: false,
  };
  if (manifest === undefined) return { cluster: null, stored, backup };
  const { content, server, times, created = null } = manifest;
  const proven = {
    ...backup,
    created,
    takenAt: times.started,
    settings: toStreamSettings(manifest.config as StreamConfig),
  };
  return { cluster: server?.cluster ?? null, stored, backup: withFacts(proven, withUnarchived(content, manifest)) };
}

const numberOrZero = (value: unknown): number => (typeof value === "number" ? value : 0);

/** A backup without a manifest, after its archive was read in full. */
export function provenBy(
  directory: DirectoryBackup,
  facts: ArchiveFacts,
  config: StreamConfig | undefined,
): DirectoryBackup {
  const { backup, stored } = directory;
  const created = facts.inside?.created ?? backup.created;
  const settings = backup.settings ?? (config ? toStreamSettings(config) : null);
  return {
    ...directory,
    facts,
    stored: { ...stored, config },
    backup: withFacts({ ...backup, created, settings }, facts),
  };
}

const withFacts = (backup: UsableBackup, content: ArchiveFacts): UsableBackup => ({
  ...backup,
  lastSeq: content.streamLastSequence,
  messages: content.messages,
  consumers: consumersOf(content),
  trace: {
    messages: content.messages,
    firstSeq: content.firstSequence,
    lastSeq: content.lastSequence,
    firstTime: content.firstTime,
    lastTime: content.lastTime,
  },
  proven: true,
});

/** Marks a backup as made for this one stream, rather than as part of an account's backup. */
const asSingleStreamBackup = (directory: DirectoryBackup): DirectoryBackup => ({
  ...directory,
  backup: { ...directory.backup, role: "single" },
});

/**
 * Adds the backups that earlier runs made in `newBackups`, and those that a pending restore needs, so that the operator
 * need not name them again. An unreadable one is listed in `refused`.
 */
export async function withEarlierBackups(
  requested: FoundBackups,
  ledger: Ledger | undefined,
  newBackups: string,
): Promise<FoundBackups> {
  const backups = [...requested.backups];
  const refused = [...requested.refused];
  const addBackupsAt = async (path: string): Promise<void> => {
    try {
      const content = await findBackups([path]);
      backups.push(...content.backups.map(asSingleStreamBackup));
      refused.push(...content.refused);
    } catch (error) {
      refused.push(asRelightError(error).message);
    }
  };
  // Hidden directories are unfinished backups.
  const fileNames = await readdir(newBackups).catch(() => []);
  if (fileNames.some((name) => !name.startsWith("."))) await addBackupsAt(newBackups);
  for (const { account, name, owed: pendingRestore } of ledger?.streams ?? []) {
    if (pendingRestore == null) continue;
    const isPendingBackup = ({ backup }: DirectoryBackup): boolean =>
      backup.stream === name && resolve(backup.path) === pendingRestore.backup;
    // If the backup no longer exists, the plan reports that.
    if (!backups.some(isPendingBackup) && existsSync(pendingRestore.backup)) await addBackupsAt(pendingRestore.backup);
    const index = backups.findIndex(isPendingBackup);
    const directory = backups[index];
    if (!directory) continue;
    // A directory does not name its account, and only a manifest has the creation time. The ledger knows both.
    const created = directory.backup.created ?? pendingRestore.created;
    backups[index] = { ...directory, backup: { ...directory.backup, account, created } };
  }
  return { ...requested, backups, refused };
}
