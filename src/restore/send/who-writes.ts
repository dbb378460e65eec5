import { isRelightError } from "../../errors.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { findMessage } from "../../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/** How many of the newest messages to read. */
const mostRead = 16;

/** Headers that tell who wrote a message. Source: nats-server `server/stream.go`, `server/scheduler.go`. */
const writers = [
  // This must come first, because copies keep the headers of the original message.
  [/^Nats-Stream-Source:/im, "the streams that it copies from"],
  [/^Nats-Marker-Reason:/im, "the server itself, which adds delete markers for expired messages"],
  [/^Nats-Scheduler:/im, "scheduled messages that were due"],
] as const;

/** Says who wrote the messages after a sequence: a stream can grow even if nobody publishes to it. */
export async function whoWrites(api: JetStreamApi, info: StreamInfo, after: number): Promise<string> {
  const { config, state } = info;
  if (config.mirror) return "the stream that it mirrors";
  const found = new Set<string>();
  for (let seq = state.last_seq; seq > after && seq > state.last_seq - mostRead; seq--) {
    try {
      const message = await findMessage(api, info, { seq });
      if (message) found.add(writers.find(([header]) => header.test(message.headers))?.[1] ?? "publishers");
    } catch (error) {
      // This user may not read the message, or it may be too large.
      if (!isRelightError(error)) throw error;
    }
  }
  return found.size > 0 ? [...found].join(", and ") : "publishers, sources or the server itself";
}
