import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { isoTime } from "../formats/directory/archive-facts.ts";
import { type ConsumerState, pendingAcks, redelivered } from "../formats/filestore/consumer-state.ts";
import { type Description, describeConsumer, describeState } from "../formats/natsarc/encode-natsarc.ts";
import type { ConsumerInfo, StreamConfig, StreamState } from "../jetstream/api-types.ts";
import { countText } from "../text/text.ts";

/** Facts about the messages that were read. */
export interface CapturedContent {
  readonly messages: number;
  readonly first: number;
  readonly firstTime: bigint | undefined;
  readonly storedBytes: number;
}

/** What a consumer's leader reports, as far as an archive needs it. */
type ReportedConsumer = Pick<ConsumerInfo, "name" | "config" | "delivered" | "ack_floor" | "num_ack_pending">;

/** The zero time of Go. */
const never = "0001-01-01T00:00:00Z";

/** `state.json` of a captured stream: the last sequence is the one from before the reading. */
export function capturedState(state: StreamState, content: CapturedContent, consumers: number): Description {
  const empty = content.messages === 0;
  const firstIfEmpty = state.last_seq > 0 ? state.last_seq + 1 : state.first_seq;
  const first = empty ? firstIfEmpty : content.first;
  const deleted = empty ? 0 : state.last_seq - content.first + 1 - content.messages;
  return describeState({
    messages: content.messages,
    bytes: content.storedBytes,
    first_seq: first,
    first_ts: isoTime(content.firstTime) ?? never,
    last_seq: state.last_seq,
    last_ts: state.last_ts,
    num_deleted: deleted > 0 ? deleted : undefined,
    consumer_count: consumers,
  });
}

/** A placeholder for the state with the longest possible numbers. The real ones are known only at the end. */
export function longestState(state: StreamState, consumers: number): Description {
  const most = Number.MAX_SAFE_INTEGER;
  const text = `${"9".repeat(isoTime(0n)?.length ?? 0)}`;
  return describeState({
    messages: most,
    bytes: most,
    first_seq: most,
    first_ts: text,
    last_seq: most,
    last_ts: `${text}${state.last_ts}`,
    num_deleted: most,
    consumer_count: consumers,
  });
}

/**
 * The consumers for the archive: their configurations, and their positions from before the first message was read.
 * Servers do not say which messages are unacknowledged. So if there are any, the consumer starts again at its
 * acknowledgement floor, as 2.15 does in clusters.
 *
 * A `last_per_subject` consumer gets its position even before its first delivery, because its policy would skip the
 * backlog. It then also receives superseded messages, as it does after a server restart.
 *
 * `num_pending` cannot show whether it was going to leave any out. After a restart or an election, that count is one
 * message per subject in either case.
 */
export const capturedConsumers = (consumers: readonly ConsumerInfo[], lastSequence: number): Description[] =>
  archivedConsumers(consumers, lastSequence).map(({ name, config, state }) => describeConsumer(name, config, state));

/** The same, as whoever reads the archive finds them. */
export function archivedConsumers(consumers: readonly ReportedConsumer[], lastSequence: number): ArchivedConsumer[] {
  return consumers.map((info) => {
    const state = consumerState(info, lastSequence);
    // The configuration of an ephemeral consumer may have no name.
    const config = { name: info.name, ...withoutServersMetadata(info.config) };
    return { name: info.name, config, state };
  });
}

/** Notes about consumers that will deliver unacknowledged messages again. */
export function rolledBackNotes(consumers: readonly ConsumerInfo[]): string[] {
  return consumers
    .filter((info) => info.num_ack_pending > 0)
    .map(
      (info) =>
        `consumer "${info.name}" had ${countText(info.num_ack_pending, "unacknowledged message")}, but the server does not report which. ` +
        `After a restore, messages will be redelivered from sequence ${info.ack_floor.stream_seq + 1}`,
    );
}

function consumerState(info: ReportedConsumer, lastSequence: number): ConsumerState {
  const at = (pair: ConsumerInfo["delivered"]): ConsumerState["delivered"] => ({
    consumer: pair.consumer_seq,
    stream: Math.min(pair.stream_seq, lastSequence),
  });
  return {
    delivered: at(info.num_ack_pending > 0 ? info.ack_floor : info.delivered),
    ackFloor: at(info.ack_floor),
    pending: pendingAcks([]),
    redelivered: redelivered([]),
  };
}

/** Removes metadata that servers add to their answers but do not store. */
export function withoutServersMetadata<Config extends StreamConfig | ConsumerInfo["config"]>(config: Config): Config {
  const { metadata, ...rest } = config as { readonly metadata?: Readonly<Record<string, string>> | null };
  if (!metadata) return config;
  const kept = Object.entries(metadata).filter(([key]) => key !== "_nats.ver" && key !== "_nats.level");
  return (kept.length > 0 ? { ...rest, metadata: Object.fromEntries(kept) } : rest) as Config;
}
