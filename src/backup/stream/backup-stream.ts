import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { stageBackup } from "../../archive/backup-directory.ts";
import { RelightError } from "../../errors.ts";
import { archiveName, backupJsonName } from "../../formats/directory/backup-json.ts";
import { formatManifest, manifestName } from "../../formats/directory/manifest.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { currentDate } from "../../system/context.ts";
import { writeDurably } from "../../system/files/staged-directory.ts";
import { whileConnecting } from "./backup-events.ts";
import { type BackupDescription, describeBackup, restoreOrigins } from "./describe-backup.ts";
import { takeConsistentArchive } from "./take-consistent-archive.ts";
import type { TakeOptions } from "./take-proven-archive.ts";

export interface StreamBackupOptions
  extends Omit<TakeOptions, "connection" | "path" | "fileName" | "readMeanwhile" | "captureReason"> {
  readonly directory: string;
  /** Replace an existing backup in `directory`, once the new one is verified. */
  readonly force?: boolean | undefined;
  /** Name and version of the tool, for the manifest. */
  readonly tool: string;
}

export interface StreamBackupResult extends Omit<BackupDescription, "backupJson"> {
  readonly directory: string;
  /** The stream has consumers that could not be listed, so the backup may lack some. See `unlistedConsumers`. */
  readonly mayLackConsumers?: true | undefined;
}

/**
 * Backs up one stream into a directory that `nats stream restore` accepts, and verifies it: decodes the whole archive
 * while it arrives, checks every checksum, and compares its sequences with those of the stream. The directory appears
 * only if all of this succeeds. See {@link takeConsistentArchive} for the streams that need more than a server snapshot.
 *
 * Leaves nothing behind when it throws. Throws STREAM_NOT_FOUND, STREAM_OFFLINE, SNAPSHOT_UNSUPPORTED, SNAPSHOT_FAILED,
 * SNAPSHOT_STALLED, SNAPSHOT_INCOMPLETE, SOURCE_CHANGED, ARCHIVE_DAMAGED, BACKUP_EXISTS, FILE_SYSTEM, CONNECTION_LOST,
 * CANCELLED.
 */
export async function backupStream(session: Session, options: StreamBackupOptions): Promise<StreamBackupResult> {
  const { stream, signal } = options;
  const started = currentDate();
  // Ask for the stream first: a wrong name must not even leave a temporary directory.
  const connection = session.dedicate();
  const before = await whileConnecting(connection, () => session.api.streamInfo(stream));
  refuseLargeSequences(before);
  await using staged = await whileConnecting(connection, () => stageBackup(options.directory, options.force));
  const taken = await takeConsistentArchive(
    session,
    { ...options, connection, path: staged.path, fileName: archiveName },
    before,
  );

  const description = describeBackup(session, {
    first: before,
    taken,
    started,
    origins: await restoreOrigins(session.api),
    consumersRequested: options.consumers ?? true,
    tool: options.tool,
  });
  const { backupJson, manifest, movements, notes, halfMade } = description;
  await writeDurably(join(staged.path, backupJsonName), backupJson);
  // Read the file back to be sure that it was written correctly.
  if ((await readFile(join(staged.path, backupJsonName), "utf8")) !== backupJson) {
    throw new RelightError("FILE_SYSTEM", `${backupJsonName} was modified while being written`);
  }
  await writeDurably(join(staged.path, manifestName), formatManifest(manifest));
  signal?.throwIfAborted();
  await staged.commit();
  const mayLackConsumers = taken.consumers.unlisted && before.state.consumer_count > 0;
  return {
    directory: staged.target,
    manifest,
    movements,
    notes,
    halfMade,
    ...(mayLackConsumers && { mayLackConsumers }),
  };
}

/** JavaScript numbers are not exact from 2^53 on. A stream only reaches this with a large first_seq. */
function refuseLargeSequences({ config, state }: StreamInfo): void {
  if (Number.isSafeInteger(state.last_seq) && Number.isSafeInteger(state.first_seq)) return;
  throw new RelightError(
    "SNAPSHOT_UNSUPPORTED",
    `stream "${config.name}" has sequence numbers of 2^53 or higher, which are not supported`,
    {
      context: { stream: config.name },
      hint: "Use the nats CLI to back up and restore this stream (nats backup stream).",
    },
  );
}
