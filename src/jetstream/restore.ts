import { isRelightError, RelightError } from "../errors.ts";
import { Flag } from "../hints/flag.ts";
import { type Context, uncancelled } from "../system/context.ts";
import { pause, retry } from "../system/until.ts";
import { hasErrCode } from "./api-error.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { StreamConfig, StreamInfo } from "./api-types.ts";
import { hintFor } from "./error-hints.ts";
import { JetStreamApi, type JetStreamApiOptions } from "./jetstream-api.ts";
import {
  nameTakenCodes,
  RestoreSender,
  reservedBytes,
  restoreCancelled,
  restoreError,
  type SenderOptions,
} from "./restore-sender.ts";
import { timings } from "./timings.ts";
import { isUnusedName } from "./unused-name.ts";
import type { Wire } from "./wire/wire.ts";

export { defaultInFlight, type RestoreProgress } from "./restore-sender.ts";

export interface RestoreOptions extends JetStreamApiOptions, SenderOptions {
  /**
   * The S2-compressed archive in pieces of any size. They are sent without copying: the memory of a piece must not
   * change until `inFlight` further chunks were requested.
   */
  readonly archive: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /**
   * Bytes in one message, at most the server's max_payload. Default 512 KiB, or 128 KiB for a near server with the NATS
   * client.
   */
  readonly chunkSize?: number | undefined;
  /** Called when the server has received everything and works on the stream. */
  readonly onSent?: () => void;
}

/**
 * Larger chunks need fewer acknowledgements: 2.15 takes a million messages in 4.0 s with 512 KiB, in 5.2 s with 128
 * KiB.
 */
const defaultChunkSize = 512 * 1024;
/** The NATS client copies what it sends, so chunks are small where that is fast enough. */
const nearClientChunkSize = 128 * 1024;
/** Above this round-trip time, in milliseconds, the link needs more unacknowledged bytes. */
const farAwayMs = 4;

/**
 * Sends an archive to the server, which restores the stream, and returns the stream's information.
 *
 * Up to `inFlight` chunks are unacknowledged at a time, which makes restores to far servers fast. They use one
 * connection, which keeps them in order. The server gives up after 5 s without a chunk, so `archive` must not pause for
 * that long. Source: nats-server `server/jetstream_api.go` (`processStreamRestore`).
 *
 * The server's report is no proof: compare the state with the content of the archive.
 *
 * Throws RESTORE_FAILED (the server's reason in the message, its number in `context.errCode`), STREAM_EXISTS,
 * CONNECTION_LOST and TIMEOUT (whether the stream exists now is unknown in both), CANCELLED. Nothing is cleaned up
 * here.
 *
 * @example
 * const info = await restoreStream(connection, { config, archive: createReadStream("stream.arc.s2") });
 * console.log(info.state.messages);
 */
export function restoreStream(connection: Wire, options: RestoreOptions): Promise<StreamInfo> {
  return restoreOnReceiver(connection, options, (send) => send());
}

/** Calls `send`, which requests the restore, until it accepts the receiver. Both return the subject for the archive. */
type ReceiverChoice = (send: () => Promise<string>) => Promise<string>;

/** Like {@link restoreStream}, for a caller that knows the cluster well enough to reject a receiver. */
export async function restoreOnReceiver(
  connection: Wire,
  options: RestoreOptions,
  choose: ReceiverChoice,
): Promise<StreamInfo> {
  const { config } = options;
  const api = new JetStreamApi(connection, options);
  const deliverSubject = await requestRestore(options, api, config, choose);
  const sender = new RestoreSender(connection, deliverSubject, options);
  try {
    const near = (connection.roundTripMs ?? (await connection.rtt())) <= farAwayMs;
    const fitting = near && !connection.transient ? nearClientChunkSize : defaultChunkSize;
    const maxPayload = connection.info?.max_payload ?? fitting;
    const chunkSize = Math.max(1, Math.min(options.chunkSize ?? fitting, maxPayload));
    for await (const piece of options.archive) {
      for (let at = 0; at < piece.length; at += chunkSize) {
        await sender.send(piece.subarray(at, at + chunkSize));
      }
    }
    await sender.drained();
    options.onSent?.();
    const answer = await sender.finish();
    if (answer.error) throw restoreError(config, answer.error);
    return answer as StreamInfo;
  } finally {
    sender.close();
  }
}

/**
 * In a cluster, the answer with the subject for the archive can be lost on its way to our server. The receiver then
 * waits in vain, and the request is answered with one of these codes.
 */
const isStalled = hasErrCode(ApiErrorCode.streamRestoreFailed, ApiErrorCode.streamNotAssigned);

