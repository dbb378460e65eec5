import type { ConsumerConfig } from "../../jetstream/api-types.ts";
import type { FormerConsumer } from "../snapshots/stream-record.ts";

/** The consumers that a merge resets to their earlier positions. Stored in the merge's note. */
export interface ConsumerMoves {
  readonly moves: readonly ConsumerMove[];
  /** The merge only moves consumers, and restores no messages. */
  readonly isAlone: boolean;
}

/** What an undo does to one consumer. Sequences refer to the stream after the merge. */
export interface ConsumerMove {
  readonly name: string;
  /** `time`: the operator has asked to rewind the consumer to a point in time. */
  readonly cause: FormerConsumer["cause"] | "time";
  /** With the cause `ahead`: a server lost the consumer's state. */
  readonly isStateLost?: true | undefined;
  /** The time of the backup that has its position; RFC 3339. Null: there is none, so it starts at the beginning. */
  readonly backup: string | null;
  /** Set if the consumer is missing, and is created with these settings. A live one keeps its own. */
  readonly config?: ConsumerConfig | undefined;
  /** The consumer's position at planning time. Null: the consumer does not exist. */
  readonly from: number | null;
  /** Delivery resumes after this sequence. */
  readonly position: number;
  /**
   * Set if the consumer keeps its progress: its position is `least` or higher, and it receives the sequence ranges in
   * `pending` as redeliveries. With the cause `time`, it is exactly at `least`.
   */
  readonly kept?:
    | { readonly least: number; readonly pending: readonly (readonly [first: number, last: number])[] }
    | undefined;
  /** Messages that the consumer has passed without a recorded acknowledgement. They will be delivered. */
  readonly missed: number;
  /** Messages that will be delivered a second time. */
  readonly again: number;
  /** An upper bound on additional duplicates: `missed`, and other messages that may have been delivered after the backup. */
  readonly unsure: number;
  /** Messages that were about to be delivered again, and will now be skipped. */
  readonly skipped: number;
  /** Undelivered messages after `position` that the stream no longer has. */
  readonly gone: number;
  /** `gone` is an upper bound: nothing shows the subjects of those messages, or who has acknowledged them. */
  readonly mayBeFewerGone: boolean;
  /** The counts include messages that its filter leaves out, because there were too many to read. */
  readonly isEstimate: boolean;
  /** Why the consumer is rewound, with duplicates, instead of getting redeliveries: a setting, or `keep-order`, for example. */
  readonly because?: string | undefined;
  /** The server could reset it, but that would repeat the messages that it acknowledged after a pending one. */
  readonly avoidsReset?: true | undefined;
}
