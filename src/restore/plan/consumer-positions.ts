import type { ArchiveFacts, ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isLongLivedConsumer } from "../../jetstream/held-consumer.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { mayStraddle215, versionRules } from "../../jetstream/version-rules.ts";
import type { ConsumerUndo } from "./choices.ts";
import { formatConsumerNames } from "./consumer-names.ts";

// A restored consumer needs its position and its original configuration: no update can change the deliver policy, so an
// application that declares its consumer could not start otherwise. This file decides how to get both where an archive
// does not carry the position.

type ConsumerConfig = ConsumerFacts["config"];

export type StreamBounds = Pick<ArchiveFacts, "messages" | "firstSequence" | "streamLastSequence">;

/** Whether the deliver policy starts at the stream's end, so that a lost position skips the backlog. Pure. */
export const startsAtEnd = ({ deliver_policy: policy }: ConsumerConfig): boolean =>
  policy === "new" || policy === "last" || policy === "last_per_subject";

/** Whether the server can set a consumer to a sequence, as long as that is not before its start. Pure. */
export const canBeReset = (config: ConsumerConfig, version: ServerVersion): boolean =>
  versionRules(version).resetsConsumers && !startsAtEnd(config);

/**
 * The last sequence that a recreated consumer must not receive. Servers report an ack floor of 0 until the first
 * acknowledgement, so the last delivery counts if nothing is pending. Pure.
 */
export function floorOf({ state }: ConsumerFacts): number {
  if (!state) return 0;
  return state.pending === 0 ? state.delivered.stream_seq : state.ack_floor.stream_seq;
}

/**
 * Whether the consumer still needs messages before its `opt_start_seq`. Servers before 2.11 start a new consumer at the
 * end of the stream if its start lies beyond that, and keep its configuration. Pure.
 */
function isBeforeStart(consumer: ConsumerFacts): boolean {
  const { config, state, setBackFrom } = consumer;
  if (!state) return false;
  // An ack floor of 0 may only be unset.
  const position = setBackFrom ?? (floorOf(consumer) || state.delivered.stream_seq);
  return position + 1 < Number(config.opt_start_seq ?? 0);
}

/** Whether the consumer skips messages if a server starts it by its deliver policy again. Pure. */
export const skipsIfRestarted = (consumer: ConsumerFacts): boolean =>
  startsAtEnd(consumer.config) || isBeforeStart(consumer);

/**
 * How a consumer that is created by request gets to its ack floor.
 *
 * - `create`: its deliver policy starts there anyway.
 * - `reset`: the server's reset API moves it.
 * - `fetch`: Relight fetches and acknowledges the messages up to there.
 * - `while-publishing`: it is created when the republished stream ends there.
 * - `start-sequence`: its deliver policy becomes `by_start_sequence`. This is the last resort.
 */
export type RecreationMethod = "create" | "reset" | "fetch" | "while-publishing" | "start-sequence";

export interface RecreationCase {
  readonly stream: StreamConfig;
  readonly bounds: StreamBounds;
  readonly version: ServerVersion;
  /** Relight publishes the stream's messages one by one. */
  readonly isRepublished: boolean;
}

/** Fetching downloads every message. Only a memory stream is known to be small enough for that. */
const maxFetchedFromFiles = 100_000;

