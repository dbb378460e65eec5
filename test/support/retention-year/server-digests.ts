import { hash } from "node:crypto";
import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";

export interface MessageContent {
  readonly sequence: number;
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  readonly subject: string;
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
}

export interface MessageDigest {
  /** Equal only for messages with the same sequence, time, subject, headers and payload. */
  readonly digest: string;
  /** Of the subject, the headers and the payload. */
  readonly bytes: number;
}

export function digestOf({ sequence, time, subject, headers, payload }: MessageContent): MessageDigest {
  const head = `${sequence} ${time} ${subject} ${Buffer.from(headers).toString("latin1")}`;
  return {
    digest: hash("sha256", head + hash("sha256", payload), "base64"),
    bytes: Buffer.byteLength(subject) + headers.length + payload.length,
  };
}

/** An RFC 3339 time in UTC, in nanoseconds. */
export function parseNanoseconds(time: string): bigint {
  const [seconds = "", fraction = ""] = time.slice(0, -1).split(".");
  return BigInt(Date.parse(`${seconds}Z`)) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
}

interface StoredMessage {
  readonly seq: number;
  readonly time: string;
  readonly subject: string;
  readonly hdrs?: string;
  readonly data?: string;
}

interface StreamState {
  readonly messages: number;
  readonly first_seq: number;
  readonly last_seq: number;
  readonly deleted?: readonly number[];
}

const requestsInFlight = 256;

/** Asks the server for each message, without Relight's code. A message never changes, so it is fetched once. */
export class ServerDigests {
  readonly #nc: NatsConnection;
  readonly #streams = new Map<string, Map<number, MessageDigest>>();

  constructor(nc: NatsConnection) {
    this.#nc = nc;
  }

  /** Call it when a stream was replaced or deleted. */
  invalidate(stream: string): void {
    this.#streams.delete(stream);
  }

  /** The messages that the stream has now, in order. */
  async read(stream: string): Promise<readonly MessageDigest[]> {
    const request = { deleted_details: true };
    const { state } = await jsRequest<{ readonly state: StreamState }>(this.#nc, `STREAM.INFO.${stream}`, request);
    const deleted = new Set(state.deleted);
    const span = state.messages === 0 ? 0 : state.last_seq - state.first_seq + 1;
    const sequences = Array.from({ length: span }, (_, index) => state.first_seq + index).filter(
      (seq) => !deleted.has(seq),
    );
    const digests = this.#streams.get(stream) ?? new Map<number, MessageDigest>();
    this.#streams.set(stream, digests);
    const missing = sequences.filter((seq) => !digests.has(seq));
    for (let start = 0; start < missing.length; start += requestsInFlight) {
      const fetching = missing.slice(start, start + requestsInFlight).map((seq) => this.#fetch(stream, seq));
      for (const message of await Promise.all(fetching)) digests.set(message.sequence, digestOf(message));
    }
    return sequences.map((seq) => digests.get(seq) as MessageDigest);
  }

  async #fetch(stream: string, seq: number): Promise<MessageContent> {
    const { message } = await jsRequest<{ readonly message: StoredMessage }>(this.#nc, `STREAM.MSG.GET.${stream}`, {
      seq,
    });
    return {
      sequence: message.seq,
      time: parseNanoseconds(message.time),
      subject: message.subject,
      headers: Buffer.from(message.hdrs ?? "", "base64"),
      payload: Buffer.from(message.data ?? "", "base64"),
    };
  }
}
