import { RelightError } from "../../errors.ts";
import type { ConsumerState } from "../filestore/consumer-state.ts";
import type { OpenJson, StreamMeta } from "../filestore/meta-inf.ts";
import type { StreamStateJson } from "../natsarc/natsarc-json.ts";
import type { SequenceRanges } from "../sequence-ranges.ts";

/** A consumer in the archive. */
export interface ArchivedConsumer {
  readonly name: string;
  /** v1 only: RFC 3339, as written. */
  readonly created?: string;
  readonly config: OpenJson;
  /** Undefined if the archive has none: the consumer then starts by its deliver policy. */
  readonly state?: ConsumerState | undefined;
}

export type ProblemCode =
  | "stream-name"
  | "missing-checksum"
  | "missing-block"
  | "missing-messages"
  | "evicted-block"
  | "newer-than-copy"
  | "ends-early"
  | "limits-applied"
  | "index-outdated"
  | "index-counts"
  | "repeated-block"
  | "repeated-records"
  | "overlapping-blocks"
  | "malformed-headers"
  | "consumer-incomplete"
  | "consumer-state"
  | "consumer-ahead"
  | "unknown-entry"
  | "trailing-zeros"
  | "skipped-chunks"
  | "counts-differ"
  | "other-snapshot"
  | "outside-state"
  | "contradictory-state";

/** Something wrong or unusual that does not prevent reading. */
export interface ArchiveProblem {
  readonly code: ProblemCode;
  /**
   * `fatal`: the archive lacks something that it claims to have, or no server would restore it. `note`: worth knowing.
   */
  readonly severity: "fatal" | "note";
  readonly message: string;
  readonly entry?: string;
  /** The affected sequences, inclusive. */
  readonly first?: number;
  readonly last?: number;
  /** Number of affected messages, records or entries. */
  readonly count?: number;
}

/** The live messages. */
export interface LiveMessages {
  readonly messages: number;
  /** Sequences of the first and last live message; 0 when there is none. */
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** Size as a file store counts it, if known exactly. */
  readonly bytes?: number | undefined;
  /**
   * Times of the first and last live message, nanoseconds since 1970. If there is no index and thousands of deleted
   * messages follow the last live one, this is the time of a deleted message near it, never earlier. The same holds for
   * the first one, never later.
   */
  readonly firstTime: bigint | undefined;
  readonly lastTime: bigint | undefined;
  readonly ranges: SequenceRanges;
}

/** Why sequences of a v1 archive have no message. Each sequence is in at most one set; those in none left no record. */
export interface GoneSequences {
  /** The index lists the message, but the archive does not have it. */
  readonly lost: SequenceRanges;
  /** A tombstone says that the message was deleted, purged or acknowledged. */
  readonly deleted: SequenceRanges;
  /** The record was overwritten by a delete, or the sequence was skipped. */
  readonly erased: SequenceRanges;
  /** The message is still in the archive, but the index says that a limit, a purge or a delete removed it. */
  readonly removed: SequenceRanges;
}

