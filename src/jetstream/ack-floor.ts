import { parseRfc3339 } from "../formats/rfc3339.ts";
import { SequenceRanges } from "../formats/sequence-ranges.ts";
import type { ConsumerConfig, ConsumerInfo, StreamState } from "./api-types.ts";
import { filtersOf } from "./consumer-filters.ts";

type ReportedPosition = Pick<ConsumerInfo, "config" | "created" | "delivered" | "ack_floor" | "num_ack_pending"> &
  Pick<DeliveryCount, "beforeFilterChange">;

/** The messages of a stream, as far as a search for a consumer's start needs them. */
export interface SearchedStream {
  readonly sequences: SequenceRanges;
  /** Returns the messages of `among` that match one of the subjects. Omitting some only makes the result earlier. */
  readonly select: (among: SequenceRanges, subjects: readonly string[]) => Promise<SequenceRanges>;
  /** A sequence up to which all messages were stored before a time, in ns. A low answer only makes the result earlier. */
  readonly lastBefore: (time: bigint) => Promise<number>;
}

export interface DeliveryCount {
  readonly lastDelivered: number;
  /** Includes redeliveries. */
  readonly deliveries: number;
  readonly beforeFilterChange?: FilteredCount | undefined;
}

/** The deliveries of a consumer while it had other filters. Counting back over a wider filter would stop too late. */
export interface FilteredCount extends Omit<DeliveryCount, "beforeFilterChange"> {
  readonly filters: readonly string[];
}

/**
 * Up to 2.12, the ack floor stays 0 until the first delivered message is acknowledged, wherever the consumer started.
 * Such a floor does not mean that the consumer needs the whole stream. Pure.
 */
export function hasUnsetFloor({ config, ack_floor, num_ack_pending }: ReportedPosition): boolean {
  const awaitsFirstAck = num_ack_pending > 0 && ack_floor.stream_seq === 0 && ack_floor.consumer_seq === 0;
  return awaitsFirstAck && (config.deliver_policy ?? "all") !== "all";
}

/**
 * Returns a sequence before the first message that a consumer received.
 *
 * Two estimates can each be too late, so the earlier one counts. The count of deliveries is too late if the filter was
 * widened unseen, and the creation time if a restart has followed an update. An early result repeats messages, but skips none.
 */
export async function findStartFloor(
  { config, created }: Pick<ConsumerInfo, "config" | "created">,
  count: DeliveryCount,
  stream: SearchedStream,
): Promise<number> {
  const policy = config.deliver_policy;
  // This policy skips matching messages, so the count proves nothing.
  if (policy === "last_per_subject") return 0;
  const counted = await countBack(config, count, stream);
  if (counted === 0) return 0;
  if (policy === "by_start_sequence") return Math.min(counted, Math.max(0, Number(config.opt_start_seq ?? 0) - 1));
  const startTime = policy === "by_start_time" ? config.opt_start_time : created;
  const beforeStart = await stream.lastBefore(parseRfc3339(String(startTime)) ?? 0n);
  // Its first message precedes its creation. If the count does not get there, any earlier message can be the first.
  if (policy === "last") return counted < beforeStart ? counted : 0;
  // Only an updated consumer is younger than its last delivery, and that update may have widened its filter.
  const hasLostCreationTime = policy === "new" && beforeStart >= count.lastDelivered;
  return hasLostCreationTime ? 0 : Math.min(counted, beforeStart);
}

/**
 * A consumer receives every matching message from its start on, so counting its deliveries back from the last one reaches
 * the start: 4 deliveries up to sequence 24 give 20. Redeliveries and deleted messages make the result too early.
 */
async function countBack(config: ConsumerConfig, count: DeliveryCount, stream: SearchedStream): Promise<number> {
  const { lastDelivered, deliveries, filters } = count.beforeFilterChange ?? { ...count, filters: filtersOf(config) };
  const startSequence = mayPrecedeStart(config) ? 0 : Number(config.opt_start_seq ?? 0);
  const configuredFloor = startSequence > 0 && startSequence <= lastDelivered ? startSequence - 1 : 0;
  const subjects = filters.filter((subject) => subject !== ">");
  let remaining = deliveries;
  for (let end = lastDelivered, width = Math.max(1, deliveries); end > configuredFloor; end -= width, width *= 2) {
    const window = stream.sequences.upTo(end).above(Math.max(configuredFloor, end - width));
    const matches = subjects.length > 0 && window.count > 0 ? await stream.select(window, subjects) : window;
    if (matches.count >= remaining) return firstOfLast(matches, remaining) - 1;
    remaining -= matches.count;
  }
  return configuredFloor;
}

/**
 * Servers before 2.11 start a consumer at the end of the stream if its start sequence lies beyond that. Later ones record
 * their API level in each consumer that they create.
 */
const mayPrecedeStart = ({ metadata }: ConsumerConfig): boolean =>
  (metadata as Readonly<Record<string, string>> | null | undefined)?.["_nats.req.level"] === undefined;

/** The first of the last `count` sequences. */
function firstOfLast(sequences: SequenceRanges, count: number): number {
  let toSkip = sequences.count - count;
  for (const [first, last] of sequences) {
    if (toSkip <= last - first) return first + toSkip;
    toSkip -= last - first + 1;
  }
  return 1;
}

/** Replaces each unset ack floor with the consumer's start. Throws what the stream throws. */
export async function withStartFloors<Consumer extends ReportedPosition>(
  consumers: readonly Consumer[],
  stream: SearchedStream,
): Promise<Consumer[]> {
  return await Array.fromAsync(consumers, async (consumer) => {
    if (!hasUnsetFloor(consumer)) return consumer;
    const { stream_seq: lastDelivered, consumer_seq: deliveries } = consumer.delivered;
    const { beforeFilterChange } = consumer;
    const floor = await findStartFloor(consumer, { lastDelivered, deliveries, beforeFilterChange }, stream);
    return { ...consumer, ack_floor: { ...consumer.ack_floor, stream_seq: floor } };
  });
}

/**
 * A stream whose messages have not been read: its state lists the sequences only if none was deleted. `readTimeMs`:
 * when one message was stored, if that can be found out.
 */
export function unreadStream(
  state: Pick<StreamState, "first_seq" | "last_seq" | "messages">,
  readTimeMs: (sequence: number) => Promise<number | undefined>,
): SearchedStream {
  const isContiguous = state.messages > 0 && state.messages === state.last_seq - state.first_seq + 1;
  return {
    sequences: SequenceRanges.from(isContiguous ? [[state.first_seq, state.last_seq]] : []),
    select: async () => new SequenceRanges(),
    lastBefore: async (time) => {
      let earlier = Math.max(0, state.first_seq - 1);
      for (let later = state.last_seq + 1; later - earlier > 1;) {
        const middle = Math.floor((earlier + later) / 2);
        const timeMs = (await readTimeMs(middle)) ?? Number.POSITIVE_INFINITY;
        if (timeMs < Number(time / 1_000_000n)) earlier = middle;
        else later = middle;
      }
      return earlier;
    },
  };
}
