import { join, resolve } from "node:path";
import type { Repository } from "../repository/repository.ts";
import type { EventContext } from "../system/context.ts";
import { namesOnVolume } from "../system/files/names-on-volume.ts";
import { beginExport } from "./begin-export.ts";
import type { StreamState } from "./choose-state.ts";
import { exportStream, refuseExport } from "./export-stream.ts";
import type { LostMessages } from "./parts-reader.ts";
import { repositorySources } from "./repository-source.ts";

export interface ExportRequest {
  readonly states: readonly StreamState[];
  readonly directory: string;
  readonly dryRun?: boolean | undefined;
  /** Replaces the backups that are there. */
  readonly force?: boolean | undefined;
  /** Damaged messages are left out. */
  readonly salvage?: boolean | undefined;
}

/** In bytes of the stream's backup. */
export interface ExportProgress {
  readonly stream: string;
  readonly done: number;
  readonly total: number;
}

export interface ExportedStreams {
  readonly names: readonly string[];
  readonly lost: readonly LostMessages[];
  readonly warnings: readonly { readonly stream: string; readonly text: string }[];
}

/** Writes each stream into a backup directory of its own. Throws what `exportStream` throws. */
export async function exportStreams(
  { signal, onEvent }: EventContext<ExportProgress>,
  repository: Repository,
  { states, directory, dryRun, force, salvage }: ExportRequest,
): Promise<ExportedStreams> {
  const names = states.map(({ entry }) => entry.stream);
  const lost: LostMessages[] = [];
  const warnings: ExportedStreams["warnings"][number][] = [];
  if (!dryRun) await beginExport(repository, states, `Exported to the directory ${resolve(directory)}`);
  const nameOf = await namesOnVolume(directory, names);
  for (const source of repositorySources(repository, states, salvage ? (messages) => lost.push(messages) : undefined)) {
    const { stream } = source;
    const path = join(directory, nameOf(stream));
    const { storedBytes: total, warnings: knownWarnings } = await source.describe();
    const onRead = (done: number): void => onEvent?.({ stream, done, total });
    if (dryRun) await refuseExport(path, { force });
    const streamWarnings = dryRun ? knownWarnings : await exportStream(source, path, { force, signal, onRead });
    for (const text of streamWarnings) warnings.push({ stream, text });
    await source.close();
  }
  return { names, lost, warnings };
}