/** The result of decoding a whole archive. Plain data, except for `live.ranges`. */
export interface ArchiveReport {
  readonly format: "v1" | "v2";
  readonly encodedBytes: number;
  readonly decodedBytes: number;
  /** v1 only: what `meta.inf` says. */
  readonly stream?: StreamMeta | undefined;
  readonly live: LiveMessages;
  /**
   * The last sequence that servers from 2.10 on restore. It can be higher than the last live message's, if later ones
   * were deleted.
   */
  readonly lastSequence: number;
  /** v1: the last sequence that servers before 2.10 restore. They do not read tombstones or `index.db`. */
  readonly lastSequenceBefore210: number;
  /**
   * v1: the records in the blocks. `deletedByIndex` counts complete records that only the index marks as deleted. v2:
   * the messages.
   */
  readonly records: {
    readonly total: number;
    readonly erased: number;
    readonly tombstones: number;
    readonly deletedByIndex: number;
  };
  /** v1: the index that, together with tombstones, decides which messages are live. */
  readonly index: "index.db" | "idx" | "none";
  /** v1: whether a server would use the index. Otherwise it rebuilds its state from the blocks. */
  readonly indexMatches: boolean;
  /** v2 only. */
  readonly state?: StreamStateJson | undefined;
  readonly consumers: readonly ArchivedConsumer[];
  /** Live messages that are older than `expiredBefore`, or whose own time to live has ended at `now`. */
  readonly expired: number;
  /** Live messages with a time to live of their own. */
  readonly ttlMessages: number;
  /** Bytes of headers and payload in the largest live message. Unset if that is small or unknown. */
  readonly largestMessage?: number | undefined;
  readonly problems: readonly ArchiveProblem[];
  /** v1, if `reasons` was set. */
  readonly gone?: GoneSequences | undefined;
  /** v1: deleted messages that a server before 2.10 would restore. */
  readonly resurrects: number;
  /** v1: whether a server that reads tombstones but not the index would find other live messages. */
  readonly liveWithoutIndexDiffers: boolean;
}

export interface InspectOptions {
  /** Count live messages older than this as expired, in nanoseconds since 1970. */
  readonly expiredBefore?: bigint | undefined;
  /** Count live messages whose own time to live has ended at this time as expired, in nanoseconds since 1970. */
  readonly now?: bigint;
  /** v1: report why sequences have no message. Default false. */
  readonly reasons?: boolean;
  /** v1: the stream name that the archive must have. */
  readonly streamName?: string | undefined;
  /**
   * v1: check the hashes of records, in addition to the checksums of their compressed blocks. Default true. Without it
   * nothing is proven: use false only if the archive is read again with all hashes before the result is used.
   */
  readonly verifyRecords?: boolean;
}

/**
 * Throws ARCHIVE_DAMAGED if an archive lacks content although all its checksums are right: servers can silently skip a
 * block. Accepting it would hide the loss in the new backup or the restored stream.
 */
export function refuseIncomplete(problems: readonly Pick<ArchiveProblem, "code" | "severity" | "message">[]): void {
  const fatal = problems.filter(({ severity }) => severity === "fatal");
  if (fatal.length === 0) return;
  throw new RelightError("ARCHIVE_DAMAGED", fatal.map(({ message }) => message).join("; "), {
    context: { problems: fatal.map(({ code }) => code) },
  });
}

/**
 * Finds consumer states that contradict themselves or that would disturb a restore. States have no checksum, so only
 * these checks find a changed byte. A consumer that is ahead of its stream would miss new messages. Pure.
 */
export function* checkConsumers(
  consumers: readonly ArchivedConsumer[],
  lastSequence: number,
): Iterable<ArchiveProblem> {
  for (const { name, state } of consumers) {
    if (state === undefined) continue;
    const what = contradiction(state);
    if (what !== undefined) {
      const message = `consumer "${name}" has an inconsistent state: ${what}`;
      yield { code: "consumer-state", severity: "note", entry: name, message };
    } else if (state.delivered.stream > lastSequence) {
      const message = `consumer "${name}" is at sequence ${state.delivered.stream}, ahead of the stream's last sequence ${lastSequence}`;
      yield { code: "consumer-ahead", severity: "note", entry: name, message };
    }
  }
}

function contradiction({ ackFloor, delivered, pending }: ConsumerState): string | undefined {
  if (ackFloor.stream > delivered.stream || ackFloor.consumer > delivered.consumer) {
    return "the ack floor is higher than the last delivered sequence";
  }
  if (pending.length === 0) return undefined;
  const lowest = pending.stream[0] as number;
  const highest = pending.stream[pending.length - 1] as number;
  if (lowest <= ackFloor.stream) return `pending sequence ${lowest} is at or below the ack floor (${ackFloor.stream})`;
  if (highest > delivered.stream)
    return `pending sequence ${highest} is higher than the last delivered sequence (${delivered.stream})`;
  return undefined;
}
