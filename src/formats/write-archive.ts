import { RelightError } from "../errors.ts";
import type { ArchivedConsumer } from "./archive/archive-report.ts";
import { V1Writer } from "./archive/v1-writer.ts";
import { V2Writer } from "./archive/v2-writer.ts";
import { positionedConsumer, withinStream } from "./edit/edit-consumers.ts";
import { describeHead, stateFromCounts } from "./edit/stream-editor.ts";
import { Kernels } from "./kernels/kernels.ts";
import { type Message, MessageBatches } from "./message-batches.ts";
import { describeConsumer, longestStateDescription } from "./natsarc/encode-natsarc.ts";
import { subjectBytes } from "./subjects/subject-text.ts";

/** The content of a new archive. */
export interface ArchiveContent {
  /** `v1`: accepted by every server up to 2.15. `v2`: by 2.15 and newer. */
  readonly format: "v1" | "v2";
  /** The stream's configuration. A v1 archive contains it, and can only be restored under this name. */
  readonly config: { readonly name: string; readonly [key: string]: unknown };
  /** Creation time of the stream, RFC 3339; stored in a v1 archive. */
  readonly created: string;
  /** In ascending order of sequences; times must not decrease. */
  readonly messages: AsyncIterable<Message> | Iterable<Message>;
  /** The stream's last sequence, if it is higher than the last message's. */
  readonly lastSequence?: number;
  readonly consumers?: readonly ArchivedConsumer[];
}

export interface ArchiveTarget {
  /** Receives the archive in pieces. A piece is valid until this returns or its promise resolves. */
  write(piece: Uint8Array): void | Promise<void>;
  /**
   * v2 only: receives the final head, which replaces as many bytes at the start of the archive. It contains the number
   * of messages, which is known only at the end.
   */
  writeHead(head: Uint8Array): void | Promise<void>;
}

/** What was written. */
export interface WrittenArchive {
  readonly messages: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/**
 * Writes an archive that servers can restore. Throws BACKUP_INVALID if sequences do not ascend.
 *
 * @example
 * const file = await open("stream.tar.s2", "w");
 * await writeArchive(
 *   { format: "v1", config, created: new Date().toISOString(), messages },
 *   {
 *     write: async (piece) => void (await file.write(piece)),
 *     writeHead: async (head) => void (await file.write(head, 0, head.length, 0)),
 *   },
 * );
 */
export async function writeArchive(content: ArchiveContent, target: ArchiveTarget): Promise<WrittenArchive> {
  const { format, config, created, consumers = [] } = content;
  const kernels = Kernels.create();
  const pieces: Uint8Array[] = [];
  const write = (piece: Uint8Array): void => void pieces.push(piece.slice());
  const deliver = async (): Promise<void> => {
    for (const piece of pieces.splice(0)) await target.write(piece);
  };
  const v1 = format === "v1" ? new V1Writer(kernels, { config, created, write }) : undefined;
  const v2 = format === "v2" ? new V2Writer(kernels, { write }) : undefined;
  // Positions can only get smaller.
  const longest = consumers
    .map(positionedConsumer)
    .map(({ name, config: own, state }) => describeConsumer(name, own, state));
  v2?.begin([longestStateDescription, ...longest]);
  const batches = new MessageBatches(kernels, (batch) => (v1 ?? v2)?.messages(batch));
  let messages = 0;
  let bytes = 0;
  let first = 0;
  let last = 0;
  let firstTime: bigint | undefined;
  let lastTime: bigint | undefined;
  for await (const message of content.messages) {
    if (!(Number.isSafeInteger(message.sequence) && message.sequence > last)) {
      throw new RelightError("BACKUP_INVALID", `sequence ${message.sequence} is out of order (previous: ${last})`);
    }
    batches.add(message);
    if (messages++ === 0) [first, firstTime] = [message.sequence, message.time];
    [last, lastTime] = [message.sequence, message.time];
    const headers = message.headers.length;
    bytes += 30 + subjectBytes(message.subject).length + headers + (headers > 0 ? 4 : 0) + message.payload.length;
    if (pieces.length > 0) await deliver();
  }
  batches.flush();
  const lastSequence = Math.max(last, content.lastSequence ?? 0);
  const within = consumers.map((consumer) => withinStream(consumer, lastSequence));
  v1?.end(lastSequence, lastTime ?? 0n, within);
  const numbers = { messages, bytes, firstSequence: first, lastSequence, firstTime, lastTime };
  const head = v2?.end(describeHead(numbers, within));
  await deliver();
  if (head) await target.writeHead(head);
  return { messages, firstSequence: stateFromCounts(numbers).first_seq, lastSequence };
}
