import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { MessageSelection } from "../../formats/edit/message-filter.ts";
import { type HeaderField, headerFields } from "../../formats/header-block.ts";
import type { Kernels } from "../../formats/kernels/kernels.ts";
import { type Message, messagesOf } from "../../formats/message-batches.ts";
import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Context } from "../../system/context.ts";

/** One message, copied from a batch, with parsed headers. */
export interface ArchivedMessage extends Omit<Message, "headers"> {
  readonly headers: readonly HeaderField[];
}

/** Copies the messages of a batch. */
export function* archivedMessages(batch: EntryBatch): Generator<ArchivedMessage> {
  for (const message of messagesOf(batch)) yield { ...message, headers: headerFields(message.headers) };
}

export interface ReadOptions extends Context {
  readonly select?: MessageSelection | undefined;
  /** No other sequences are needed. A source may pass them all the same. */
  readonly only?: SequenceRanges | undefined;
  /** The reader stops after a few messages, and may come back for their neighbours. Nothing is to be fetched ahead. */
  readonly isProbe?: boolean | undefined;
  /** The kernels whose memory is to hold the batches. Default: new ones. */
  readonly kernels?: Kernels | undefined;
  /** Called with the number of stored bytes that were read so far. */
  readonly onRead?: ((bytes: number) => void) | undefined;
}

/** A stream as it was stored: in an archive, or in a repository. */
export interface MessageSource {
  /** For people: a path, or "APP/ORDERS". */
  readonly name: string;
  readonly config: (BucketConfig & { readonly allow_atomic?: unknown }) | undefined;
  /** It has only some messages of its stream. */
  readonly isPart?: boolean;
  /** Without it, every lookup is a scan. */
  readonly index?: StreamIndex | undefined;
  /** Passes the selected messages to `take`, in ascending order, and yields after each part. */
  readonly read: (take: (batch: EntryBatch) => void, options: ReadOptions) => AsyncGenerator<void>;
}

/** The chunks of one object. */
export interface WantedChunks {
  readonly subject: string;
  readonly count: number;
  readonly bytes: number;
  /** The sequence of the object's metadata. */
  readonly sequence: number;
}

/** What the counts of chunks show. */
export interface ChunkAudit {
  /** The expected subjects whose count may be wrong. */
  readonly subjects: ReadonlySet<string>;
  /** The sequences of their chunks, and of all orphaned ones. */
  readonly sequences: SequenceRanges;
  /** The subjects whose chunks were not counted, except in a total. There an orphan can make up for a lost chunk. */
  readonly uncounted: ReadonlySet<string>;
}

/** Shortcuts to keys and objects. */
export interface StreamIndex {
  /** The newest message with one of these subjects. Undefined if there is none. */
  findNewest(subjects: readonly string[], signal?: AbortSignal): Promise<ArchivedMessage | undefined>;
  /**
   * The sequences of the chunks of these objects. The search reads them, and passes them to `take` in ascending groups,
   * of which the last comes first. After undefined, the caller discards those and reads by subject.
   */
  locateChunks(
    objects: readonly WantedChunks[],
    take: (chunks: readonly ArchivedMessage[]) => unknown,
    signal?: AbortSignal,
  ): Promise<SequenceRanges | undefined>;
  /**
   * Compares the number of chunks with the expected one for each subject. `metadata`: the sequences of the other messages.
   * It reads no chunk, unless `countsAll` makes it read those that it could not count otherwise. After undefined, the
   * caller scans.
   */
  auditChunks(
    expected: ReadonlyMap<string, number>,
    metadata: SequenceRanges,
    options?: Context & { readonly countsAll?: boolean | undefined },
  ): Promise<ChunkAudit | undefined>;
}

/** Yields copies of the selected messages, a few at a time. */
export async function* copiedMessages(
  read: MessageSource["read"],
  options: ReadOptions = {},
): AsyncGenerator<readonly ArchivedMessage[]> {
  let found: ArchivedMessage[] = [];
  const take = (batch: EntryBatch): void => {
    for (const message of archivedMessages(batch)) found.push(message);
  };
  for await (const _ of read(take, options)) {
    yield found;
    found = [];
  }
}

/** The settings that identify a bucket. */
export type BucketConfig = Pick<StreamConfig, "name" | "subjects" | "mirror">;
