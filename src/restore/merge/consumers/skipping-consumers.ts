import {
  beforeSkipping,
  isAhead,
  isConsumerRecreated,
  isOfApplication,
} from "../../../backup/loss/former-consumers.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
import { filtersOf } from "../../../jetstream/consumer-filters.ts";
import type { FormerConsumer, StreamRecord } from "../../../repository/snapshots/stream-record.ts";
import type { ConsumerUndo } from "../../plan/choices.ts";

/** A stream in a repository, and when a run last saw it like that. */
export interface SeenRecord {
  readonly record: Pick<StreamRecord, "consumers" | "former" | "state">;
  readonly takenAt: string;
}

export interface SkippingCase {
  readonly consumers: readonly ConsumerInfo[];
  /** The stream's last sequence. It must be read after the consumers, or an active one would seem to be ahead. */
  readonly lastSequence: number;
  /** The lost positions that backups have recorded, and that no undo or release has resolved. */
  readonly known: readonly FormerConsumer[];
  /** The last backup before the stream's loss, or else its last one. Undefined if that is not in a repository. */
  readonly backup: SeenRecord | undefined;
  /** The first sequence that the stream has reused for another message than the backup has, if any. */
  readonly firstReused: number | undefined;
  /** RFC 3339. */
  readonly now: string;
}

/**
 * Finds the consumers that skip messages. When a stream is rolled back and its consumers are not, they are ahead of it,
 * and ignore new messages until the stream reaches their old position. Pure.
 */
export function skippingConsumers(stream: SkippingCase): readonly ConsumerUndo[] {
  const { known, backup, now } = stream;
  return stream.consumers.filter(isOfApplication).flatMap((consumer) => {
    const { name } = consumer;
    const former = known.filter((recorded) => recorded.name === name && recorded.cause === "ahead");
    if (former.length > 0) return { name, former };
    const isSkipping = isAhead(consumer, stream.lastSequence) || hasSkipped(consumer, stream);
    return isSkipping ? { name, former: [beforeSkipping(consumer, backup, now)] } : [];
  });
}

/**
 * Recognises a consumer that was ahead, after the stream has caught up with it: since the backup, it has passed more new
 * messages than it has had deliveries.
 */
function hasSkipped(consumer: ConsumerInfo, { backup, firstReused }: SkippingCase): boolean {
  if (!backup || firstReused === undefined) return false;
  const backedUp = backup.record.consumers.find(({ name }) => name === consumer.name);
  if (!backedUp || backedUp.delivered.stream_seq < firstReused) return false;
  // A filtered consumer passes messages without delivery all the time, and a recreated one has a new count.
  if (filtersOf(consumer.config).length > 0 || isConsumerRecreated(backedUp, consumer)) return false;

  const { stream_seq: position, consumer_seq: totalDeliveries } = consumer.delivered;
  // A consumer that was created with a new stream has had a delivery for each sequence.
  const isOfNewStream = Date.parse(consumer.created) > Date.parse(backup.takenAt) && totalDeliveries >= position;
  const newDeliveries = totalDeliveries - backedUp.delivered.consumer_seq;
  const wasRolledBack = position < backedUp.delivered.stream_seq || newDeliveries < 0;
  if (isOfNewStream || wasRolledBack) return false;
  const newMessagesPassed = position - firstReused + 1;
  return newDeliveries < newMessagesPassed;
}
