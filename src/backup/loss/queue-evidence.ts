import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { SubjectPattern } from "../../formats/subjects/subject-pattern.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { subjectsOf } from "../../jetstream/consumer-filters.ts";
import type { Session } from "../../jetstream/session.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { readOnly } from "../../source/merge/history.ts";
import { drain } from "../../source/read-edited.ts";
import { currentDate } from "../../system/context.ts";
import {
  applyCounterRule,
  type ConsumerCounters,
  type CounterResult,
  type QueueInterval,
  type QueueState,
  readsEverything,
} from "./counter-rule.ts";
import { isLargeLoss } from "./loss-threshold.ts";

export type RecordedQueue = Pick<
  StreamRecord,
  "config" | "state" | "live" | "through" | "consumers" | "takenAt" | "serverTime"
>;

/** Pure. */
export function toQueueState(record: RecordedQueue): QueueState {
  const { config, state, live, through, consumers, takenAt, serverTime = takenAt } = record;
  const timeMs = Date.parse(serverTime);
  const oldestMs = state.messages > 0 ? Date.parse(state.first_ts) : timeMs;
  return { config, sequences: live, lastSequence: through, bytes: state.bytes, oldestMs, timeMs, consumers };
}

export function liveQueueState(
  { config, state, ts }: StreamInfo,
  live: SequenceRanges,
  consumers: RecordedQueue["consumers"],
): QueueState {
  const takenAt = currentDate().toISOString();
  return toQueueState({ config, state, live, through: state.last_seq, consumers, takenAt, serverTime: ts });
}

const defaultMaxPayload = 1024 * 1024;

export const sessionMaxPayload = ({ api }: Pick<Session, "api">): number =>
  api.connection.info?.max_payload ?? defaultMaxPayload;

/** Whether the result proves more than the few deletions that applications make routinely. Pure. */
export const provesPurge = (result: CounterResult, before: QueueState): boolean =>
  result.kind === "undelivered" && isLargeLoss(result.count, before.sequences.count);

/**
 * Applies the counter rule. If a filtered consumer seems to have missed messages, it reads their subjects from the
 * backup of the first state. Throws what reading that backup throws.
 */
export async function checkCounters(interval: QueueInterval, backup: () => BackupSource): Promise<CounterResult> {
  const result = applyCounterRule(interval);
  const { before, after } = interval;
  if (result.kind === "intact" || provesPurge(result, before)) return result;
  const removed = before.sequences.difference(after.sequences);
  const suspects = before.consumers.filter(
    (consumer) => !readsEverything(consumer, interval) && mayHaveMissed(consumer, removed.count, interval),
  );
  if (suspects.length === 0) return result;
  return applyCounterRule({ ...interval, matches: await readMatches(backup(), removed, suspects) });
}

/** Saves reading the backups of a healthy queue. It is no proof: `num_pending` can be stale or wrong. */
function mayHaveMissed(first: ConsumerCounters, removed: number, interval: QueueInterval): boolean {
  const { before, after, laterReadings } = interval;
  const totalDeliveries = (consumers: readonly ConsumerCounters[]): number =>
    consumers.reduce((sum, { delivered }) => sum + delivered.consumer_seq, 0);
  const readings = [after, ...laterReadings].map(({ consumers }) => consumers);
  if (removed > totalDeliveries(readings.at(-1) ?? []) - totalDeliveries(before.consumers)) return true;
  return readings.flat().some(({ name, delivered, num_pending }) => {
    if (name !== first.name) return false;
    const stillWaiting = delivered.stream_seq >= before.lastSequence ? 0 : num_pending;
    return first.num_pending > delivered.consumer_seq - first.delivered.consumer_seq + stillWaiting;
  });
}

/** By consumer: the `sequences` that match its filters. Throws what reading the backup throws. */
export async function readMatches(
  backup: BackupSource,
  sequences: SequenceRanges,
  consumers: readonly ConsumerCounters[],
): Promise<ReadonlyMap<string, SequenceRanges>> {
  const readers = consumers.map(({ name, config }) => ({
    name,
    filters: subjectsOf(config).map((filter) => new SubjectPattern(filter)),
    matches: new SequenceRanges(),
  }));
  const collect = (batch: EntryBatch): void => {
    for (const { subject, sequence } of messagesOf(batch)) {
      for (const { filters, matches } of readers) {
        if (filters.some((filter) => filter.covers(subject))) matches.append(sequence);
      }
    }
  };
  await drain(readOnly(backup, sequences, collect, {}));
  return new Map(readers.map(({ name, matches }) => [name, matches]));
}
