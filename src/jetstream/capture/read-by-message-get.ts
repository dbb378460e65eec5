import { isRelightError } from "../../errors.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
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

const noMessageFound = 10037;
const mostInFlight = 256;
const bytesInFlight = 16 * 1024 * 1024;

const encoder = new TextEncoder();

/**
 * Reads with one request to the stream's leader for each message, many at a time. It is exact on every version and for
 * every retention policy, has no side effects, and reads some ten thousand messages a second. Gaps of any size are
 * skipped.
 */
export async function readByMessageGet(range: CaptureRange): Promise<CaptureEnd> {
  const { api, stream, through, sink, signal } = range;
  const window = Math.max(1, Math.min(mostInFlight, Math.floor(bytesInFlight / Math.max(1, range.averageBytes))));
  let next = range.from;
  try {
    while (next <= through) {
      if (signal?.aborted) return { outcome: "interrupted", next, reason: "cancelled" };
      await sink.room();
      const first = await getMessage(api, stream, { seq: next, next_by_subj: ">" });
      if (!first || first.seq > through) break;
      next = take(range, first);
      const rest: Promise<StoredMessage | undefined>[] = [];
      // A message that is not written yet would look like a gap.
      const end = Math.max(next, Math.min(first.seq + window, (range.written ?? through) + 1));
      for (let seq = next; seq < end; seq++) rest.push(getMessage(api, stream, { seq }));
      // Wait for all requests before another reading begins.
      for (const answer of await Promise.allSettled(rest)) {
        if (answer.status === "rejected") throw answer.reason;
        if (answer.value) next = take(range, answer.value);
      }
      next = end;
    }
    return { outcome: "done", next: through + 1 };
  } catch (error) {
    const passing = isRelightError(error, "TIMEOUT") || isRelightError(error, "CONNECTION_LOST");
    if (passing || isRelightError(error, "JETSTREAM_UNAVAILABLE") || isRelightError(error, "STREAM_OFFLINE")) {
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
    if (isRelightError(error, "API_ERROR") && error.context.errCode === noMessageFound) return undefined;
    throw error;
  }
}
