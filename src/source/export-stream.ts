import { join } from "node:path";
import { ArchiveFileWriter } from "../archive/archive-file-writer.ts";
import { capturedState, longestState } from "../archive/captured-state.ts";
import { archivedMessages } from "../archive/read/archived-message.ts";
import { brokenObjectWarnings, objectListFor } from "../archive/read/bucket-content.ts";
import { RelightError } from "../errors.ts";
import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import { archiveName, backupJsonName, formatBackupJson } from "../formats/directory/backup-json.ts";
import { describeConsumer } from "../formats/natsarc/encode-natsarc.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamRecord } from "../repository/stream-record.ts";
import { SpoolFile } from "../system/files/spool-file.ts";
import {
  type ReplaceOptions,
  refuseExisting,
  StagedDirectory,
  writeDurably,
} from "../system/files/staged-directory.ts";
import type { StreamState } from "./choose-state.ts";
import { type ConsumerOutcome, consumersOfMoment } from "./consumers-of-moment.ts";
import { restoreWarnings } from "./moment-warnings.ts";
import { storedConsumers } from "./stored-consumers.ts";
import { type LostMessages, StreamReader } from "./stream-reader.ts";

export interface ExportOptions {
  /** Called with each batch before it is written. */
  readonly onMessages?: ((batch: EntryBatch) => void) | undefined;
  /** If set, damaged messages are skipped and reported here. Otherwise the export fails. */
  readonly onLost?: ((lost: LostMessages) => void) | undefined;
  /** Replace an existing backup. */
  readonly force?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Bytes of the repository that were read. */
  readonly onBytes?: ((done: number, total: number) => void) | undefined;
}

/** A stream that was written. */
export interface ExportedStream {
  readonly record: StreamRecord;
  /** How it may differ from the stream at that moment. */
  readonly warnings: readonly string[];
  /** Consumers that may not be where they were. */
  readonly inexact: readonly ConsumerOutcome[];
}

/**
 * Writes a stream as an ordinary backup directory, which appears only when it is complete. Throws CANCELLED,
 * BACKUP_EXISTS, FILE_SYSTEM and the repository's read errors.
 */
export async function exportStream(
  repository: Repository,
  state: StreamState,
  directory: string,
  { onMessages, force = false, signal, onBytes, onLost = refuseLoss }: ExportOptions = {},
): Promise<ExportedStream> {
  const reader = await StreamReader.open(repository, state);
  const { record } = reader;
  await using staged = await StagedDirectory.create(directory, replacing(force));
  const { config } = record;
  const consumers = storedConsumers(reader).map((one) => describeConsumer(one.name, one.config, one.state));
  await using file = await SpoolFile.create(join(staged.path, archiveName("v2")));
  const writer = new ArchiveFileWriter(
    file,
    [longestState(record.state, consumers.length), ...consumers],
    reader.kernels,
  );
  const content = new Content();
  const objects = objectListFor(config);
  const take = (batch: EntryBatch): void => {
    if (objects) for (const message of archivedMessages(batch)) objects.add(message);
    content.add(batch);
    onMessages?.(batch);
    writer.messages(batch);
  };
  let done = 0;
  for await (const { length } of reader.readDespiteDamage(take, onLost)) {
    signal?.throwIfAborted();
    done += length;
    onBytes?.(done, reader.storedBytes);
    await writer.room();
  }
  const last = lastSequenceOf(state, record, content.last);
  const description = {
    ...record.state,
    last_seq: last,
    last_ts: (last === content.last && isoTime(content.lastTime)) || record.state.last_ts,
  };
  await writer.finish([capturedState(description, content, consumers.length), ...consumers]);
  await file.finish();
  const counted = { ...description, messages: content.messages, first_seq: content.first || last + 1 };
  await writeDurably(join(staged.path, backupJsonName), formatBackupJson({ config, state: counted }));
  await staged.commit();
  const warnings = [...restoreWarnings(state, reader), ...brokenObjectWarnings(objects?.objects())];
  return { record, warnings, inexact: consumersOfMoment(state, reader) };
}

function refuseLoss({ stream, first, last, error }: LostMessages): never {
  throw new RelightError(error.code, `messages ${first} to ${last} of "${stream}" cannot be read: ${error.message}`, {
    ...{ context: { ...error.context, stream, first, last }, cause: error },
    hint: "Pass --salvage to get all messages that can be read. See which snapshots are affected with: relight verify --read-data",
  });
}

/** Returns the sequence after which the restored stream continues. `last` is its last message. */
export const lastSequenceOf = ({ until }: StreamState, { through, state }: StreamRecord, last: number): number =>
  until ? Math.max(last, Math.min(through, state.last_seq)) : through;

/** Throws BACKUP_EXISTS if `exportStream` would. Dry runs use this. */
export const refuseExport = (directory: string, { force = false }: ExportOptions): Promise<void> =>
  refuseExisting(directory, replacing(force));

const replacing = (replace: boolean): ReplaceOptions => ({
  replace,
  isReplaceable: (names) => names.includes(backupJsonName),
});

/** Counts messages. */
class Content {
  messages = 0;
  first = 0;
  last = 0;
  firstTime: bigint | undefined;
  lastTime: bigint | undefined;
  storedBytes = 0;

  add({ rows, count }: EntryBatch): void {
    if (count === 0) return;
    if (this.messages === 0) {
      this.first = rows.sequence[0] as number;
      this.firstTime = rows.timestamp[0] as bigint;
    }
    this.messages += count;
    this.last = rows.sequence[count - 1] as number;
    this.lastTime = rows.timestamp[count - 1];
    for (const column of [rows.nameLength, rows.headerLength, rows.payloadLength]) {
      for (let row = 0; row < count; row++) this.storedBytes += column[row] as number;
    }
    this.storedBytes += 16 * count;
  }
}
