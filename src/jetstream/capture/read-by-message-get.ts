import { isRelightError } from "../../errors.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { ApiErrorCode } from "../api-error-codes.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { mayGetMessages } from "../link-limit.ts";
import { messagesInBudget, withinBudget } from "./answer-budget.ts";
import type { CaptureEnd, CaptureRange, CaptureSink } from "./capture-sink.ts";

/** A message as STREAM.MSG.GET answers with it. */
export interface StoredMessage {
  readonly subject: string;
  readonly seq: number;
  /** Base64, like `data`. */
  readonly hdrs?: string;
  readonly data?: string;
  readonly time: string;
}

export const maxInFlight = 256;
/** The share of a large message's size that is still expected after each smaller one. */
const fading = 0.8;

const encoder = new TextEncoder();

/**
 * Reads with one request to the stream's leader for each message, many at a time. It is exact on every version and for
 * every retention policy, has no side effects, and reads some ten thousand messages a second. Gaps of any size are
 * skipped. Servers refuse these requests while the cluster has no meta leader.
 */
export async function readByMessageGet(range: CaptureRange): Promise<CaptureEnd> {
  const { api, stream, through, sink, signal, averageBytes } = range;
  // Large messages often come in runs, so the latest ones say more about the next than the average does.
  let expectedBytes = averageBytes;
  const pass = (message: StoredMessage): number => {
    expectedBytes = Math.max(averageBytes, expectedBytes * fading, ((message.data?.length ?? 0) * 3) / 4);
    return take(range, message);
  };
  const get = (query: object): Promise<StoredMessage | undefined> =>
    withinBudget(api, expectedBytes, () => {
      signal?.throwIfAborted();
      return getMessage(api, stream, query);
    });
  let next = range.from;
  let { fitsThrough } = range;
  let isInGap = false;
  try {
    while (next <= through) {
      if (signal?.aborted) return { outcome: "interrupted", next, reason: "cancelled" };
      await sink.room();
      let last = through;
      let skipsGap = true;
      if (Number.isFinite(fitsThrough)) {
        // The next message may be a new one of any size. So only sequences whose messages fit are requested.
        const info = await api.streamInfo(stream);
        next = Math.max(next, info.state.first_seq);
        if (next > Math.min(through, info.state.last_seq)) break;
        const allFit = mayGetMessages(api, info);
        if (allFit) fitsThrough = info.state.last_seq;
        if (next > fitsThrough) return { outcome: "unsuitable", next, reason: "new messages may be too large" };
        last = Math.min(through, fitsThrough);
        skipsGap = isInGap && allFit;
      }
      if (skipsGap) {
        const first = await get({ seq: next, next_by_subj: ">" });
        if (!first || first.seq > through) break;
        next = pass(first);
      }
      const window = Math.min(maxInFlight, messagesInBudget(expectedBytes));
      const from = next;
      const end = Math.min(next + window - 1, last);
      const rest: Promise<StoredMessage | undefined>[] = [];
      for (let seq = from; seq <= end; seq++) rest.push(get({ seq }));
      // Wait for all requests before another reading begins.
      for (const answer of await Promise.allSettled(rest)) {
        if (answer.status === "rejected") throw answer.reason;
        if (answer.value) next = pass(answer.value);
      }
      isInGap = next === from;
      next = Math.max(next, end + 1);
    }
    return { outcome: "done", next: through + 1 };
  } catch (error) {
    if (signal?.aborted && error === signal.reason) return { outcome: "interrupted", next, reason: "cancelled" };
    if (api.isMetaOutage(error)) return { outcome: "unsuitable", next, reason: "the cluster has no meta leader" };
    if (isRelightError(error, "TIMEOUT", "CONNECTION_LOST", "JETSTREAM_UNAVAILABLE", "STREAM_OFFLINE")) {
      return { outcome: "interrupted", next, reason: error.message };
    }
    if (isRelightError(error, "PERMISSION_DENIED")) {
      return { outcome: "unsuitable", next, reason: error.message, denied: error };
    }
    throw error;
  }
}

export function take({ sink }: { readonly sink: Pick<CaptureSink, "take"> }, message: StoredMessage): number {
  const headers = Buffer.from(message.hdrs ?? "", "base64");
  const payload = Buffer.from(message.data ?? "", "base64");
  const time = parseRfc3339(message.time) ?? 0n;
  sink.take(message.seq, time, encoder.encode(message.subject), headers, payload);
  return message.seq + 1;
}

/** Returns one message, or undefined if there is none. */
export async function getMessage(api: JetStreamApi, stream: string, query: object): Promise<StoredMessage | undefined> {
  try {
    return (await api.request<{ readonly message: StoredMessage }>(`STREAM.MSG.GET.${stream}`, query)).message;
  } catch (error) {
    if (isRelightError(error, "API_ERROR") && error.context.errCode === ApiErrorCode.noMessage) return undefined;
    throw error;
  }
}
