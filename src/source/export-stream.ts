import { join } from "node:path";
import { ArchiveFileWriter } from "../archive/archive-file-writer.ts";
import { brokenObjectWarnings, objectListFor } from "../archive/read/bucket-content.ts";
import { archivedMessages, type ReadOptions } from "../archive/read/message-source.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { archiveName, backupJsonName, formatBackupJson } from "../formats/directory/backup-json.ts";
import { describeHead, StreamEditor, stateFromCounts } from "../formats/edit/stream-editor.ts";
import { Kernels } from "../formats/kernels/kernels.ts";
import { describeConsumer, longestStateDescription } from "../formats/natsarc/encode-natsarc.ts";
import { SpoolFile } from "../system/files/spool-file.ts";
import {
  type ReplaceOptions,
  refuseExisting,
  StagedDirectory,
  writeDurably,
} from "../system/files/staged-directory.ts";
import type { BackupSource } from "./backup-source.ts";

export interface ExportOptions extends Pick<ReadOptions, "signal" | "onRead"> {
  /** Replace an existing backup. */
  readonly force?: boolean | undefined;
}

/**
 * Writes a source as an ordinary backup directory, which appears only when it is complete. Returns how it may differ
 * from what the server had. Throws CANCELLED, BACKUP_EXISTS, FILE_SYSTEM and what the source throws.
 */
export async function exportStream(
  source: BackupSource,
  directory: string,
  { force = false, signal, onRead }: ExportOptions = {},
): Promise<readonly string[]> {
  const { config, warnings } = await source.describe(signal);
  await using staged = await StagedDirectory.create(directory, replacing(force));
  const archived = await source.consumers(signal);
  const consumers = archived.map((one) => describeConsumer(one.name, one.config, one.state));
  await using file = await SpoolFile.create(join(staged.path, archiveName("v2")));
  const kernels = Kernels.create();
  const writer = new ArchiveFileWriter(file, [longestStateDescription, ...consumers], kernels);
  const objects = objectListFor(config);
  const write = (batch: EntryBatch): void => {
    if (objects) for (const message of archivedMessages(batch)) objects.add(message);
    writer.messages(batch);
  };
  const editor = new StreamEditor({}, { kernels, config, format: "v2", write });
  const parts = source.read((batch) => editor.messages(batch), { kernels, signal, onRead });
  let part = await parts.next();
  for (; !part.done; part = await parts.next()) await writer.room();
  const edited = editor.end(part.value, archived);
  await writer.finish(describeHead(edited.content, edited.consumers));
  await file.finish();
  const state = { ...stateFromCounts(edited.content), consumer_count: consumers.length };
  await writeDurably(join(staged.path, backupJsonName), formatBackupJson({ config, state }));
  await staged.commit();
  return [...warnings, ...brokenObjectWarnings(objects?.objects())];
}

/** Throws BACKUP_EXISTS if `exportStream` would. Dry runs use this. */
export const refuseExport = (directory: string, { force = false }: ExportOptions): Promise<void> =>
  refuseExisting(directory, replacing(force));

const replacing = (replace: boolean): ReplaceOptions => ({
  replace,
  isReplaceable: (names) => names.includes(backupJsonName),
});
