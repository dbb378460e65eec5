import { bucketKind } from "../../archive/read/bucket-content.ts";
import { effectiveFloor } from "../../formats/filestore/consumer-state.ts";
import { hasUnsetFloor } from "../../jetstream/ack-floor.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf, removesAcknowledged } from "../../jetstream/limit-of.ts";
import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { storedState } from "../../repository/snapshots/carried-state.ts";
import type { StoredConsumer, StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StartChoice, StreamStart, WholeReason } from "./stream-start.ts";

/** What decides whether a stream may be cut at all. */
export interface StreamRole extends Pick<StreamRecord, "config" | "consumers"> {
  /** A mirror of it, or a stream that has it as a source. */
  readonly copy: string | undefined;
  /** A person has named only this stream. */
  readonly isAlone: boolean;
}

/** Why a stream is restored whole although a start was chosen. Undefined: it may be cut. Pure. */
export function wholeStart(role: StreamRole, choice: StartChoice): StreamStart | undefined {
  const { config, consumers, copy, isAlone } = role;
  const reason = reasonOfConfig(config) ?? (copy === undefined ? undefined : "origin");
  // Sources would copy again what is left out, and the streams of MQTT only work together.
  const isOverruled = isAlone && !choice.tail && reason !== "sources" && reason !== "mqtt";
  if (reason && !isOverruled) return { firstSequence: 0, reason, ...(reason === "origin" && { name: copy }) };
  const isChosen = (choice.sequence ?? choice.time) !== undefined;
  return isChosen || consumers.some(isDurable) ? undefined : { firstSequence: 0, reason: "no-consumer" };
}

function reasonOfConfig(config: StreamConfig): WholeReason | undefined {
  if (isMqttStream(config.name)) return "mqtt";
  if (config.sources?.length) return "sources";
  if (config.mirror) return "mirror";
  const bucket = bucketKind(config);
  if (bucket) return bucket;
  if (config.allow_msg_counter) return "counters";
  if (config.allow_msg_schedules) return "schedules";
  if (config.allow_rollup_hdrs) return "rollups";
  if (Number.isFinite(limitOf(config.max_msgs_per_subject))) return "per-subject";
  if (removesAcknowledged(config)) return "queue";
  return config.sealed ? "sealed" : undefined;
}

const isDurable = ({ config }: ConsumerInfo): boolean => Boolean(config.durable_name);

/** An ordered consumer or a watcher acknowledges nothing, and its client makes a new one. */
const isWorker = (one: ConsumerInfo): boolean => isDurable(one) || (one.config.ack_policy ?? "none") !== "none";

/** The oldest message that a consumer may still need. */
export interface Need {
  readonly name: string;
  readonly sequence: number;
}

/** The needs of a stream's consumers, the earliest first. Pure. */
export function consumerNeeds({
  consumers,
  consumersAfter = 0,
}: Pick<StreamRecord, "consumers" | "consumersAfter">): Need[] {
  const needOf = (consumer: StoredConsumer): number => {
    const { delivered, ack_floor: floor, num_ack_pending, num_pending, config } = consumer;
    // Its messages may be anywhere before the position that the server reports.
    if (config.deliver_policy === "last_per_subject" && delivered.consumer_seq === 0) return 1;
    const state = hasUnsetFloor(consumer) ? storedState(consumer) : undefined;
    if (state) return effectiveFloor(state) + 1;
    if (num_ack_pending > 0) return floor.stream_seq + 1;
    // A consumer of a rare subject stays at its last message, however far the stream has gone on.
    return Math.max(delivered.stream_seq, num_pending === 0 ? consumersAfter : 0) + 1;
  };
  return consumers
    .filter(isWorker)
    .map((one) => ({ name: one.name, sequence: needOf(one) }))
    .sort((a, b) => a.sequence - b.sequence);
}

/** The sequences at which a stream that may be cut could begin. */
export interface StartCandidates {
  /** The earliest first. */
  readonly needs: readonly Need[];
  /** The first message of the duplicate window. Undefined unless the tail is wanted. */
  readonly window: number | undefined;
  /** What the chosen sequence and time mean. */
  readonly chosen: number | undefined;
  /** The sequences of the stream's first and last message. */
  readonly first: number;
  readonly last: number;
}

/** Pure. */
export function decideStart({ needs, window, chosen, first, last }: StartCandidates): StreamStart {
  const [need] = window === undefined ? [] : needs;
  const starts: readonly (StreamStart | false)[] = [
    need !== undefined && { firstSequence: need.sequence, reason: "consumer", name: need.name },
    chosen !== undefined && { firstSequence: chosen, reason: "chosen" },
    // Backups and later restores recognise a stream by its last message, so a tail always has that.
    window !== undefined && { firstSequence: Math.min(window, last), reason: "duplicate-window" },
  ];
  const start = starts.filter((one) => one !== false).reduce((a, b) => (b.firstSequence < a.firstSequence ? b : a));
  if (start.firstSequence <= first || last === 0) return { ...start, firstSequence: 0 };
  const skipping = needs.filter(({ sequence }) => sequence < Math.min(start.firstSequence, last + 1));
  return skipping.length > 0 ? { ...start, skipping: skipping.map(({ name }) => name) } : start;
}
