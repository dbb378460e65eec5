import { setImmediate } from "node:timers/promises";
import { RelightError } from "../errors.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { V1Writer } from "../formats/archive/v1-writer.ts";
import { V2Writer } from "../formats/archive/v2-writer.ts";
import type { ArchiveEdit, EditTarget } from "../formats/edit/archive-edit.ts";
import { ConsumerEditor } from "../formats/edit/consumer-editor.ts";
import { describeHead, type EditedStream } from "../formats/edit/stream-editor.ts";
import type { BackupSource } from "./backup-source.ts";
import { PieceQueue } from "./piece-queue.ts";
import { drain, type ReadEditedOptions, readEdited } from "./read-edited.ts";

export interface EncodeOptions
  extends Omit<EditTarget, "compress">,
    Pick<ReadEditedOptions, "cut" | "signal" | "onRead"> {
  /** `as-needed`: only while the reader is slower than the encoding. */
  readonly compress: boolean | "as-needed";
  readonly consumerEdit?: Pick<ArchiveEdit, "leaveOutConsumers" | "changeConsumers"> | undefined;
  /** v2: the result of an earlier reading, as the archive begins with it. Without it, the source is read twice. */
  readonly known?: EditedStream | undefined;
  /** A piece stays valid until so many further ones were taken. Default 1. */
  readonly inUse?: number | undefined;
  /** Sees the messages too. */
  readonly watch?: ReadEditedOptions["begin"] | undefined;
  /** Called when everything is read. The end of the archive follows only if this succeeds. */
  readonly beforeEnd?: ((edited: EditedStream) => Promise<void>) | undefined;
}

/**
 * Yields a source as an archive, while it is read. Whenever this waits, the pieces so far end with a whole S2 chunk.
 * Throws what the source throws, and then never yields the end of the archive.
 */
export async function* encodeArchive(source: BackupSource, options: EncodeOptions): AsyncGenerator<Uint8Array> {
  const pieces = new PieceQueue(options.inUse ?? 1);
  const compress = options.compress === "as-needed" ? () => pieces.isReaderSlower : options.compress;
  const writing = { compress, write: (bytes: Uint8Array) => pieces.write(bytes) };
  const edit = (consumers: readonly ArchivedConsumer[]): readonly ArchivedConsumer[] =>
    new ConsumerEditor(options.consumerEdit ?? {}).result(consumers, undefined).kept;
  const isV2 = options.format === "v2";
  const known = isV2
    ? (options.known ?? (await drain(readEdited(source, { ...options, begin: () => () => {} }))))
    : undefined;
  const head = known ? describeHead(known.content, edit(known.consumers)) : [];
  let writer: V1Writer | V2Writer;
  let whole: EditedStream | undefined;
  const parts = readEdited(source, {
    ...options,
    begin: (kernels, consumers) => {
      writer = isV2 ? new V2Writer(kernels, writing) : new V1Writer(kernels, { ...options, ...writing });
      if (writer instanceof V2Writer) writer.begin(head);
      const watch = options.watch?.(kernels, consumers);
      return (batch) => {
        watch?.(batch);
        writer.messages(batch);
      };
    },
    end: (edited) => {
      const { content, consumers, kept } = edited;
      if (known && !known.kept.equals(kept)) throw changedMeanwhile(source);
      if (writer instanceof V2Writer) writer.end(head);
      else writer.end(content.lastSequence, content.lastTime ?? 0n, edit(consumers));
      whole = edited;
    },
  });
  for await (const _part of parts) {
    yield* pieces.take();
    // The socket sends only while the event loop turns.
    await setImmediate();
  }
  await options.beforeEnd?.(whole as EditedStream);
  yield* pieces.take();
}

export const changedMeanwhile = ({ location }: BackupSource): RelightError =>
  new RelightError("ARCHIVE_DAMAGED", `${location} had other messages when it was read again`);
