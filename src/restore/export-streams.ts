import { rm } from "node:fs/promises";
import { join } from "node:path";
import { readBackup, type StoredStream } from "../archive/read-backup.ts";
import type { RelightError } from "../errors.ts";
import { isDamage } from "../repository/read-snapshots.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamRecord } from "../repository/stream-record.ts";
import type { StreamState } from "../source/choose-state.ts";
import { type ExportedStream, type ExportOptions, exportStream } from "../source/export-stream.ts";
import { fileNameOf } from "../system/files/file-name-of.ts";
import { scratchDirectory } from "../system/files/scratch-directory.ts";

export interface ExportStreamsOptions extends Pick<ExportOptions, "force" | "signal" | "onLost"> {
  readonly onExported?: ((exported: ExportedStream) => void) | undefined;
  /** If set, damaged streams are skipped and reported here. Otherwise the export fails. */
  readonly onDamaged?: ((stream: string, error: RelightError) => void) | undefined;
  /** Bytes of the repository that were read for a stream. */
  readonly onBytes?: ((stream: string, done: number, total: number) => void) | undefined;
}

type Exported = Pick<StreamRecord, "stream" | "created">;

/** Writes each stream into a directory of its name, and returns those written. Throws the errors of `exportStream`. */
export async function exportStreams(
  repository: Repository,
  states: readonly StreamState[],
  directory: string,
  { force, signal, onBytes, onLost, onExported, onDamaged }: ExportStreamsOptions,
): Promise<readonly Exported[]> {
  const written: Exported[] = [];
  for (const state of states) {
    const { stream } = state.entry;
    try {
      const exported = await exportStream(repository, state, join(directory, fileNameOf(stream)), {
        ...{ force, signal, onLost },
        onBytes: (done, total) => onBytes?.(stream, done, total),
      });
      written.push({ stream, created: exported.record.created });
      onExported?.(exported);
    } catch (error) {
      if (!onDamaged || !isDamage(error)) throw error;
      onDamaged(stream, error);
    }
  }
  return written;
}

/** Streams exported to a temporary directory. Disposing of this object deletes the directory. */
export interface ExportedStreams extends AsyncDisposable {
  readonly stored: readonly StoredStream[];
}

/** Throws what `exportStream` throws. */
export async function exportTemporarily(
  repository: Repository,
  states: readonly StreamState[],
  options: ExportStreamsOptions,
): Promise<ExportedStreams> {
  const directory = await scratchDirectory();
  const dispose = (): Promise<void> => rm(directory, { recursive: true, force: true });
  try {
    const stored: StoredStream[] = [];
    for (const { stream, created } of await exportStreams(repository, states, directory, options)) {
      for (const one of await readBackup(join(directory, fileNameOf(stream))))
        stored.push({ ...one, created: created || undefined });
    }
    return { stored, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}
