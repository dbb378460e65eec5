import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { isRelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { holdSnapshot } from "../../repository/retention/holds.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { directorySources } from "../../source/directory-source.ts";
import type { OriginalStream } from "../pending/pending-restore.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import type { StreamRestoreEvent } from "../plan/restore-plan.ts";
import type { SafetyPlace } from "./safety-place.ts";
import { readBackSnapshot, takeSafetySnapshot } from "./safety-snapshot.ts";

/** Where a live stream was saved. */
export type SavedPlace = { readonly directory: string } | { readonly snapshot: string };

/** The fields of a result that name it. Pure. */
export const placeFields = (place: SavedPlace): { readonly safety?: string; readonly safetySnapshot?: string } =>
  "directory" in place ? { safety: place.directory } : { safetySnapshot: place.snapshot };

export const placeText = (place: SavedPlace): string =>
  "directory" in place ? place.directory : `the held snapshot ${place.snapshot}`;

/** A verified backup of a stream that is about to be replaced. */
export interface SafetyBackup {
  readonly place: SavedPlace;
  readonly source: BackupSource;
  readonly original: OriginalStream;
}

export interface SafetyBackupOptions {
  readonly safety: SafetyPlace;
  /** Takes the safety backup as a held snapshot if `safetySnapshot` is set, or if no directory can be written. */
  readonly repository?: Repository | undefined;
  readonly safetySnapshot?: boolean | undefined;
  readonly tool: string;
  readonly signal?: AbortSignal | undefined;
  readonly onEvent?: ((event: StreamRestoreEvent) => void) | undefined;
}

/** Throws what a backup throws, and FILE_SYSTEM. */
export async function takeSafetyBackup(
  session: Session,
  prepared: PreparedRestore,
  options: SafetyBackupOptions,
): Promise<SafetyBackup> {
  const { repository, safetySnapshot } = options;
  const { stream } = prepared.plan;
  if (repository && safetySnapshot) return await intoRepository(session, stream, repository, options);
  try {
    return await intoDirectory(session, prepared, options);
  } catch (error) {
    if (!repository || !isRelightError(error, "FILE_SYSTEM")) throw error;
    return await intoRepository(session, stream, repository, options, error.message);
  }
}

async function intoDirectory(
  session: Session,
  { plan: { stream }, source: { location } }: PreparedRestore,
  { safety, tool, signal, onEvent }: SafetyBackupOptions,
): Promise<SafetyBackup> {
  const directory = await safety.take(stream, { path: location });
  onEvent?.({ kind: "safety-backup", stream, directory });
  const { manifest } = await backupStream(session, { stream, directory, tool, signal }).catch(
    async (error: unknown) => {
      await safety.release(directory);
      throw error;
    },
  );
  const [source] = directorySources(await readBackup(directory));
  return {
    place: { directory },
    source: source as BackupSource,
    original: originalOf(manifest.created, manifest.content, directory),
  };
}

async function intoRepository(
  session: Session,
  stream: string,
  repository: Repository,
  { tool, signal, onEvent }: SafetyBackupOptions,
  because?: string,
): Promise<SafetyBackup> {
  onEvent?.({ kind: "safety-snapshot", stream, because });
  const live = [await session.api.streamInfo(stream)];
  const taken = await takeSafetySnapshot(repository, session, live, { tool, signal, beforeReplacing: true });
  const { source, description } = await readBackSnapshot(repository, taken, stream);
  const snapshot = await holdSnapshot(repository, taken.id);
  const original = { ...originalOf(description.created, description.facts, source.location), snapshot };
  return { place: { snapshot }, source, original };
}

function originalOf(
  created: string | undefined,
  { messages, lastSequence, lastTime, streamLastSequence }: Omit<OriginalStream, "created" | "backup">,
  backup: string,
): OriginalStream {
  return {
    created: created ?? null,
    messages,
    backup,
    lastSequence,
    lastTime: messages === 0 ? null : lastTime,
    streamLastSequence,
  };
}