/** Requests a restore, and returns the subject for the archive. Asks once more if that answer was lost. */
async function requestRestore(
  context: Context,
  api: JetStreamApi<Wire>,
  config: StreamConfig,
  choose: ReceiverChoice,
): Promise<string> {
  const { signal } = context;
  // Only `send` heeds a cancellation, so that a name which we have taken is freed.
  const waiting = uncancelled(context);
  const send = async (): Promise<string> => {
    if (signal?.aborted) throw restoreCancelled(config.name, signal);
    const subject = `STREAM.RESTORE.${config.name}`;
    const timeoutMs = Math.max(api.timeoutMs, 30_000);
    const answer = await api.request<{ deliver_subject?: string }>(subject, { config }, { timeoutMs });
    if (!answer.deliver_subject) throw misplaced(config.name);
    return answer.deliver_subject;
  };
  const request = (): Promise<string> => choose(send);
  try {
    const { resourcesKnown } = timings;
    return await retry(waiting, resourcesKnown, request, hasErrCode(ApiErrorCode.noPeers)).catch(
      async (error: unknown) => {
        if (!isStalled(error) || !api.connection.info?.cluster || !(await freeName(waiting, api, config.name)))
          throw error;
        return await retry(waiting, resourcesKnown, request, hasErrCode(...nameTakenCodes));
      },
    );
  } catch (error) {
    throw refused(config, error);
  }
}

/** Only the server that the cluster prefers expects the archive. Without it, the others create the stream and say so. */
const misplaced = (stream: string): RelightError =>
  new RelightError("RESTORE_FAILED", `the cluster assigned the restore of "${stream}" to an offline server`, {
    context: { stream, isMisplaced: true },
    hint: misplacedHint,
  });
const misplacedHint = "Run the command again. To list offline servers, run relight cluster status.";

/** Deletes the name that our stalled request has taken. Returns false if that fails, or if a stream has the name. */
async function freeName(context: Context, api: JetStreamApi<Wire>, stream: string): Promise<boolean> {
  // The servers are removing what the request left, and may not answer at once.
  for (let attempt = 1; attempt <= 3; attempt++) {
    try {
      if (!(await isUnusedName(api, stream, context))) return false;
      await api.deleteStream(stream);
      return true;
    } catch {
      await pause(context, 500);
    }
  }
  return false;
}

function refused(config: StreamConfig, error: unknown): unknown {
  const { name: stream, num_replicas = 1 } = config;
  // Since 2.15 the other replicas wait in silence for the server that the cluster prefers, even if that has died.
  if (isRelightError(error, "TIMEOUT") && num_replicas > 1) {
    return new RelightError("TIMEOUT", error.message, {
      cause: error,
      context: { ...error.context, isMisplaced: true },
      hint: misplacedHint,
    });
  }
  if (!(error instanceof RelightError) || error.code !== "API_ERROR") return error;
  const errCode = error.context.errCode;
  if (typeof errCode === "number" && nameTakenCodes.includes(errCode)) {
    return new RelightError("STREAM_EXISTS", `Stream "${stream}" already exists`, {
      cause: error,
      context: { stream },
    });
  }
  return new RelightError(
    "RESTORE_FAILED",
    `the server rejected the restore of "${stream}": ${error.message}${reservedBytes(config, errCode)}`,
    {
      cause: error,
      context: { ...error.context, stream },
      hint:
        errCode === ApiErrorCode.noPeers
          ? noPeersHint(config)
          : hintFor({ err_code: Number(errCode), description: error.message }),
    },
  );
}

/** One error code covers every reason against a placement, so the hint names each setting that can be the cause. */
function noPeersHint({ placement, num_replicas = 1 }: StreamConfig): string {
  const { cluster, tags = [] } = placement ?? {};
  const constraints = [
    ...(cluster ? [`cluster ${cluster}`] : []),
    ...(tags.length > 0 ? [`${tags.length === 1 ? "tag" : "tags"} ${tags.join(", ")}`] : []),
  ];
  const sentences = ["No running server can host the stream."];
  if (constraints.length > 0) {
    sentences.push(
      `The stream's placement requires ${constraints.join(" and ")}.`,
      `Pass ${Flag.dropPlacement} to ignore the placement in the backup, or override it with ${Flag.tag} or ${Flag.cluster}.`,
    );
  }
  if (num_replicas > 1) sentences.push(`Pass ${Flag.replicas} to restore with fewer than ${num_replicas} replicas.`);
  return [...sentences, "Check the servers and their storage with: relight cluster status"].join(" ");
}
