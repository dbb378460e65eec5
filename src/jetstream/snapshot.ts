import { createInbox } from "@nats-io/nats-core";
import { RelightError } from "../errors.ts";
import type { StreamConfig, StreamState } from "./api-types.ts";
import { JetStreamApi, type JetStreamApiOptions } from "./jetstream-api.ts";
import type { ServerVersion } from "./server-version.ts";
import {
  type ConversationOptions,
  SnapshotConversation,
  type SnapshotEnd,
  snapshotCancelled,
} from "./snapshot-conversation.ts";
import { versionRules } from "./version-rules.ts";
import type { Wire } from "./wire/wire.ts";

export type { SnapshotEnd, SnapshotProgress } from "./snapshot-conversation.ts";

export interface SnapshotOptions extends JetStreamApiOptions, ConversationOptions {
  /** Include consumers, with their state. Default true. */
  readonly consumers?: boolean;
  /** Let the server check its store first (up to 2.14; 2.15 always checks every message). */
  readonly check?: boolean | undefined;
  /** Bytes in one message, at most the server's max_payload. Default 30 KiB. */
  readonly chunkSize?: number | undefined;
  /** Bytes that the server may send without acknowledgement. Servers before 2.12.5 always use 8 MiB. */
  readonly windowSize?: number | undefined;
  /** The version of the stream's leader, which decides the fields of the request. Default: the connected server's. */
  readonly leaderVersion?: ServerVersion | undefined;
}

export interface Snapshot {
  /** The stream's configuration at the start. A v2 archive does not contain it. */
  readonly config: StreamConfig;
  /** The stream's state at the start. The archive may also contain messages published later. */
  readonly state: StreamState;
  /** The S2-compressed archive in order. Must be read once and to its end. */
  readonly chunks: AsyncIterable<Uint8Array>;
  /** Resolves after the last chunk was read. Rejects with the same error as the iteration. */
  readonly ended: Promise<SnapshotEnd>;
  /** Stops the snapshot. The server notices that nothing receives it and gives up. */
  cancel(): void;
}

/**
 * For the NATS client. Messages below 64 KiB, which Node reads from a socket at once, mostly arrive without a copy; the
 * client collects larger ones in growing buffers. With 128 KiB a million small messages peaked at 211 MB instead of 145
 * to 150 MB, in about the same time on a busy machine.
 */
const clientChunkSize = 30 * 1024;
/**
 * For connections without garbage, where fewer and larger messages are better. Still small enough for a slow link to
 * acknowledge in time.
 */
const nearChunkSize = 512 * 1024;
const farChunkSize = 128 * 1024;
/** For a near server. As fast as the server's own 8 MiB, with less memory. */
const nearWindowSize = 2 * 1024 * 1024;
const farAwayMs = 4;

/**
 * Requests a snapshot from the leader of a stream and returns the archive while it arrives.
 *
 * Use the connection for nothing else meanwhile, and without reconnecting: a snapshot does not survive that. Every
 * chunk that asks for an acknowledgement gets exactly one, as a surplus one blocks the server's side of the connection.
 * It is sent on arrival while fewer than `bufferBytes` wait for the reader. A server gives up after 2 to 5 s without
 * one. Source: nats-server `server/jetstream_api.go` (`streamSnapshot`).
 *
 * This does not check completeness, since no server reports it reliably: decode the archive to its end.
 *
 * Throws STREAM_NOT_FOUND, SNAPSHOT_UNSUPPORTED, SNAPSHOT_FAILED and the errors of {@link JetStreamApi}. The iteration
 * throws SNAPSHOT_FAILED (the server ended with a 500 that says why), SNAPSHOT_STALLED (408, or silence for longer than
 * `idleTimeoutMs`), CONNECTION_LOST, CANCELLED.
 *
 * @example
 * const snapshot = await snapshotStream(connection, "ORDERS");
 * await pipeline(snapshot.chunks, createWriteStream("stream.arc.s2"));
 * console.log(await snapshot.ended); // { status: 204, bytes: 1843200, ... }
 */
export async function snapshotStream(
  connection: Wire,
  stream: string,
  options: SnapshotOptions = {},
): Promise<Snapshot> {
  const api = new JetStreamApi(connection, options);
  const rules = versionRules(options.leaderVersion ?? api.serverVersion);
  const { signal } = options;
  if (signal?.aborted) throw snapshotCancelled(stream, signal);

  // Use a subject without wildcards: newer servers reject them, and older ones wait 2 s for interest in them.
  const deliverSubject = createInbox(options.inboxPrefix);
  const conversation = new SnapshotConversation(connection, stream, deliverSubject, options);
  try {
    const near = (connection.roundTripMs ?? (await connection.rtt())) <= farAwayMs;
    const fitting = near ? nearChunkSize : farChunkSize;
    const chunkSize = options.chunkSize ?? (connection.transient ? fitting : clientChunkSize);
    const windowSize = rules.windowSize ? (options.windowSize ?? (near ? nearWindowSize : undefined)) : undefined;
    const check = options.check ?? false;
    const answer = await api.request<{ config: StreamConfig; state: StreamState }>(
      `STREAM.SNAPSHOT.${stream}`,
      {
        deliver_subject: deliverSubject,
        no_consumers: !(options.consumers ?? true),
        chunk_size: Math.min(chunkSize, connection.info?.max_payload ?? chunkSize),
        window_size: windowSize,
        jsck: check || undefined,
      },
      // With the check the answer arrives only after the server has read the whole stream.
      { timeoutMs: check ? Math.max(api.timeoutMs, 3_600_000) : Math.max(api.timeoutMs, 10_000) },
    );
    conversation.begin();
    return {
      config: answer.config,
      state: answer.state,
      chunks: conversation.queue,
      ended: conversation.ended,
      cancel: () => conversation.stop(new RelightError("CANCELLED", `the snapshot of "${stream}" was cancelled`)),
    };
  } catch (error) {
    conversation.stop(error);
    throw snapshotRequestError(stream, error);
  }
}

function snapshotRequestError(stream: string, error: unknown): unknown {
  if (!(error instanceof RelightError)) return error;
  const context = { ...error.context, stream };
  if (error.code === "TIMEOUT") {
    return new RelightError(
      "STREAM_OFFLINE",
      `the snapshot request for "${stream}" timed out; the stream may have no leader`,
      { cause: error, context },
    );
  }
  if (error.code !== "API_ERROR") return error;
  if (/no impl/i.test(error.message)) {
    return new RelightError("SNAPSHOT_UNSUPPORTED", `cannot snapshot memory stream "${stream}": ${error.message}`, {
      cause: error,
      context,
    });
  }
  return new RelightError(
    "SNAPSHOT_FAILED",
    `the server rejected the snapshot request for "${stream}": ${error.message}`,
    {
      cause: error,
      context,
      hint: /in progress|10064/.test(error.message)
        ? "Wait for the running snapshot to finish. Before 2.15, nats-server allows only one snapshot per stream at a time."
        : undefined,
    },
  );
}
