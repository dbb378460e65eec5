import { brokenObjectWarnings, objectListFor } from "../../archive/read/bucket-content.ts";
import { archivedMessages } from "../../archive/read/message-source.ts";
import { RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { DrilledMessages } from "../../maintenance/overview/restore-drill-report.ts";
import type { Repository } from "../../repository/repository.ts";
import { drain } from "../../source/read-edited.ts";
import { StreamReader } from "../../source/stream-reader.ts";
import type { Context } from "../../system/context.ts";
import { stopwatch } from "../../system/stopwatch.ts";
import { MessageTally } from "./message-tally.ts";
import type { PlannedStream } from "./planned-stream.ts";

/** The messages that a drill verifies, and does not restore. */
export interface Rest {
  readonly read: DrilledMessages;
  readonly seconds: number;
  /** What a restore of the whole stream would say about its objects. */
  readonly warnings: readonly string[];
}

/**
 * Reads the messages before `firstSequence`, verifies each segment as `verify --read-data` does, and passes them to
 * `take`. Throws REPOSITORY_DAMAGED and the repository's read errors.
 */
export async function readRest(
  context: Context,
  repository: Repository,
  { state, record: { config }, firstSequence = 1 }: PlannedStream,
  take: (batch: EntryBatch) => void,
): Promise<Rest> {
  const seconds = stopwatch(context);
  const reader = await StreamReader.open(repository, state);
  const tally = new MessageTally(config);
  const objects = objectListFor(config);
  const addObjects = (batch: EntryBatch): void => {
    if (objects) for (const message of archivedMessages(batch)) objects.add(message);
  };
  const options = { signal: context.signal, checksHashes: true };
  const takeAll = (batch: EntryBatch): void => {
    for (const one of [take, addObjects]) one(batch);
    tally.messages(batch);
  };
  await drain(reader.read(takeAll, { ...options, select: { lastSequence: firstSequence - 1 } }));
  // An object can have chunks in both parts.
  if (objects) await drain(reader.read(addObjects, { ...options, select: { firstSequence } }));
  const read = tally.total;
  const expected = (await reader.sequences()).countUpTo(firstSequence - 1);
  if (read.messages !== expected) {
    throw new RelightError(
      "REPOSITORY_DAMAGED",
      `expected ${expected} older messages in the backup, but found ${read.messages}`,
    );
  }
  return { read, seconds: seconds(), warnings: brokenObjectWarnings(objects?.objects()) };
}
