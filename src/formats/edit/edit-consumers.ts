import type { ArchivedConsumer } from "../archive/archive-report.ts";
import {
  type ConsumerState,
  type PendingAcks,
  pendingAcks,
  type Redelivered,
  redelivered,
} from "../filestore/consumer-state.ts";
import type { OpenJson } from "../filestore/meta-inf.ts";
import { PendingColumns } from "../filestore/pending-columns.ts";
import { SequenceRanges } from "../sequence-ranges.ts";

export interface ConsumerEdit {
  /** Sequences of the source that were kept. */
  readonly kept: SequenceRanges;
  /** The last sequence of the result, in its own numbers. */
  readonly lastSequence: number;
  /** Whether the kept messages were renumbered from 1. */
  readonly renumbered: boolean;
}

/**
 * Returns a consumer's state for a stream that has only the `kept` messages. Its floor and last delivery stay, or get
 * the new numbers of these messages. Pending acknowledgements stay if their messages do. No position is beyond the end
 * of the stream, or the consumer would skip new messages up to there. Pure.
 */
export function editConsumerState(state: ConsumerState, edit: ConsumerEdit): ConsumerState {
  const { kept, lastSequence, renumbered } = edit;
  // The new number of a message. A deleted one gets that of the last message before it.
  const moved = (sequence: number): number => Math.min(renumbered ? kept.countUpTo(sequence) : sequence, lastSequence);
  // A copy of a million rows takes 24 MB, and most edits change none of them.
  const stays = (sequence: number): boolean => kept.has(sequence) && moved(sequence) === sequence;
  const { pending, redelivered: again } = state;
  return {
    delivered: { consumer: state.delivered.consumer, stream: moved(state.delivered.stream) },
    ackFloor: { consumer: state.ackFloor.consumer, stream: moved(state.ackFloor.stream) },
    pending: pending.stream.every(stays) ? pending : keptPending(pending, kept, moved),
    redelivered: again.stream.every(stays) ? again : keptRedelivered(again, kept, moved),
  };
}

/**
 * Limits a consumer to a stream that ends at `lastSequence`. In a backup of a busy stream the consumer can be ahead, as
 * servers up to 2.14 copy consumers after messages. It would then miss new messages, and clusters of 2.12 to 2.15.1
 * would empty an interest stream. Pure.
 */
export function withinStream(given: ArchivedConsumer, lastSequence: number): ArchivedConsumer {
  const kept = SequenceRanges.from(lastSequence > 0 ? [[1, lastSequence]] : []);
  const consumer = positionedConsumer(given);
  const { state } = consumer;
  return state ? { ...consumer, state: editConsumerState(state, { kept, lastSequence, renumbered: false }) } : consumer;
}

/**
 * Raises the position of a consumer that a limit has overtaken to just before the stream's first message, which means the
 * same. In a v2 archive, a server ignores the whole state of a consumer whose ack floor is lower. Pure.
 */
export function fromStreamStart(consumer: ArchivedConsumer, firstSequence: number): ArchivedConsumer {
  const { state } = consumer;
  const floor = firstSequence - 1;
  if (!state || state.delivered.consumer === 0 || state.ackFloor.stream >= floor) return consumer;
  if (state.pending.stream.some((sequence) => sequence <= floor)) return consumer;
  const delivered = { ...state.delivered, stream: Math.max(state.delivered.stream, floor) };
  return { ...consumer, state: { ...state, delivered, ackFloor: { ...state.ackFloor, stream: floor } } };
}

/**
 * Gives a consumer that starts at a sequence, and has no state, the state with the same meaning. The state can be
 * edited, but the configuration must not change: clients request the consumer with the start that they know. Pure.
 */
export function positionedConsumer(consumer: ArchivedConsumer): ArchivedConsumer {
  const { opt_start_seq: start } = consumer.config;
  if (consumer.state || typeof start !== "number" || start < 1) return consumer;
  const before = { consumer: 0, stream: start - 1 };
  const state = { delivered: before, ackFloor: before, pending: pendingAcks([]), redelivered: redelivered([]) };
  return { ...consumer, state };
}

/** Appends the consumers that an archive lacks. One that it has without a state gets the added state. Pure. */
export function withAddedConsumers<Consumer extends { readonly name: string; readonly state?: unknown }>(
  archived: readonly Consumer[],
  added: readonly Consumer[],
): Consumer[] {
  const consumers = new Map(archived.map((consumer) => [consumer.name, consumer]));
  for (const consumer of added) {
    const existing = consumers.get(consumer.name) ?? consumer;
    consumers.set(consumer.name, { ...existing, state: existing.state ?? consumer.state });
  }
  return [...consumers.values()];
}

/**
 * A server takes a state of zeros for none, and then starts the consumer by its deliver policy. One delivery also tells
 * the restored consumer from one that a controller has created.
 */
export function withStartPosition(state: ConsumerState, config: ArchivedConsumer["config"]): ConsumerState {
  if (state.delivered.consumer > 0 || (config.deliver_policy ?? "all") === "all") return state;
  const begun = { consumer: 1, stream: state.delivered.stream };
  return { ...state, delivered: begun, ackFloor: begun };
}

/**
 * Adapts a consumer that starts at a sequence to renumbered messages: it starts at the new number of the first message
 * from there on. Pure.
 */
export function renumberedStart(config: OpenJson, { kept, renumbered }: ConsumerEdit): OpenJson {
  const { opt_start_seq: start } = config;
  if (!renumbered || typeof start !== "number" || start < 1) return config;
  return { ...config, opt_start_seq: kept.countUpTo(start - 1) + 1 };
}

function keptPending(pending: PendingAcks, kept: SequenceRanges, moved: (sequence: number) => number): PendingAcks {
  const left = new PendingColumns(pending.length);
  for (let row = 0; row < pending.length; row++) {
    const stream = pending.stream[row] as number;
    if (!kept.has(stream)) continue;
    left.add(moved(stream), pending.consumer[row] as number, pending.time[row] as bigint);
  }
  return left.build();
}

function keptRedelivered(again: Redelivered, kept: SequenceRanges, moved: (sequence: number) => number): Redelivered {
  const left = new PendingColumns(again.length);
  for (let row = 0; row < again.length; row++) {
    const stream = again.stream[row] as number;
    if (kept.has(stream)) left.add(moved(stream), again.count[row] as number);
  }
  return left.buildRedelivered();
}

/**
 * Renames a consumer's filters like the subjects. Returns undefined if only a part of a filter is renamed, as no filter
 * would then match the same messages. Pure.
 */
export function renameConsumerFilters(
  consumer: ArchivedConsumer,
  rename: (subject: string) => string | undefined,
): ArchivedConsumer | undefined {
  const config: Record<string, unknown> = { ...consumer.config };
  const { filter_subject: one, filter_subjects: several } = config;
  const renamed = (subject: unknown): unknown =>
    typeof subject === "string" && subject !== "" ? rename(subject) : subject;
  if (one !== undefined) config.filter_subject = renamed(one);
  if (Array.isArray(several)) config.filter_subjects = [...new Set(several.map(renamed))];
  const lost =
    (one !== undefined && config.filter_subject === undefined) ||
    (Array.isArray(several) && (config.filter_subjects as unknown[]).includes(undefined));
  return lost ? undefined : { ...consumer, config };
}
