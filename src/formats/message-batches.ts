import type { EntryBatch } from "./archive/archive-sink.ts";
import { StagedBatch } from "./archive/staged-batch.ts";
import { type Kernels, RowFlag } from "./kernels/kernels.ts";
import { messageTtl } from "./message-ttl.ts";
import { subjectBytes, subjectText } from "./subjects/subject-text.ts";

/** One message of a stream. */
export interface Message {
  readonly sequence: number;
  /** When it was stored, nanoseconds since 1970. */
  readonly time: bigint;
  /** Bytes that are not UTF-8, which servers also accept, become the code points U+DC80 to U+DCFF. */
  readonly subject: string;
  /** The stored header block, `NATS/1.0\r\n...\r\n\r\n`; empty without headers. */
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
}

/** The parts of a batch that its messages are read from. */
export interface CopiedBatch {
  readonly kernels: Pick<Kernels, "bytes">;
  readonly rows: Record<"offset" | "nameLength" | "headerLength" | "payloadLength" | "sequence", ArrayLike<number>> & {
    readonly timestamp: ArrayLike<bigint>;
  };
  readonly count: number;
}

/** A batch that stays valid, without an object for each message. */
export function copyOfBatch({ kernels, rows, count }: EntryBatch): CopiedBatch {
  const [nameLength, headerLength, payloadLength] = [rows.nameLength, rows.headerLength, rows.payloadLength].map(
    (column) => column.slice(0, count),
  ) as [Uint32Array, Uint32Array, Uint32Array];
  const lengths = nameLength.map(
    (length, row) => length + (headerLength[row] as number) + (payloadLength[row] as number),
  );
  const bytes = new Uint8Array(lengths.reduce((sum, length) => sum + length, 0));
  let end = 0;
  const offset = lengths.map((length, row) => {
    const at = rows.offset[row] as number;
    bytes.set(kernels.bytes.subarray(at, at + length), end);
    end += length;
    return end - length;
  });
  const sequence = rows.sequence.slice(0, count);
  const timestamp = rows.timestamp.slice(0, count);
  return { kernels: { bytes }, rows: { offset, nameLength, headerLength, payloadLength, sequence, timestamp }, count };
}

/** Copies the messages of a batch out of the kernels' memory. */
export function* messagesOf(batch: CopiedBatch): Generator<Message> {
  for (let row = 0; row < batch.count; row++) {
    const { sequence, time, subject, headers, payload } = messageAt(batch, row);
    yield { sequence, time, subject, headers: headers.slice(), payload: payload.slice() };
  }
}

/** One message of a batch. Its headers and payload are views of the batch's memory. */
export function messageAt({ kernels: { bytes }, rows }: CopiedBatch, row: number): Message {
  const at = rows.offset[row] as number;
  const headersAt = at + (rows.nameLength[row] as number);
  const payloadAt = headersAt + (rows.headerLength[row] as number);
  return {
    sequence: rows.sequence[row] as number,
    time: rows.timestamp[row] as bigint,
    subject: subjectText(bytes.subarray(at, headersAt)),
    headers: bytes.subarray(headersAt, payloadAt),
    payload: bytes.subarray(payloadAt, payloadAt + (rows.payloadLength[row] as number)),
  };
}

/** A message whose bytes are valid only during a call. */
export interface PassingMessage extends Omit<Message, "subject"> {
  readonly subject: Uint8Array;
}

/** Passes on the messages of a batch without copying them. */
export function takeRows(
  { kernels: { bytes }, rows, count }: EntryBatch,
  take: (message: PassingMessage) => void,
): void {
  for (let row = 0; row < count; row++) {
    const at = rows.offset[row] as number;
    const headersAt = at + (rows.nameLength[row] as number);
    const payloadAt = headersAt + (rows.headerLength[row] as number);
    take({
      sequence: rows.sequence[row] as number,
      time: rows.timestamp[row] as bigint,
      subject: bytes.subarray(at, headersAt),
      headers: bytes.subarray(headersAt, payloadAt),
      payload: bytes.subarray(payloadAt, payloadAt + (rows.payloadLength[row] as number)),
    });
  }
}

/** Bytes of messages in a batch. */
const stagingBytes = 512 * 1024;

/** Collects messages in the kernels' memory and passes them on in batches. */
export class MessageBatches {
  readonly #kernels: Kernels;
  readonly #staged: StagedBatch;

  constructor(kernels: Kernels, write: (batch: EntryBatch) => void) {
    this.#kernels = kernels;
    this.#staged = new StagedBatch(kernels, stagingBytes, write);
  }

  add({ sequence, time, subject, headers, payload }: Message): void {
    const name = subjectBytes(subject);
    const nameLength = name.length;
    const headerLength = headers.length;
    const payloadLength = payload.length;
    const at = this.#staged.place(nameLength + headerLength + payloadLength);
    const { bytes } = this.#kernels;
    bytes.set(name, at);
    bytes.set(headers, at + nameLength);
    bytes.set(payload, at + nameLength + headerLength);
    const ttl = headerLength > 0 && messageTtl(headers) !== undefined ? RowFlag.ttl : 0;
    const flags = (headerLength > 0 ? RowFlag.headers : 0) | ttl;
    this.#staged.add({ sequence, time, flags, nameLength, headerLength, payloadLength });
  }

  flush(): void {
    this.#staged.flush();
  }
}
