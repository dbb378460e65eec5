import { rm } from "node:fs/promises";
import { join } from "node:path";
import { asRelightError, RelightError } from "../../errors.ts";
import { configFileName, formatConfigEntry } from "../../formats/directory/config-layout.ts";
import type { SalvageReport } from "../../formats/salvage/salvage-report.ts";
import { type Context, currentDate } from "../../system/context.ts";
import { fileSystemFailure } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { writeDurably } from "../../system/files/staged-directory.ts";
import type { StoredStream } from "../read-backup.ts";
import { openSalvaged } from "../salvage/salvage-stored.ts";
import { type EditOptions, type EditResult, editArchive } from "./edit-archive.ts";
import { editToTgz } from "./edit-to-tgz.ts";
import type { AccountDirectory, AccountStream } from "./read-account-directory.ts";

export interface ConvertAccountOptions extends Context {
  /** Directory for the converted backups, which keep their names. It is created if necessary. */
  readonly target: string;
  /** Write the older CLI's layout: `stream_<name>.tgz`, and configuration files next to it. */
  readonly tgz: boolean;
  /** Report what would be done, and write nothing. */
  readonly dryRun?: boolean | undefined;
  /** Convert the readable part of damaged backups. */
  readonly salvage: boolean;
  /** Returns the edit for one backup. */
  readonly edit: (stored: StoredStream, salvage: SalvageReport | undefined) => Omit<EditOptions, "target">;
  readonly force?: boolean | undefined;
  readonly onResult?: (result: ConvertedStream) => void;
}

export type ConvertedStream = { readonly stream: string } & (
  | { readonly status: "converted"; readonly result: EditResult; readonly salvage: SalvageReport | undefined }
  | { readonly status: "failed"; readonly error: RelightError }
);

/**
 * Converts every stream of an account's backup. One that fails does not stop the others, and leaves no files.
 * Throws FILE_SYSTEM if the target cannot be created.
 */
export async function convertAccount(
  { streams, failures }: AccountDirectory,
  options: ConvertAccountOptions,
): Promise<ConvertedStream[]> {
  if (!options.dryRun) {
    await makeDirectory(options.target).catch(fileSystemFailure(`cannot create ${options.target}`));
  }
  const results: ConvertedStream[] = [];
  const settle = (result: ConvertedStream): void => {
    results.push(result);
    options.onResult?.(result);
  };
  for (const { path, error } of failures) settle({ stream: path, status: "failed", error });
  for (const one of streams) {
    try {
      settle(await convert(one, options));
    } catch (thrown) {
      const error = options.signal?.aborted ? new RelightError("CANCELLED", "cancelled") : asRelightError(thrown);
      settle({ stream: one.stored.stream, status: "failed", error });
      if (options.signal?.aborted) break;
    }
  }
  return results;
}

async function convert(one: AccountStream, options: ConvertAccountOptions): Promise<ConvertedStream> {
  await using salvaged = options.salvage ? await openSalvaged(one.stored, options.signal) : undefined;
  const stored = salvaged?.stored ?? one.stored;
  const salvage = salvaged?.salvage;
  const edit = options.edit(stored, salvage);
  const name = options.tgz ? configFileName.data(stored.stream) : one.name;
  const target = join(options.target, name);
  const made = options.dryRun
    ? await editArchive(stored, edit)
    : await (options.tgz ? editToTgz : editArchive)(stored, { ...edit, target });
  const absent = one.consumers.filter((consumer) => !made.report.consumers.includes(consumer));
  const told = edit.spec.consumers === false ? [] : absent.filter((consumer) => !isDropped(made, consumer));
  const notes = told.map(
    (consumer) => `skipped consumer "${consumer}": the backup contains its configuration but not its state`,
  );
  if (options.tgz) await describe(made, options);
  const result = { ...made, notes: [...made.notes, ...notes] };
  return { stream: stored.stream, status: "converted", result, salvage };
}

const isDropped = ({ report }: EditResult, consumer: string): boolean =>
  report.droppedConsumers.some(({ name }) => name === consumer);

/** Writes the configuration files, which the older CLI restores before the data. */
async function describe({ manifest }: EditResult, { target, force }: ConvertAccountOptions): Promise<void> {
  if (!manifest) return;
  const { stream, config, consumers } = manifest;
  const entries = [
    { file: configFileName.stream(stream), entry: { type: "stream", stream, config } as const },
    ...consumers
      .filter((consumer) => consumer.config.durable_name)
      .map(({ name: consumer, config: own }) => ({
        file: configFileName.consumer(stream, consumer),
        entry: { type: "consumer", stream, consumer, config: own } as const,
      })),
  ];
  const made = [join(target, configFileName.data(stream))];
  try {
    for (const { file, entry } of entries) {
      const path = join(target, file);
      if (force) await rm(path, { force: true });
      await writeDurably(path, formatConfigEntry(entry, currentDate()));
      made.push(path);
    }
  } catch (error) {
    for (const path of made) await rm(path, { force: true });
    throw error;
  }
}
