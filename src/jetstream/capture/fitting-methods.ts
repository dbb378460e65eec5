import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { limitOf } from "../limit-of.ts";
import {
  answerOverhead,
  largestPossible,
  linkLimit,
  maxPayloadOf,
  messageGetBytes,
  tooLargeForLink,
} from "../link-limit.ts";
import { snapshotDesyncsQueue } from "../snapshot-hazards.ts";
import { hasSnapshots } from "../version-rules.ts";
import type { CaptureSink } from "./capture-sink.ts";
import type { CaptureMethod } from "./choose-method.ts";

export interface FittingOptions {
  readonly methods: readonly CaptureMethod[];
  /** The last sequence that is wanted. */
  readonly through: number;
  /** Reads the headers of the messages with a consumer, from the first wanted one up to a sequence. */
  readonly readHeaders: (sink: CaptureSink, through: number) => Promise<unknown>;
}

export interface Fitting {
  readonly methods: readonly CaptureMethod[];
  /** The sizes of the messages after this sequence are unknown. Infinity if they do not matter. */
  readonly fitsThrough: number;
}

/** The largest message in bytes: of the wanted ones, and of all that a reading can make the server send. */
interface Sizes {
  wanted: number;
  sent: number;
}

/** The largest answer that each method can get. */
const answerBytes: Readonly<Record<CaptureMethod, (sizes: Sizes) => number>> = {
  consumer: ({ sent }) => sent,
  "direct-get": ({ sent }) => sent + answerOverhead,
  "single-direct-get": ({ wanted }) => wanted + answerOverhead,
  "message-get": ({ wanted }) => messageGetBytes(wanted),
};

/**
 * Leaves out the methods that could make the server send more than the link carries; see {@link linkLimit}. If the
 * stream's state does not limit the size of its messages enough, a consumer reads their sizes first.
 *
 * Throws SNAPSHOT_UNSUPPORTED if no method is left, and what the API and `readHeaders` throw.
 */
export async function fittingMethods(api: JetStreamApi, info: StreamInfo, options: FittingOptions): Promise<Fitting> {
  const unlimited = { methods: options.methods, fitsThrough: Number.POSITIVE_INFINITY };
  // A single server names itself in the information on one stream, but not in its list.
  if (info.cluster && linkLimit(api, info) === Number.POSITIVE_INFINITY) return unlimited;
  // The given state may also be old, or describe only a part of the stream.
  const now = await api.streamInfo(info.config.name);
  let limit = linkLimit(api, now);
  if (limit === Number.POSITIVE_INFINITY) return unlimited;
  const bound = largestPossible(now);
  const mayMeasure = bound > limit && options.methods.includes("consumer");
  const measured = mayMeasure ? await measure(options, now.state.last_seq) : undefined;
  const desyncsQueue = snapshotDesyncsQueue(now.config, api.hostVersion);
  const isLastResort = desyncsQueue || !hasSnapshots(api.hostVersion, now.config);
  // Without snapshots there is no other way. So trust max_msg_size, and that the servers between allow as much as ours.
  const assumed = isLastResort ? Math.min(bound, limitOf(now.config.max_msg_size)) : bound;
  if (isLastResort) limit = Math.max(limit, maxPayloadOf(api));
  const sizes = measured ?? { wanted: assumed, sent: assumed };
  const methods = options.methods.filter((method) => answerBytes[method](sizes) <= limit);
  if (methods.length === 0) throw tooLargeForLink(info.config.name, limit, measured ? "is" : "may be", isLastResort);
  // A batch goes on into messages that come meanwhile.
  const single = methods.filter((method) => method !== "direct-get");
  return { methods: single.length > 0 ? single : methods, fitsThrough: Math.min(options.through, now.state.last_seq) };
}

/**
 * A consumer has no last sequence. It sends on until its flow-control window is full, which begins at 2 MiB and grows
 * with what was read. Source: nats-server server/consumer.go (`setMaxPendingBytes`, `processFlowControlResponse`).
 */
const sentBeyond = (readBytes: number): number => Math.min(34 * 2 ** 20, 4 * 2 ** 20 + 2 * readBytes);

/** Undefined if the stream does not accept the consumer. */
async function measure({ readHeaders, through }: FittingOptions, last: number): Promise<Sizes | undefined> {
  const sizes: Sizes = { wanted: 0, sent: 0 };
  const enough = new Error("enough messages are measured");
  let within = 0;
  let beyond = 0;
  const take: CaptureSink["take"] = (sequence, _, subject, headers) => {
    const size = storedSize(headers);
    sizes.sent = Math.max(sizes.sent, size);
    if (sequence <= through) {
      sizes.wanted = Math.max(sizes.wanted, subject.length + size);
      within += subject.length + size;
    } else beyond += subject.length + size;
    if (beyond > sentBeyond(within)) throw enough;
  };
  try {
    await readHeaders({ take, room: () => Promise.resolve() }, last);
  } catch (error) {
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED", "PERMISSION_DENIED")) return undefined;
    if (error !== enough) throw error;
  }
  return sizes;
}

/** The server leaves out the payload, and adds its size as the last header. */
function storedSize(headers: Uint8Array): number {
  const text = Buffer.from(headers.buffer, headers.byteOffset, headers.length).toString("latin1");
  const added = text.lastIndexOf("Nats-Msg-Size: ");
  const own = added === "NATS/1.0\r\n".length ? 0 : added + "\r\n".length;
  return own + Number.parseInt(text.slice(added + "Nats-Msg-Size: ".length), 10);
}
