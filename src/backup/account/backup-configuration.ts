import { rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { packTgz } from "../../archive/tgz.ts";
import { asRelightError, RelightError } from "../../errors.ts";
import { configFileName, formatConfigEntry } from "../../formats/directory/config-layout.ts";
import { Flag } from "../../hints/flag.ts";
import { silentStream } from "../../jetstream/api-error.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { leftoverText } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { DirectorySource } from "../../source/directory-source.ts";
import { encodeArchive } from "../../source/encode-archive.ts";
import { currentDate } from "../../system/context.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { StagedDirectory, writeDurably } from "../../system/files/staged-directory.ts";
import { missingConsumers } from "../stream/listed-consumers.ts";
import { takeConsistentArchive } from "../stream/take-consistent-archive.ts";
import type { AccountBackupOptions } from "./backup-account.ts";
import { keepVanished } from "./keep-vanished.ts";
import { noStreams } from "./no-streams.ts";

export interface ConfigurationBackupOptions
  extends Pick<AccountBackupOptions, "directory" | "force" | "check" | "allowEmpty" | "signal" | "clock"> {
  /** Also the data, as `stream_<S>.tgz`. */
  readonly data: boolean;
  /** Called with the streams that are no longer in the account. Their older backups are kept. */
  readonly onVanished?: (streams: readonly string[]) => void;
  readonly onResult?: (result: ConfigurationBackupResult) => void;
}

export type ConfigurationBackupResult =
  | {
      readonly stream: string;
      readonly status: "backed-up";
      readonly consumers: number;
      readonly files: readonly string[];
      readonly notes: readonly string[];
    }
  | { readonly stream: string; readonly status: "failed"; readonly error: RelightError };

/**
 * Writes the layout of the older `nats` CLI: configurations of streams and durable consumers as JSON files with a
 * checksum, and the data as gzip tars that can be extracted into the stream's directory of a stopped server.
 *
 * Throws NO_STREAMS, BACKUP_EXISTS, FILE_SYSTEM, and what listing the streams throws. A stream that fails gets a result
 * with status `failed`, and leaves no files.
 */
export async function backupConfiguration(
  session: Session,
  options: ConfigurationBackupOptions,
): Promise<ConfigurationBackupResult[]> {
  const { streams, missing, offline } = await session.api.streams();
  if (streams.length + missing.length === 0 && !options.allowEmpty) throw await noStreams(session.api);
  await using staged = await StagedDirectory.create(options.directory, {
    replace: options.force ?? false,
    isReplaceable: (existing) => existing.every((name) => /^stream_.*\.(json|tgz)$/.test(name)),
  });
  const results: ConfigurationBackupResult[] = [];
  const taken = new Set<string>();
  const settle = (result: ConfigurationBackupResult): void => {
    results.push(result);
    options.onResult?.(result);
  };
  for (const stream of missing) settle({ stream, status: "failed", error: silentStream(stream, offline[stream]) });
  for (const info of streams) {
    const stream = info.config.name;
    if (options.signal?.aborted) throw new RelightError("CANCELLED", "backup cancelled; no files were saved");
    const files: string[] = [];
    const claim = (name: string): string => {
      if (taken.has(name)) throw sameName(name);
      if (Buffer.byteLength(name) > 255 || name.includes("\0")) {
        throw new RelightError("FILE_SYSTEM", `the config layout requires an invalid file name: "${name}"`, {
          hint: `Back up without ${Flag.layout} config.`,
        });
      }
      taken.add(name);
      files.push(name);
      return join(staged.path, name);
    };
    try {
      settle(await backupOne(session, info, { ...options, path: staged.path, files, claim }));
    } catch (error) {
      if (options.signal?.aborted) throw new RelightError("CANCELLED", "backup cancelled; no files were saved");
      // Remove its files: a configuration without data would be restored as an empty stream.
      for (const name of files) {
        await rm(join(staged.path, name), { force: true });
        taken.delete(name);
      }
      settle({ stream, status: "failed", error: asRelightError(error) });
    }
  }
  // An incomplete new backup must not replace an older complete one.
  if (options.force && results.some((result) => result.status === "failed")) {
    throw new RelightError("PARTIAL", "some streams failed, so the existing backup was not replaced", {
      context: { failed: results.filter((result) => result.status === "failed").map((result) => result.stream) },
      hint: "Back up to a different directory to keep a partial backup.",
    });
  }
  if (results.some((result) => result.status === "backed-up") || results.length === 0) {
    if (options.force) {
      const present = new Set(streams.map((info) => info.config.name));
      const vanished = await keepVanished(staged.target, staged.path, present).catch(
        fileSystemFailure(`failed to preserve the older backups in ${staged.target}`),
      );
      if (vanished.length > 0) options.onVanished?.(vanished);
    }
    await staged.commit();
  }
  return results;
}

interface BackupOneOptions extends ConfigurationBackupOptions {
  readonly path: string;
  /** Names of the stream's files so far. */
  readonly files: readonly string[];
  /** Reserves a file name and returns its path. Throws FILE_SYSTEM if another stream uses that name. */
  readonly claim: (name: string) => string;
}

async function backupOne(
  session: Session,
  info: StreamInfo,
  options: BackupOneOptions,
): Promise<ConfigurationBackupResult> {
  const { files, claim } = options;
  const stream = info.config.name;
  const now = currentDate();
  const notes: string[] = [];
  const entry = { type: "stream", stream, config: info.config } as const;
  await writeDurably(claim(configFileName.stream(stream)), formatConfigEntry(entry, now));
  const { consumers, ...silent } = await session.api.consumers(stream);
  const durable = consumers.filter((consumer) => consumer.config.durable_name);
  for (const consumer of durable) {
    const path = claim(configFileName.consumer(stream, consumer.name));
    const entry = { type: "consumer", stream, consumer: consumer.name, config: consumer.config } as const;
    await writeDurably(path, formatConfigEntry(entry, now));
  }
  const left = holderOf(info).leftover;
  if (left) notes.push(leftoverText(left));
  notes.push(...missingConsumers(silent));
  if (options.data) {
    notes.push(...(await backupData(session, info, options, claim(configFileName.data(stream)))));
    if (info.config.storage === "memory") {
      notes.push(
        "this is a memory stream; relight account restore keeps memory storage, but extracting the .tgz manually converts the stream to file storage",
      );
    }
  }
  return { stream, status: "backed-up", consumers: durable.length, files, notes };
}

/** In this layout, a stream "A_consumer_B" and the consumer "B" of a stream "A" have the same file name. */
function sameName(name: string): RelightError {
  return new RelightError(
    "FILE_SYSTEM",
    `a stream and a consumer have the same file name in the config layout: ${name}`,
    {
      hint: `Use ${Flag.layout} directories to write each stream to its own directory.`,
    },
  );
}

/** Backs up the data. Returns notes about it. */
async function backupData(
  session: Session,
  before: StreamInfo,
  options: BackupOneOptions,
  target: string,
): Promise<readonly string[]> {
  const { path, check, signal } = options;
  const stream = before.config.name;
  const name = `.${stream}.s2`;
  const snapshot = join(path, name);
  try {
    const { received, before: taken } = await takeConsistentArchive(
      session,
      {
        stream,
        path,
        fileName: () => name,
        check,
        signal,
      },
      before,
    );
    if (taken.created !== before.created) {
      throw new RelightError("SOURCE_CHANGED", `stream "${stream}" was deleted and recreated during the backup`, {
        hint: "Retry the backup.",
      });
    }
    const { format, problems } = received.checked.report;
    // The .tgz needs the files of a store, so v2 archives are converted. Consumers ahead of the stream are corrected
    // too, because they would miss new messages.
    if (format === "v2" || problems.some(({ code }) => code === "consumer-ahead"))
      await convertFile(snapshot, received.config, before.created);
    await packTgz(snapshot, target);
    return received.notes ?? [];
  } finally {
    for (const scratch of [snapshot, `${snapshot}.v1`]) await rm(scratch, { force: true });
  }
}

async function convertFile(path: string, given: StreamConfig, created: string): Promise<void> {
  // At its start, a server ignores the files of a stream in memory.
  const config: StreamConfig = given.storage === "memory" ? { ...given, storage: "file" } : given;
  const archive = {
    archive: path,
    archiveBytes: (await stat(path)).size,
    container: "s2",
    manifest: undefined,
  } as const;
  const source = new DirectorySource({ ...archive, stream: config.name, path, config });
  await using file = await SpoolFile.create(`${path}.v1`);
  for await (const piece of encodeArchive(source, { format: "v1", config, created, compress: true }))
    await file.write(piece);
  await file.finish();
  await rename(`${path}.v1`, path);
}
