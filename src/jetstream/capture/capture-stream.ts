import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { pause, until } from "../../system/until.ts";
import type { StreamInfo } from "../api-types.ts";
import { connectionLost } from "../connection-lost.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { timings } from "../timings.ts";
import { averageMessageBytes } from "./answer-budget.ts";
import type { CaptureEnd, CaptureRange, CaptureReader, CaptureSink } from "./capture-sink.ts";
import { type CaptureMethod, chooseMethods, isImported } from "./choose-method.ts";
import { type Fitting, fittingMethods } from "./fitting-methods.ts";
import { readByConsumer } from "./read-by-consumer.ts";
import { readByDirectGet, readBySingleDirectGet } from "./read-by-direct-get.ts";
import { readByMessageGet } from "./read-by-message-get.ts";

export interface CaptureOptions extends Pick<CaptureRange, "sink" | "inboxPrefix" | "dedicate">, Context {
  /** Methods to try, instead of those that suit a stream with a leader. Any replica or mirror may then answer. */
  readonly methods?: readonly CaptureMethod[] | undefined;
  /** Use no direct gets, which lose an empty header block. */
  readonly exact?: boolean;
  /** Read few messages without a consumer, if that works. */
  readonly sparesConsumer?: boolean | undefined;
  /** How many messages beyond the end may be read, to catch up with those that are overwritten meanwhile. */
  readonly further?: number | undefined;
  /** How long the server may be silent before the rest is requested again, in milliseconds. Default 4,000. */
  readonly silenceMs?: number | undefined;
  /** How long a server may take to come back, in milliseconds. Default 30,000, or more with a long timeout. */
  readonly comingBackMs?: number | undefined;
}

export interface Captured {
  /** The methods that were used, in order: more than one if the first did not work to the end. */
  readonly methods: readonly CaptureMethod[];
  /** The reason for each interruption after which the reading continued. */
  readonly interruptions: readonly string[];
  /** The stream's information after the reading. */
  readonly after: StreamInfo;
}

const readers: Readonly<Record<CaptureMethod, CaptureReader>> = {
  consumer: readByConsumer,
  "direct-get": readByDirectGet,
  "single-direct-get": readBySingleDirectGet,
  "message-get": readByMessageGet,
};

/**
 * Reads a stream from its leader, message by message and in ascending order, up to the last sequence in `info`. If a
 * delivery is lost, the server is silent or the connection breaks, the reading continues after the last message that
 * arrived.
 *
 * Throws SNAPSHOT_UNSUPPORTED (no method works, or its answers would be too large for a leaf connection: take a snapshot
 * instead), SNAPSHOT_STALLED (no more messages arrive), SOURCE_CHANGED (it is no longer the same stream),
 * STREAM_NOT_FOUND, CONNECTION_LOST, CANCELLED, and the errors of the sink.
 */
export async function captureStream(api: JetStreamApi, info: StreamInfo, options: CaptureOptions): Promise<Captured> {
  const plan = await planCapture(api, info, options);
  const through = info.state.last_seq + (options.further ?? 0);
  return read(api, info, { ...options, ...plan, through, anyCopy: options.methods !== undefined });
}

/**
 * Reads messages with a consumer that leaves out each payload, and adds its size as the header `Nats-Msg-Size`. Throws
 * what {@link captureStream} throws.
 */
export function captureHeaders(
  api: JetStreamApi,
  info: StreamInfo,
  { filter, ...options }: CaptureOptions & { readonly through: number; readonly filter?: string | undefined },
): Promise<Captured> {
  const consumer = { headers_only: true, filter_subject: filter === ">" ? undefined : filter };
  return read(api, info, { ...options, methods: ["consumer"], fitsThrough: 0, anyCopy: false, consumer });
}

/** Returns the methods that {@link captureStream} tries. Throws the same errors. */
export async function planCapture(
  api: JetStreamApi,
  info: StreamInfo,
  options: Omit<CaptureOptions, "sink">,
): Promise<Fitting> {
  const { exact = false, further = 0, sparesConsumer } = options;
  const methods =
    options.methods ??
    chooseMethods(info, api.hostVersion, { imported: isImported(api.prefix), exact, sparesConsumer });
  const through = info.state.last_seq + further;
  if (info.state.messages === 0) return { methods, fitsThrough: through };
  const readHeaders = (sink: CaptureSink, last: number): Promise<Captured> =>
    captureHeaders(api, info, { ...options, sink, through: last });
  return fittingMethods(api, info, { methods, through, readHeaders });
}

