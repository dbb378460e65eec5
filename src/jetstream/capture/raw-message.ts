import type { Msg } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import type { WireMessage } from "../wire/wire.ts";

/** The original bytes of a received message, as views of the client's buffer. */
export interface RawMessage {
  readonly subject: Uint8Array;
  /** The header block, "NATS/1.0\r\n…\r\n\r\n"; empty where the message has none. */
  readonly headers: Uint8Array;
  readonly payload: Uint8Array;
}

const nothing = new Uint8Array(0);

/**
 * Returns the exact bytes of a message of the NATS client, whose parsed headers lose spaces, empty blocks and bytes
 * that are not UTF-8. They are in undocumented fields, so they are checked. Throws INTERNAL if the client's version
 * keeps them elsewhere.
 */
export function rawMessage(message: Msg | WireMessage): RawMessage {
  if ("headerBytes" in message) {
    return { subject: Buffer.from(message.subject), headers: message.headerBytes ?? nothing, payload: message.data };
  }
  const inner = message as unknown as {
    readonly _rdata?: unknown;
    readonly _msg?: { readonly hdr?: unknown; readonly subject?: unknown };
  };
  const subject = inner._msg?.subject;
  const headerBytes = inner._msg?.hdr;
  const data = inner._rdata ?? nothing;
  if (!(data instanceof Uint8Array) || !(subject instanceof Uint8Array) || typeof headerBytes !== "number") {
    throw new RelightError("INTERNAL", "unsupported version of @nats-io/nats-core: cannot access raw message bytes");
  }
  if (headerBytes <= 0) return { subject, headers: nothing, payload: data };
  return { subject, headers: data.subarray(0, headerBytes), payload: data.subarray(headerBytes) };
}

/** One field of a message's headers. */
export function headerOf(message: Msg | WireMessage, name: string): string | undefined {
  if (!("headerBytes" in message)) return (message as Msg).headers?.get(name) || undefined;
  const text = Buffer.from(message.headerBytes ?? nothing).toString("latin1");
  return new RegExp(`\r\n${name}: *([^\r]*)`, "i").exec(text)?.[1];
}

/** The data in the reply subject of a delivered message. */
export interface Delivery {
  readonly streamSequence: number;
  readonly consumerSequence: number;
  /** Nanoseconds since 1970. */
  readonly time: bigint;
  /** Messages still to be delivered. */
  readonly pending: number;
}

/**
 * Reads `$JS.ACK.<stream>.<consumer>.<tries>.<stream sequence>.<consumer sequence>.<time>.<pending>`, or the form with
 * `<domain>.<account>` in front of the stream; undefined for any other subject. Source: nats-server server/consumer.go
 * (`replyInfo`).
 */
export function parseDelivery(reply: string): Delivery | undefined {
  if (!reply.startsWith("$JS.ACK.")) return undefined;
  const tokens = reply.split(".");
  const at = tokens.length === 9 ? 5 : 7;
  const [stream, consumer, time, pending] = tokens.slice(at, at + 4);
  if (!/^\d+$/.test(time ?? "")) return undefined;
  return {
    streamSequence: Number(stream),
    consumerSequence: Number(consumer),
    time: BigInt(time as string),
    pending: Number(pending),
  };
}
