import type { ServerInfo } from "@nats-io/nats-core";
import { ignoring, RelightError } from "../errors.ts";
import { groupDigits } from "../text/text.ts";
import type { StreamInfo } from "./api-types.ts";

/** The parts of a JetStreamApi that tell where its answers come from. */
export interface ApiAddress {
  readonly prefix: string;
  readonly connection: { readonly info?: (Partial<ServerInfo> & { readonly domain?: string }) | undefined };
}

/** What we assume of the servers on the way, which do not tell their `max_payload`. */
const defaultMaxPayload = 1024 * 1024;
const unlimited = Number.POSITIVE_INFINITY;

/**
 * The size of the largest message that may come from the leader of a stream or a consumer, in bytes. A server closes a
 * leaf connection, for all of its users, if a message on it is larger than the server's `max_payload`. Routes and
 * clients have no such limit. A client cannot tell a gateway from a leaf connection, so every other cluster counts as
 * limited. Pure.
 */
export function linkLimit(api: ApiAddress, { cluster }: Pick<StreamInfo, "cluster">): number {
  return isOurs(api, cluster) ? unlimited : Math.min(maxPayloadOf(api), defaultMaxPayload);
}

/**
 * The same for lists. No answer tells which server has sent it, and a leaf node with JetStream can still pass requests
 * on to its hub. So a small `max_payload` always counts. Usual lists fit into the default one. Pure.
 */
export function listLimit(api: ApiAddress): number {
  const maxPayload = maxPayloadOf(api);
  return maxPayload < defaultMaxPayload ? maxPayload : linkLimit(api, {});
}

export const maxPayloadOf = ({ connection }: ApiAddress): number => connection.info?.max_payload ?? defaultMaxPayload;

function isOurs({ prefix, connection: { info } }: ApiAddress, cluster: StreamInfo["cluster"]): boolean {
  const domain = /^\$JS\.([^.]+)\.API$/.exec(prefix)?.[1];
  // A server without JetStream has no domain, also if the others in its cluster have one.
  if (info?.jetstream && domain !== undefined && domain !== info.domain) return false;
  if (cluster?.name) return cluster.name === info?.cluster;
  if (!info?.jetstream) return false;
  // Lists of a single server do not name it. An imported API can be anywhere.
  return cluster ? cluster.leader === info.server_name : domain !== undefined || prefix === "$JS.API";
}

/** A store counts at least this much for a message, besides its subject, headers and payload. */
const leastOverhead = 16;

/**
 * No message of the stream has more bytes of headers and payload than this. `max_msg_size` proves nothing, because it
 * may have been higher. Pure.
 */
export const largestPossible = ({ state }: StreamInfo): number =>
  Math.max(0, state.bytes - state.messages * leastOverhead);

/** Room for the subject and the other fields that an answer adds to a message. */
export const answerOverhead = 1024;

/** The size of the answer to STREAM.MSG.GET, which has the message in base64. Pure. */
export const messageGetBytes = (messageBytes: number): number => Math.ceil((messageBytes * 4) / 3) + answerOverhead;

/** Whether every answer to STREAM.MSG.GET fits through the link. Pure. */
export const mayGetMessages = (api: ApiAddress, info: StreamInfo): boolean =>
  messageGetBytes(largestPossible(info)) <= linkLimit(api, info);

/** The error for a stream whose messages are not requested. Callers take a snapshot instead, where they can. */
export function tooLargeForLink(
  stream: string,
  maxPayload: number,
  is: "is" | "may be",
  trustsLimit = false,
): RelightError {
  const safeBytes = Math.floor(((maxPayload - answerOverhead) * 3) / 4);
  const orLimit = trustsLimit && is === "may be" ? `, or set the stream's max_msg_size to at most ${safeBytes}` : "";
  const message =
    `a message in stream "${stream}" ${is} too large to read over a leaf node connection ` +
    `(max_payload: ${groupDigits(maxPayload)} bytes)`;
  return new RelightError("SNAPSHOT_UNSUPPORTED", message, {
    context: { stream, maxPayload },
    hint: `Connect directly to the cluster that hosts the stream${orLimit}.`,
  });
}

/** Resolves with undefined if the messages cannot be read one by one. */
export const unlessTooLarge = <Value>(reading: Promise<Value>): Promise<Value | undefined> =>
  reading.catch(ignoring("SNAPSHOT_UNSUPPORTED"));
