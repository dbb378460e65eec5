import { beforeSkipping, isAhead, isOfApplication } from "../../../backup/loss/former-consumers.ts";
import type { ConsumerInfo } from "../../../jetstream/api-types.ts";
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
  /** RFC 3339. */
  readonly now: string;
}

/**
 * Finds the consumers that a merge moves: those that are ahead of the stream now, or that a backup has recorded as
 * ahead. When a stream is rolled back and its consumers are not, they ignore new messages until the stream reaches
 * their old position. Delivery counts are no evidence of that: see `findUnverifiedConsumers`. Pure.
 */
export function skippingConsumers(stream: SkippingCase): readonly ConsumerUndo[] {
  const { known, backup, now } = stream;
  return stream.consumers.filter(isOfApplication).flatMap((consumer) => {
    const { name } = consumer;
    const former = known.filter((recorded) => recorded.name === name && recorded.cause === "ahead");
    if (former.length > 0) return { name, former };
    return isAhead(consumer, stream.lastSequence) ? { name, former: [beforeSkipping(consumer, backup, now)] } : [];
  });
}
