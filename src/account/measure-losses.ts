import { isRelightError } from "../errors.ts";
import { messageTtl } from "../formats/message-ttl.ts";
import type { StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import { captureStream } from "../jetstream/capture/capture-stream.ts";
import { lastStoredBy } from "../jetstream/capture/last-stored-by.ts";
import { subjectPages } from "../jetstream/capture/read-by-subject.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import { linkLimit } from "../jetstream/link-limit.ts";
import { streamWithDeleted } from "../jetstream/stream-with-deleted.ts";
import { type Context, clockOf } from "../system/context.ts";

/** Losses that must be counted with requests, because the state of the stream does not show them. */
export interface MeasuredLosses {
  /** Messages beyond `max_msgs_per_subject`; null: the list of subjects may be too large to request. */
  readonly overEach?: number | null;
  /** Messages older than `max_age`; null: the messages cannot be read. */
  readonly tooOld?: number | null;
  /** Messages whose `Nats-TTL` has expired; `whole`: all messages were checked. */
  readonly outlived?: { readonly messages: number; readonly whole: boolean };
}

/** Maximum number of bytes to read when looking for messages with a TTL. */
const readAtMost = 64 * 2 ** 20;
/** Do not request more deleted sequences than this: the server lists each of them. */
const maxDeleted = 100_000;

/** We assume that an entry in the list of subjects has at most this many bytes. */
const subjectBytes = 256;

/** Counts what a live stream would lose by this configuration. Reads only. Throws what the API throws. */
export async function measureLosses(
  context: Context,
  api: JetStreamApi,
  info: StreamInfo,
  config: StreamConfig,
): Promise<MeasuredLosses> {
  const { config: before, state } = info;
  if (state.messages === 0) return {};
  const each = config.max_msgs_per_subject ?? -1;
  const tighter = (after: number, now: number): boolean => after > 0 && (now <= 0 || after < now);
  const measured: { -readonly [Field in keyof MeasuredLosses]: MeasuredLosses[Field] } = {};
  if (tighter(each, before.max_msgs_per_subject ?? -1)) measured.overEach = await countOverEach(api, info, each);
  if (tighter(config.max_age ?? 0, before.max_age ?? 0)) {
    const now = info.ts ? Date.parse(info.ts) : clockOf(context).now();
    measured.tooOld = await countBefore(api, info, now - (config.max_age ?? 0) / 1e6).catch((error: unknown) => {
      if (isRelightError(error, "PERMISSION_DENIED", "SNAPSHOT_UNSUPPORTED")) return null;
      throw error;
    });
  }
  const ttl = config.allow_msg_ttl === true || Number(config.subject_delete_marker_ttl ?? 0) > 0;
  if (ttl && before.allow_msg_ttl !== true) measured.outlived = await countOutlived(context, api, info);
  return measured;
}

async function countOverEach(api: JetStreamApi, info: StreamInfo, each: number): Promise<number | null> {
  const { name: stream } = info.config;
  const listBytes = Math.min(info.state.bytes, (info.state.num_subjects ?? 0) * subjectBytes);
  if (listBytes > linkLimit(api, info) / 2) return null;
  let over = 0;
  for await (const counts of subjectPages(api, stream)) {
    for (const messages of Object.values(counts)) over += Math.max(0, messages - each);
  }
  return over;
}

/** Counts messages older than a time. */
async function countBefore(api: JetStreamApi, info: StreamInfo, momentMs: number): Promise<number> {
  const { state } = info;
  if (Date.parse(state.last_ts) < momentMs) return state.messages;
  const low = (await lastStoredBy(api, info, Math.ceil(momentMs) - 1)) + 1;
  const deleted = Number(state.num_deleted ?? 0);
  const answer = deleted === 0 || deleted > maxDeleted ? undefined : await streamWithDeleted(api, info);
  const before = ((answer?.state.deleted ?? []) as readonly number[]).filter((seq) => seq < low).length;
  return Math.min(state.messages, Math.max(0, low - state.first_seq - before));
}

async function countOutlived(
  context: Context,
  api: JetStreamApi,
  info: StreamInfo,
): Promise<{ readonly messages: number; readonly whole: boolean }> {
  const { signal } = context;
  const enough = new AbortController();
  const now = BigInt(clockOf(context).now()) * 1_000_000n;
  let messages = 0;
  let bytes = 0;
  const sink = {
    take: (_: number, time: bigint, subject: Uint8Array, headers: Uint8Array, payload: Uint8Array): void => {
      bytes += subject.length + headers.length + payload.length;
      if (headers.length > 0) {
        const ttl = messageTtl(headers);
        if (typeof ttl === "bigint" && time + ttl <= now) messages++;
      }
      if (bytes > readAtMost) enough.abort();
    },
    room: async (): Promise<void> => {},
  };
  try {
    const stop = signal ? AbortSignal.any([signal, enough.signal]) : enough.signal;
    await captureStream(api, info, {
      sink,
      signal: stop,
      inboxPrefix: api.inboxPrefix,
    });
    return { messages, whole: true };
  } catch (error) {
    if (isRelightError(error, "SNAPSHOT_UNSUPPORTED")) return { messages, whole: false };
    if (!enough.signal.aborted || signal?.aborted) throw error;
    return { messages, whole: false };
  }
}