/** Pure. */
export function chooseRecreationMethod(
  consumer: ConsumerFacts,
  { stream, bounds, version, isRepublished }: RecreationCase,
): RecreationMethod {
  const { config, state } = consumer;
  // A work queue holds only unacknowledged messages.
  if (!state || stream.retention === "workqueue") return "create";
  const isEmpty = bounds.messages === 0;
  const nextSequence = isEmpty ? bounds.streamLastSequence + 1 : Math.max(floorOf(consumer) + 1, bounds.firstSequence);
  const start = startByPolicy(config, bounds);
  const startsTooLate = !startsAtEnd(config) && start !== undefined && start > nextSequence;
  if (start === nextSequence || (isEmpty && !startsTooLate)) return "create";
  // No application declares an ephemeral consumer again.
  if (!isLongLivedConsumer(config)) return "start-sequence";
  // No request moves a consumer to before its start. Some servers do, if the stream ends there when it is created.
  if (startsTooLate)
    return isRepublished && versionRules(version).clampsStartSequence ? "while-publishing" : "start-sequence";
  if (canBeReset(config, version)) return "reset";
  // A push consumer cannot be stopped at a sequence, and `original` replays at the pace of the publishers.
  const isFetchable = !startsAtEnd(config) && !config.deliver_subject && config.replay_policy !== "original";
  const isCheap = stream.storage === "memory" || nextSequence - bounds.firstSequence <= maxFetchedFromFiles;
  if (isFetchable && isCheap) return "fetch";
  return isRepublished ? "while-publishing" : "start-sequence";
}

/** Undefined if the start depends on the subjects or times of the messages. */
function startByPolicy(
  config: ConsumerConfig,
  { firstSequence, streamLastSequence }: StreamBounds,
): number | undefined {
  switch (config.deliver_policy ?? "all") {
    case "all":
      return firstSequence;
    case "new":
      return streamLastSequence + 1;
    case "by_start_sequence":
      return Math.max(firstSequence, Number(config.opt_start_seq));
    default:
      return undefined;
  }
}

/** The consumers that keep their deliver policy only if the messages are republished. Pure. */
export const consumersNeedingRepublish = (
  facts: ArchiveFacts,
  stream: StreamConfig,
  version: ServerVersion,
): ConsumerFacts[] =>
  facts.consumers.filter(
    (consumer) =>
      chooseRecreationMethod(consumer, { stream, bounds: facts, version, isRepublished: true }) === "while-publishing",
  );

/** A server reads no position from a v1 archive for a consumer with `mem_storage`. Pure. */
export const hasMemoryPosition = ({ config, state }: ConsumerFacts, stream: StreamConfig): boolean =>
  config.mem_storage === true && state !== undefined && isLongLivedConsumer(config) && stream.retention !== "workqueue";

/** The consumers whose position a v1 archive loses, and no reset can restore. Pure. */
export const consumersLostInV1 = (
  consumers: readonly ConsumerFacts[],
  stream: StreamConfig,
  version: ServerVersion,
): ConsumerFacts[] =>
  consumers.filter((consumer) => hasMemoryPosition(consumer, stream) && !canBeReset(consumer.config, version));

/** An upper bound for the messages that a consumer still needs. It ignores filters and gaps. */
const maxBacklog = (consumer: ConsumerFacts, { messages, lastSequence }: StreamContent): number =>
  Math.min(messages, Math.max(0, lastSequence - floorOf(consumer)));

type StreamContent = Pick<ArchiveFacts, "consumers" | "messages" | "firstSequence" | "lastSequence">;

export interface PositionsPlan {
  readonly change: readonly ConsumerChange[];
  readonly warnings: readonly string[];
}

/**
 * The consumers that would skip to their start sequence if they were sent in a v2 archive. The server creates each consumer
 * at its start, and ignores a state with a lower ack floor as outdated. Pure.
 */
export const consumersLostInV2 = ({ consumers, firstSequence }: StreamContent): ConsumerFacts[] =>
  consumers.filter((consumer) => {
    const nextSequence = Math.max(floorOf(consumer) + 1, firstSequence);
    return consumer.state !== undefined && nextSequence < Number(consumer.config.opt_start_seq ?? 0);
  });

/**
 * Whether the restore may have to recreate the consumers at their ack floors, because a meta leader before 2.15 ignores
 * those that a newer server has restored: see `assignIgnoredConsumers`. An election decides that. Pure.
 */
export const mayRecreateConsumers = (stream: StreamConfig, version: ServerVersion): boolean =>
  (stream.num_replicas ?? 1) > 1 && mayStraddle215(version);

