import { isoTime } from "../../../formats/directory/archive-facts.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { messageTtl } from "../../../formats/message-ttl.ts";
import { originalHeaders, parseOriginalTime } from "../../../source/original-headers.ts";
import { fieldOf } from "../../send/publish/acted-upon-headers.ts";
import { userHeaders } from "../keys/entry-headers.ts";

/** What tells a lost message from all others. Its time lasts through every restore, and its sequence breaks a tie. */
export type Original = Pick<Message, "sequence" | "time">;

export interface Appending {
  /** Runs that work on the same append share it, so the server drops a message that both send. */
  readonly token: string;
  readonly allowsTtl: boolean;
  /** Nanoseconds since 1970. */
  readonly now: bigint;
}

/** The headers with which a lost message is published again. Of the server's own, only a TTL goes on. Pure. */
export function appendedHeaders({ sequence, time, headers }: Message, to: Appending): Uint8Array {
  const id = fieldOf(headers, "Nats-Msg-Id") ?? fieldOf(headers, originalHeaders.id);
  const ttl = to.allowsTtl ? messageTtl(headers) : undefined;
  const left = typeof ttl === "bigint" ? `${Math.max(1, Math.ceil(Number(time + ttl - to.now) / 1e9))}s` : ttl;
  const fields = {
    "Nats-Msg-Id": `relight-${to.token}-${time}-${sequence}`,
    "Nats-TTL": left,
    // The copy of a copy keeps the identity of the first original.
    [originalHeaders.sequence]: fieldOf(headers, originalHeaders.sequence) ?? String(sequence),
    [originalHeaders.time]: isoTime(parseOriginalTime(headers) ?? time),
    [originalHeaders.id]: id,
  };
  const lines = Object.entries(fields).flatMap(([name, value]) => (value ? `${name}: ${value}\r\n` : []));
  const own = userHeaders(headers).replace(/^Relight-Original-.*\r\n/gm, "");
  return Buffer.from(`NATS/1.0\r\n${lines.join("")}${own}\r\n`, "latin1");
}

/** The message that an append has copied, from the id that `appendedHeaders` gave the copy. Pure. */
export function findCopiedOriginal(headers: Message["headers"]): Original | undefined {
  const [, time, sequence] = /^relight-.+-(\d+)-(\d+)$/.exec(fieldOf(headers, "Nats-Msg-Id") ?? "") ?? [];
  return time ? { time: BigInt(time), sequence: Number(sequence) } : undefined;
}
