import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { ArchiveCheck } from "../../archive/check/archive-check.ts";
import { isSafetyName } from "../../archive/safety-name.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { manifestName } from "../../formats/directory/manifest.ts";
import { surveyLeaderVersions } from "../../jetstream/accounts/survey-versions.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { namesOnVolume } from "../../system/files/names-on-volume.ts";
import { fileSystemError, tidyDirectory } from "../../system/files/staged-directory.ts";
import { isSystemEntry } from "../../system/files/system-entries.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { backupStream, type StreamBackupResult } from "../stream/backup-stream.ts";
import { backupSmall } from "./backup-small.ts";
import { noStreams } from "./no-streams.ts";
import { isSmall, type TakeSmallOptions } from "./take-small.ts";

export interface AccountBackupOptions extends TakeSmallOptions {
  readonly directory: string;
  /** Replace existing backups in the directory, each once the new one is verified. */
  readonly force?: boolean | undefined;
  /** Succeed for an account without streams. */
  readonly allowEmpty?: boolean | undefined;
  /** Streams to back up in parallel. Default 3, and 16 small ones: a single stream does not keep a disk busy. */
  readonly parallel?: number | undefined;
  readonly tool: string;
}

export type AccountBackupResult =
  | { readonly stream: string; readonly status: "backed-up"; readonly result: StreamBackupResult }
  | { readonly stream: string; readonly status: "failed"; readonly error: RelightError };

export interface AccountBackup {
  readonly results: readonly AccountBackupResult[];
  /** Streams that are no longer in the account, but still have an older backup in the directory. */
  readonly vanished: readonly string[];
}

/** Like {@link backupEachStream}, but returns all results at the end. Throws the same. */
export async function backupAccount(session: Session, options: AccountBackupOptions): Promise<AccountBackup> {
  const results: AccountBackupResult[] = [];
  const vanished = await backupEachStream(session, options, (result) => results.push(result));
  return { results, vanished };
}

/**
 * Backs up every stream of the account into `<directory>/<stream>`, as the `nats` CLI does, several in parallel. If a
 * stream fails, the others continue, and its older backup stays. Returns the names of streams that are no longer in the
 * account, but still have an older backup in the directory.
 *
 * Throws NO_STREAMS, BACKUP_EXISTS (the directory is not empty and `force` is not set), FILE_SYSTEM, CANCELLED, and
 * what listing the streams throws.
 */
export async function backupEachStream(
  session: Session,
  options: AccountBackupOptions,
  onResult: (result: AccountBackupResult) => void,
): Promise<readonly string[]> {
  const { api } = session;
  const { streams: answering, missing, offline } = await api.streams();
  await surveyLeaderVersions(api, answering);
  if (answering.length + missing.length === 0 && !options.allowEmpty) throw await noStreams(api);
  // A backup with a manifest is complete, because the manifest is written last.
  if (options.force) await tidyDirectory(options.directory, (target) => existsSync(join(target, manifestName)));
  const existing = await existingNames(options.directory);
  if (existing.length > 0 && !options.force) {
    throw new RelightError("BACKUP_EXISTS", `${options.directory} already exists and is not empty`, {
      context: { path: options.directory },
    });
  }
  await makeDirectory(options.directory).catch(fileSystemFailure(`cannot create ${options.directory}`));
  for (const stream of missing) {
    onResult({ stream, status: "failed", error: silentStream(stream, offline[stream]) });
  }
  const streams = [...answering.map((info) => info.config.name), ...missing];
  const nameOf = await namesOnVolume(options.directory, streams);
  const large: StreamInfo[] = [];
  const small: StreamInfo[] = [];
  for (const info of answering) (isSmall(session, info) ? small : large).push(info);
  if (large.length > 0) ArchiveCheck.prepare();
  const left = await backupSmall(session, small, {
    ...options,
    nameOf,
    onBackup: (stream, result) => onResult({ stream, status: "backed-up", result }),
  });
  if (options.signal?.aborted) throw cancelled(options.signal);
  // Start with the largest stream, so that it does not run alone at the end.
  const others = [...large, ...left].sort((a, b) => b.state.bytes - a.state.bytes);
  await inParallel(others, options.parallel ?? 3, async (info) => {
    const stream = info.config.name;
    if (options.signal?.aborted) throw cancelled(options.signal);
    try {
      const result = await backupStream(session, {
        ...options,
        stream,
        directory: join(options.directory, nameOf(stream)),
      });
      onResult({ stream, status: "backed-up", result });
    } catch (error) {
      if (options.signal?.aborted) throw cancelled(options.signal);
      onResult({ stream, status: "failed", error: asRelightError(error) });
    }
  });
  const present = new Set(streams.map(nameOf));
  return existing.filter((name) => !name.startsWith(".") && !isSafetyName(name) && !present.has(name));
}

async function existingNames(directory: string): Promise<string[]> {
  try {
    return (await readdir(directory)).filter((name) => !isSystemEntry(name));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw fileSystemError(`cannot read ${directory}`, error);
  }
}

function cancelled(signal: AbortSignal): RelightError {
  return new RelightError("CANCELLED", "backup cancelled; completed stream backups were kept", {
    cause: signal.reason,
  });
}
