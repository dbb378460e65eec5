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

/** Shortcuts to keys and objects. Where a method returns undefined, the caller falls back to a scan. */
export interface StreamIndex {
  /** The newest message with one of these subjects. Only a scan proves that there is none. */
  findNewest(subjects: readonly string[], signal?: AbortSignal): Promise<ArchivedMessage | undefined>;
  /** The sequences of the chunks of these objects, for `ReadOptions.only`. */
  locateChunks(objects: readonly WantedChunks[], signal?: AbortSignal): Promise<SequenceRanges | undefined>;
  /**
   * Compares the number of chunks with the expected one for each subject, without reading them. `metadata`: the
   * sequences of the other messages. Returns the expected subjects that may differ, and the sequences of their chunks and
   * of all orphaned ones.
   */
  auditChunks(
    expected: ReadonlyMap<string, number>,
    metadata: SequenceRanges,
  ): Promise<{ readonly subjects: ReadonlySet<string>; readonly sequences: SequenceRanges } | undefined>;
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
