import { setImmediate } from "node:timers/promises";
import { RelightError } from "../errors.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { V1Writer, type V1WriterOptions } from "../formats/archive/v1-writer.ts";
import { V2Writer } from "../formats/archive/v2-writer.ts";
import type { ArchiveEdit, EditTarget } from "../formats/edit/archive-edit.ts";
import { ConsumerEditor } from "../formats/edit/consumer-editor.ts";
import { fromStreamStart } from "../formats/edit/edit-consumers.ts";
import { describeHead, type EditedStream, stateFromCounts } from "../formats/edit/stream-editor.ts";
import type { Compress } from "../formats/s2/s2-encoder.ts";
import type { Context } from "../system/context.ts";
import { BackgroundCompression } from "./background-compression.ts";
import type { BackupSource } from "./backup-source.ts";
import { PieceQueue } from "./piece-queue.ts";
import { drain, type ReadEditedOptions, readEdited } from "./read-edited.ts";

export type EncodableSource = Pick<BackupSource, "consumers" | "location" | "read">;

export interface EncodeOptions
  extends Context,
    Omit<EditTarget, "compress">,
    Pick<V1WriterOptions, "forcesIndexRewrite" | "onIndex">,
    Pick<ReadEditedOptions, "cut" | "onRead"> {
  readonly compress: Compress;
  /** v1 only: compress the message blocks as a server does on disk. */
  readonly compressBlocks?: boolean | undefined;
  readonly consumerEdit?: Pick<ArchiveEdit, "leaveOutConsumers" | "changeConsumers"> | undefined;
  /** The result of an earlier read. A v2 archive begins with the message counts, so without this the source is read twice. */
  readonly known?: EditedStream | undefined;
  /** The stream ends no earlier than at this sequence. */
  readonly continuesAfter?: number | undefined;
  /** The yielded buffers ("pieces") are reused. Each stays valid until this many more were taken. Default 1. */
  readonly inUse?: number | undefined;
  /** Sees the messages too. */
  readonly watch?: Pick<ReadEditedOptions, "begin"> | undefined;
  /** Called when everything is read. The end of the archive follows only if this succeeds. */
  readonly beforeEnd?: ((edited: EditedStream) => Promise<void>) | undefined;
}

/**
 * Yields a source as an archive, while it is read. Whenever this waits, the pieces so far end with a whole S2 chunk.
 * Throws what the source throws, and then never yields the end of the archive.
 */
export async function* encodeArchive(source: EncodableSource, options: EncodeOptions): AsyncGenerator<Uint8Array> {
  const pieces = new PieceQueue(options.inUse ?? 1);
  const write = (bytes: Uint8Array): void => pieces.write(bytes);
  // A caller that chooses for each block stops compressing when that is the bottleneck, and so needs no worker.
  using background = options.compress === true ? new BackgroundCompression(write) : undefined;
  const writing = { compress: background?.isInline ?? options.compress, write: background?.write ?? write };
  const editConsumers = (consumers: readonly ArchivedConsumer[]): readonly ArchivedConsumer[] =>
    new ConsumerEditor(options.consumerEdit ?? {}).result(consumers, undefined).kept;
  const isV2 = options.format === "v2";
  const countMessages = (): Promise<EditedStream> => drain(readEdited(source, { ...options, begin: () => () => {} }));
  const known = isV2 ? (options.known ?? (await countMessages())) : undefined;
  const lastSequenceOf = ({ content }: EditedStream): number =>
    Math.max(content.lastSequence, options.continuesAfter ?? 0);
  const describeKnown = (edited: EditedStream) => {
    const numbers = { ...edited.content, lastSequence: lastSequenceOf(edited) };
    const { first_seq: firstSequence } = stateFromCounts(numbers);
    const consumers = editConsumers(edited.consumers).map((consumer) => fromStreamStart(consumer, firstSequence));
    return describeHead(numbers, consumers);
  };
  const head = known ? describeKnown(known) : [];
  // The loop below drives both callbacks: `begin` runs before the first part, and `end` after the last.
  let writer: V1Writer | V2Writer;
  let result: EditedStream | undefined;
  const parts = readEdited(source, {
    ...options,
    begin: (kernels, consumers) => {
      writer = isV2 ? new V2Writer(kernels, writing) : new V1Writer(kernels, { ...options, ...writing });
      if (writer instanceof V2Writer) writer.begin(head);
      const watch = options.watch?.begin(kernels, consumers);
      return (batch) => {
        watch?.(batch);
        writer.messages(batch);
      };
    },
    end: (edited) => {
      const { content, consumers, kept } = edited;
      if (known && !known.kept.equals(kept)) throw changedMeanwhile(source);
      if (writer instanceof V2Writer) writer.end(head);
      else writer.end(lastSequenceOf(edited), content.lastTime ?? 0n, editConsumers(consumers));
      result = edited;
    },
  });
  for await (const _part of parts) {
    await background?.submit();
    yield* pieces.take();
    // The socket sends only while the event loop turns.
    await setImmediate();
  }
  await background?.flush();
  // The end of the archive is now queued, and is withheld if this check throws.
  await options.beforeEnd?.(result as EditedStream);
  yield* pieces.take();
}

export const changedMeanwhile = ({ location }: Pick<BackupSource, "location">): RelightError =>
  new RelightError("ARCHIVE_DAMAGED", `the messages in ${location} changed between reads`);
