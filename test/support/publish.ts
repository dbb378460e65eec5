import type { MsgHdrs, NatsConnection } from "@nats-io/nats-core";
import { answerMsOn } from "./js-request.ts";

/** Header fields in order. A name may occur more than once. */
export type HeaderFields = readonly (readonly [name: string, value: string])[];

export interface Outgoing {
  readonly subject: string;
  readonly payload?: string | Uint8Array;
  /** Fields, or the exact bytes of a header block. */
  readonly headers?: HeaderFields | Uint8Array;
}

export interface PublishAck {
  readonly stream: string;
  readonly seq: number;
  readonly duplicate?: boolean;
}

const inFlight = 256;

/**
 * Publishes messages in order and returns their acknowledgements. Throws for the first one that the stream refuses.
 *
 * Keeps a few hundred in flight, which every stream's queue accepts.
 */
export async function publishAll(nc: NatsConnection, messages: readonly Outgoing[]): Promise<PublishAck[]> {
  const acks: PublishAck[] = [];
  for (let start = 0; start < messages.length; start += inFlight) {
    const part = messages.slice(start, start + inFlight).map((message) => publishOne(nc, message));
    acks.push(...(await Promise.all(part)));
  }
  return acks;
}

/** Publishes one message and returns its acknowledgement. Throws the server's error if it is refused. */
export async function publishOne(nc: NatsConnection, message: Outgoing): Promise<PublishAck> {
  const payload = message.payload ?? new Uint8Array(0);
  const headers = message.headers === undefined ? {} : { headers: headerBlock(message.headers) };
  const reply = await nc.request(message.subject, payload, { timeout: answerMsOn(nc), ...headers });
  const ack = reply.json<PublishAck & { readonly error?: { readonly description?: string } }>();
  if (ack.error) throw new Error(`publish to ${message.subject}: ${ack.error.description}`);
  return ack;
}

/** A header block that the client sends unchanged, including blocks that its own headers cannot express. */
export function headerBlock(headers: HeaderFields | Uint8Array): MsgHdrs {
  const bytes = headers instanceof Uint8Array ? headers : encodeFields(headers);
  // The client only calls encode() on the headers that it publishes.
  return { encode: () => bytes } as unknown as MsgHdrs;
}

function encodeFields(fields: HeaderFields): Uint8Array {
  const lines = fields.map(([name, value]) => `${name}: ${value}\r\n`);
  return new TextEncoder().encode(`NATS/1.0\r\n${lines.join("")}\r\n`);
}
