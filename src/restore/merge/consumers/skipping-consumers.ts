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
  /** Read after the consumers. */
  readonly lastSequence: number;
  /** What backups have found, and no undo or release has ended. */
  readonly known: readonly FormerConsumer[];
  /** The last backup before the stream's loss, or else its last one. Undefined if that is not in a repository. */
  readonly backup: SeenRecord | undefined;
  /** The first sequence that the stream has given to another message than the backup has. Undefined: none. */
  readonly firstReused: number | undefined;
  /** RFC 3339. */
  readonly now: string;
}

/** The consumers that are ahead of their stream, or have skipped messages because they were. Pure. */
export function skippingConsumers(stream: SkippingCase): readonly ConsumerUndo[] {
  const { known, backup, now } = stream;
  return stream.consumers.filter(isOfApplication).flatMap((consumer) => {
    const { name } = consumer;
    const former = known.filter((one) => one.name === name && one.cause === "ahead");
    if (former.length > 0) return { name, former };
    const isFound = isAhead(consumer, stream.lastSequence) || hasSkipped(consumer, stream);
    return isFound ? { name, former: [beforeSkipping(consumer, backup, now)] } : [];
  });
}

/** Publishers have passed it. It has then had fewer deliveries since the backup than it has passed new messages. */
function hasSkipped(consumer: ConsumerInfo, { backup, firstReused }: SkippingCase): boolean {
  const old = backup?.record.consumers.find(({ name }) => name === consumer.name);
  if (!old || firstReused === undefined || old.delivered.stream_seq < firstReused) return false;
  // With a filter, the sequences that it has passed say nothing of its deliveries.
  if (filtersOf(consumer.config).length > 0 || isConsumerRecreated(old, consumer)) return false;
  const { stream_seq: reached, consumer_seq: count } = consumer.delivered;
  const deliveries = count - old.delivered.consumer_seq;
  // One that was created with a new stream has had a delivery for each sequence.
  const isOfNewStream = Date.parse(consumer.created) > Date.parse(backup?.takenAt ?? "") && count >= reached;
  return (
    !isOfNewStream && reached >= old.delivered.stream_seq && deliveries >= 0 && deliveries <= reached - firstReused
  );
}