/** Whether a new leader of this restored consumer starts with the last message of each subject: see `replicasSkipSuperseded`. Pure. */
export function restartsOnElection(config: ConsumerConfig, stream: StreamConfig, version: ServerVersion): boolean {
  const isReplicated = (stream.num_replicas ?? 1) > 1 && config.num_replicas !== 1;
  const hasSkipList = config.deliver_policy === "last_per_subject" && stream.max_msgs_per_subject !== 1;
  return isReplicated && hasSkipList && versionRules(version).replicasSkipSuperseded;
}

/**
 * Gives a start sequence to the consumers that would skip messages with their own deliver policy. The result reports the
 * changed configuration. Pure.
 */
export function planStartSequences(
  content: StreamContent,
  stream: StreamConfig,
  version: ServerVersion,
  { isSentAsV2 }: { readonly isSentAsV2: boolean },
): PositionsPlan {
  const maySkipSuperseded = (consumer: ConsumerFacts): boolean =>
    consumer.state !== undefined &&
    isLongLivedConsumer(consumer.config) &&
    restartsOnElection(consumer.config, stream, version) &&
    maxBacklog(consumer, content) > 1;
  const affected = isSentAsV2 ? consumersLostInV2(content) : content.consumers.filter(maySkipSuperseded);
  if (affected.length === 0) return { change: [], warnings: [] };
  return {
    change: affected.map(({ name }) => ({ name, fields: {}, startsAtFloor: true })),
    warnings: [
      `${formatConsumerNames(affected)} will get a new start sequence (deliver policy by_start_sequence), because nats-server ${version.text} ` +
        "could skip the backlog otherwise. Declarations with the original configuration will fail",
    ],
  };
}

/** Whether {@link planMemoryConsumers} keeps the position of this consumer only by removing `mem_storage`. Pure. */
export function mayLoseMemoryStorage(config: ConsumerConfig, stream: StreamConfig, version: ServerVersion): boolean {
  const { updatesConsumerStorage, accepts } = versionRules(version);
  const isLost = config.mem_storage === true && !updatesConsumerStorage && !accepts.includes("v2");
  return isLost && startsAtEnd(config) && stream.storage !== "memory" && stream.retention !== "interest";
}

/**
 * Plans the consumers with `mem_storage` of a v1 archive. They are sent as file consumers, and get the setting back by an
 * update. A server that refuses this update forces a choice between position and configuration. The position wins if a
 * restart by the deliver policy could skip a message, or if the operator has asked for it (`undo`). Pure.
 */
export function planMemoryConsumers(
  content: StreamContent,
  stream: StreamConfig,
  version: ServerVersion,
  undo: ConsumerUndo | undefined,
): PositionsPlan {
  const affected = consumersLostInV1(content.consumers, stream, version);
  const sendOnDisk = ({ name }: ConsumerFacts): ConsumerChange => ({ name, fields: {}, isSentOnDisk: true });
  if (versionRules(version).updatesConsumerStorage) return { change: affected.map(sendOnDisk), warnings: [] };

  const moved = undo ? [undo, ...(undo.others ?? [])].map(({ name }) => name) : [];
  const needsPosition = (consumer: ConsumerFacts): boolean =>
    moved.includes(consumer.name) || (startsAtEnd(consumer.config) && maxBacklog(consumer, content) > 0);
  const onDisk = affected.filter(needsPosition);
  // Only in a cluster of mixed versions, which supports neither the reset nor the update.
  const repeating = affected.filter((consumer) => !needsPosition(consumer) && !startsAtEnd(consumer.config));
  const reason = `nats-server ${version.text} cannot restore the position of an in-memory consumer`;
  const warnings: string[] = [];
  if (onDisk.length > 0) {
    warnings.push(
      `${formatConsumerNames(onDisk)} will be restored without mem_storage, because ${reason}. Declarations with mem_storage will fail`,
    );
  }
  if (repeating.length > 0) {
    warnings.push(
      `in-memory ${formatConsumerNames(repeating)} will restart by the deliver policy and repeat messages, because the servers run different versions`,
    );
  }
  return { change: onDisk.map(sendOnDisk), warnings };
}
