import type { EntryBatch } from "../formats/archive/archive-sink.ts";
import type { KeyedHash } from "./keyed-hash.ts";
import type { MessageMark } from "./stream-record.ts";

/** How many messages at the end of a stream get a mark. */
export const marked = 4;

/** A keyed hash of one message, with its sequence and time. */
export function markOf({ kernels, rows }: EntryBatch, row: number, hash: KeyedHash): string {
  const at = rows.offset[row] as number;
  const [name, headers, payload] = [rows.nameLength, rows.headerLength, rows.payloadLength].map(
    (column) => column[row] as number,
  ) as [number, number, number];
  const head = Buffer.from(`${rows.sequence[row]} ${rows.timestamp[row]} ${name} ${headers} ${payload}\n`);
  return hash.of(head, kernels.bytes.subarray(at, at + name + headers + payload)).slice(0, 16);
}

/** Returns the marks of the last messages in a batch. */
export function lastMarks(batch: EntryBatch, hash: KeyedHash): readonly MessageMark[] {
  const from = Math.max(0, batch.count - marked);
  return Array.from({ length: batch.count - from }, (_, index) => {
    const row = from + index;
    return { sequence: batch.rows.sequence[row] as number, mark: markOf(batch, row, hash) };
  });
}
