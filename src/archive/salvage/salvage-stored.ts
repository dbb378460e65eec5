import { closeSync, openSync, writeSync } from "node:fs";
import { stat } from "node:fs/promises";
import { join } from "node:path";
import { ArchiveInspector, type ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { ArchiveSalvage } from "../../formats/salvage/archive-salvage.ts";
import type { SalvageKnowledge, SalvageReport } from "../../formats/salvage/salvage-report.ts";
import { readFileAhead } from "../../system/files/read-in-turns.ts";
import { scratchDirectory } from "../../system/files/scratch-directory.ts";
import { fileSystemError } from "../../system/files/staged-directory.ts";
import { type OpenedArchive, openArchive } from "../open-archive.ts";
import type { StoredStream } from "../read-backup.ts";

/** The readable part of an archive, and what is lost. */
export interface Readable {
  readonly salvage: SalvageReport;
  /** Report of an archive that only contains the readable part. */
  readonly report: ArchiveReport;
}

export interface SalvagedArchive extends OpenedArchive {
  readonly salvage: SalvageReport;
}

/**
 * Finds out what can be read of a damaged archive, without writing anything. Throws ARCHIVE_DAMAGED if the stream
 * cannot be identified, FILE_SYSTEM, CANCELLED.
 */
export async function whatIsReadable(stored: StoredStream, signal?: AbortSignal): Promise<Readable> {
  const inspector = new ArchiveInspector();
  const salvage = await run(stored, (piece) => inspector.push(piece), signal);
  return { salvage, report: inspector.end() };
}

/**
 * Writes the readable part of a damaged backup to a temporary directory, and opens that. It does not trust the
 * manifest.
 * Throws what {@link whatIsReadable} throws.
 */
export async function openSalvaged(source: StoredStream, signal?: AbortSignal): Promise<SalvagedArchive> {
  await using opened = await openArchive(source);
  const { stored } = opened;
  const { path: directory, [Symbol.asyncDispose]: remove } = await scratchDirectory();
  const dispose = async (): Promise<void> => await remove();
  try {
    const working = join(directory, "salvaged");
    const salvage = await toFile(working, (write) => run(stored, write, signal));
    return {
      stored: {
        ...stored,
        archive: working,
        archiveBytes: (await stat(working)).size,
        manifest: undefined,
        salvaged: true,
        created: stored.manifest?.created ?? stored.created,
      },
      salvage,
      [Symbol.asyncDispose]: dispose,
    };
  } catch (error) {
    await dispose();
    throw error;
  }
}

async function run(
  stored: StoredStream,
  write: (piece: Uint8Array) => void,
  signal: AbortSignal | undefined,
): Promise<SalvageReport> {
  const salvage = new ArchiveSalvage(factsBeside(stored), write);
  for await (const piece of readFileAhead(stored.archive, 1024 * 1024)) {
    signal?.throwIfAborted();
    salvage.push(piece);
  }
  return salvage.end();
}

/** Facts from the files next to the archive. */
function factsBeside({ archive, config, manifest, state }: StoredStream): SalvageKnowledge {
  const count = (value: unknown): number | undefined =>
    Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : undefined;
  const { firstSequence, lastSequence, streamLastSequence } = manifest?.content ?? {};
  return {
    format: manifest?.archive.format ?? (archive.endsWith(archiveName("v2")) ? "v2" : "v1"),
    config: config as SalvageKnowledge["config"],
    created: manifest?.created,
    firstSequence: count(firstSequence) ?? count(state?.first_seq),
    lastSequence: count(streamLastSequence) ?? count(lastSequence) ?? count(state?.last_seq),
  };
}

async function toFile<Result>(
  path: string,
  work: (write: (piece: Uint8Array) => void) => Promise<Result>,
): Promise<Result> {
  const guarded = <Value>(step: () => Value): Value => {
    try {
      return step();
    } catch (error) {
      throw fileSystemError(`cannot write ${path}`, error);
    }
  };
  const file = guarded(() => openSync(path, "wx", 0o600));
  try {
    return await work((piece) => {
      for (let at = 0; at < piece.length;) at += guarded(() => writeSync(file, piece, at));
    });
  } finally {
    closeSync(file);
  }
}