interface Reading extends CaptureOptions, Pick<CaptureRange, "through" | "fitsThrough" | "anyCopy" | "consumer"> {
  readonly methods: readonly CaptureMethod[];
}

async function read(api: JetStreamApi, info: StreamInfo, options: Reading): Promise<Captured> {
  // A request that is sent during an election gets no answer, so there must be time for a second one.
  const { signal, through, comingBackMs = Math.max(timings.comingBack.withinMs, 1.5 * api.timeoutMs) } = options;
  const clock = clockOf(options);
  const { name } = info.config;
  const { state } = info;
  const waiting = [...options.methods];
  const methods: CaptureMethod[] = [];
  const interruptions: string[] = [];
  let next = Math.max(1, state.first_seq);
  let backBy: number | undefined;
  let refused = "";
  let denied: RelightError | undefined;
  for (let method = waiting.shift(); state.messages > 0 && next <= through;) {
    if (signal?.aborted) throw cancelled(name, signal);
    if (method === undefined) {
      if (denied) throw denied;
      const message = `cannot read messages from stream "${name}": ${refused}`;
      throw new RelightError("SNAPSHOT_UNSUPPORTED", message, { context: { stream: name } });
    }
    if (methods.at(-1) !== method) methods.push(method);
    const end = await readers[method]({
      ...options,
      api,
      stream: name,
      config: info.config,
      from: next,
      lastBefore: state.last_seq,
      averageBytes: averageMessageBytes(info),
      silenceMs: options.silenceMs ?? 4_000,
    }).catch((error: unknown) => interruptionOf(error, next));
    if (end.next > next || end.outcome === "done") backBy = undefined;
    next = end.next;
    if (end.outcome === "done") break;
    if (end.outcome === "unsuitable") {
      refused = end.reason ?? "";
      denied ??= end.denied;
      if (methods.at(-1) === method && waiting.length > 0 && next === Math.max(1, state.first_seq)) methods.pop();
      method = waiting.shift();
      continue;
    }
    if (signal?.aborted) throw cancelled(name, signal);
    interruptions.push(end.reason ?? "");
    backBy ??= clock.monotonic() + comingBackMs;
    if (await comesBack(options, api, info, backBy - clock.monotonic())) continue;
    const message = `reading stream "${name}" stalled at sequence ${end.next}: ${end.reason ?? ""}`;
    const hint = `Check that the server is running. On a slow connection, increase ${Flag.timeout}.`;
    throw new RelightError("SNAPSHOT_STALLED", message, { context: { stream: name }, hint });
  }
  if (signal?.aborted) throw cancelled(name, signal);
  const after = await api.streamInfo(name);
  checkSameStream(info, after);
  return { methods, interruptions, after };
}

const passing = ["TIMEOUT", "CONNECT_FAILED", "CONNECTION_LOST", "STREAM_OFFLINE", "JETSTREAM_UNAVAILABLE"] as const;

/** Turns errors of a server that is briefly away into an interruption, and throws all others again. */
function interruptionOf(error: unknown, next: number): CaptureEnd {
  if (!isRelightError(error, ...passing)) throw error;
  return { outcome: "interrupted", next, reason: error.message };
}

/** Whether the server answers again in time. Checks that it is still the same stream. */
async function comesBack(context: Context, api: JetStreamApi, info: StreamInfo, withinMs: number): Promise<boolean> {
  const { name } = info.config;
  const refuseClosed = async (): Promise<void> => {
    if (api.connection.isClosed()) {
      throw connectionLost(`connection lost while reading stream "${name}"`, await api.connection.closed());
    }
  };
  const answers = async (): Promise<boolean> => {
    const now = await api.streamInfo(name).catch(ignoring(...passing));
    if (now) checkSameStream(info, now);
    else await refuseClosed();
    return now !== undefined;
  };
  await refuseClosed();
  if (withinMs <= 0) return false;
  // A server that answers may still interrupt the next reading at once.
  await pause(context, timings.comingBack.everyMs);
  return await until(context, { ...timings.comingBack, withinMs }, answers);
}

/** Throws SOURCE_CHANGED. */
export function checkSameStream(before: StreamInfo, now: StreamInfo): void {
  const { name } = before.config;
  if (now.created === before.created && now.state.last_seq >= before.state.last_seq) return;
  const what = now.created === before.created ? "lost its messages" : "was deleted and recreated";
  throw new RelightError("SOURCE_CHANGED", `stream "${name}" ${what} while it was being read`, {
    context: { stream: name },
  });
}

function cancelled(stream: string, signal: AbortSignal): RelightError {
  return new RelightError("CANCELLED", `the backup of "${stream}" was cancelled`, { cause: signal.reason });
}
