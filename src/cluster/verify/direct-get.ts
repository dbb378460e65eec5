import { createInbox, headers, type Msg } from "@nats-io/nats-core";
import { rawMessage } from "../../jetstream/capture/raw-message.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { clockOf } from "../../system/context.ts";
import { Listening, type ListeningOptions, messageDigest } from "./fetch-batch.ts";
import { batchBytes, type Fetched } from "./replica-access.ts";

export interface DirectGetOptions extends ListeningOptions {
  readonly api: JetStreamApi;
  readonly stream: string;
  /** The first sequence to read. */
  readonly from: number;
  readonly batch: number;
}

export interface DirectAnswer {
  /** The server whose replica answered. Null if that is not certain. */
  readonly server: string | null;
  readonly fetched: Fetched;
}

/** The end of a header block, which differs between answers. */
const changing = /\r\nNats-Num-Pending: \d+\r\nNats-Last-Sequence: \d+\r\n\r\n$/;
/** How long after the messages the traces may arrive, in ms. */
const traceMs = 1_000;

/**
 * Reads the next messages from any of a stream's replicas. A trace of the request shows which replica answered (both
 * from 2.11 on). Changes nothing on the server. Source: nats-server `server/stream.go` (`getDirectRequest`),
 * `server/msgtrace.go`.
 *
 * Throws only PERMISSION_DENIED. Everything else that the server does is in the result.
 */
export async function directGet(options: DirectGetOptions): Promise<DirectAnswer> {
  const { api, stream, from, batch } = options;
  const { connection, prefix, inboxPrefix } = api;
  const inbox = createInbox(inboxPrefix);
  const traces: MessageTrace[] = [];
  const sequences: number[] = [];
  const digests: number[] = [];
  let traced = Promise.withResolvers<void>();
  let bytes = 0;
  let foreign = false;
  const asked = `${prefix}.DIRECT.GET.${stream}`;
  // A server of 2.15 refuses the request if the user may not publish its trace.
  const published = [asked, `${inbox}.trace`];
  using listening = new Listening(connection, { subject: `${inbox}.*`, published }, receive, options);

  function receive(message: Msg): void {
    const code = message.headers?.code ?? 0;
    if (message.subject.endsWith(".trace")) {
      traces.push(message.json<MessageTrace>());
      traced.resolve();
    } else if (code === 0) take(message);
    else listening.end(endOf(code, sequences.length));
  }
  function take(message: Msg): void {
    // A mirror may answer for its origin.
    if (message.headers?.last("Nats-Stream") !== stream) foreign = true;
    const raw = rawMessage(message);
    const sequence = Number(message.headers?.last("Nats-Sequence"));
    const block = Buffer.from(raw.headers).toString("latin1").replace(changing, "");
    sequences.push(sequence);
    digests.push(messageDigest({ streamSequence: sequence, time: 0n }, { ...raw, ...told(block) }));
    bytes += raw.headers.length + raw.payload.length;
  }

  const request = JSON.stringify({ seq: from, batch, max_bytes: batchBytes, next_by_subj: ">" });
  const asking = headers();
  asking.set("Nats-Trace-Dest", `${inbox}.trace`);
  connection.publish(asked, request, { reply: `${inbox}.message`, headers: asking });
  const end = await listening.ended;
  const clock = clockOf(options);
  const deadline = clock.monotonic() + traceMs;
  while (!foreign && end !== "silent" && answeringServer(traces) === undefined && clock.monotonic() < deadline) {
    traced = Promise.withResolvers();
    const stopTimer = clock.after(deadline - clock.monotonic(), traced.resolve);
    await traced.promise;
    stopTimer();
  }
  const server = foreign ? null : (answeringServer(traces) ?? null);
  return { server, fetched: { sequences, digests, end, bytes } };
}

/** The header block already has the subject and the time. */
const told = (block: string) => ({ subject: new Uint8Array(), headers: Buffer.from(block, "latin1") });

/** 204: the end of the batch. 404: this replica finds no further message, but there may be some. */
function endOf(code: number, received: number): Fetched["end"] {
  if (code === 404) return "empty";
  if (code !== 204) return "gone";
  return received > 0 ? "full" : "empty";
}

/** One server's trace of a message, as far as it is needed. Source: nats-server `server/msgtrace.go`. */
export interface MessageTrace {
  readonly server: { readonly name: string };
  /** The number of further servers that it was sent to. They send traces too. */
  readonly hops?: number;
  /** "in": received. "eg": delivered to a client or another server. "js": stored. */
  readonly events: readonly { readonly type: string }[];
}

/**
 * The server that answered a request: the one that neither forwarded nor stored it. Undefined while traces are missing.
 * Null if it cannot be determined, for example if a client subscribes to all requests. Pure.
 */
export function answeringServer(traces: readonly MessageTrace[]): string | null | undefined {
  const told = 1 + traces.reduce((sum, { hops = 0 }) => sum + hops, 0);
  if (traces.length < told) return undefined;
  const ends = traces.filter(({ events }) => events.every(({ type }) => type !== "eg" && type !== "js"));
  return ends.length === 1 && ends[0] ? ends[0].server.name : null;
}
