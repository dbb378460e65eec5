import type { ConsumerConfig } from "../../jetstream/api-types.ts";
import type { FormerConsumer } from "../snapshots/stream-record.ts";

/** The consumers that a merge puts back to positions of their own. */
export interface ConsumerMoves {
  readonly moves: readonly ConsumerMove[];
  /** That is all it does: no message comes back. */
  readonly isAlone: boolean;
}

/** What an undo does to one consumer. Its sequences are those of the stream afterwards. */
export interface ConsumerMove {
  readonly name: string;
  /** `time`: a person has named the time that it goes back to. */
  readonly cause: FormerConsumer["cause"] | "time";
  /** With the cause `ahead`: a server lost the consumer's state. */
  readonly isStateLost?: true | undefined;
  /** The time of the backup that has its position; RFC 3339. Null: there is none, so it starts at the beginning. */
  readonly backup: string | null;
  /** Set if the consumer is missing, and is created with these settings. A live one keeps its own. */
  readonly config?: ConsumerConfig | undefined;
  /** The last sequence that it had passed when the plan was made. Null: it is missing. */
  readonly from: number | null;
  /** It gets the messages after this sequence. */
  readonly position: number;
  /**
   * Set if it keeps the progress that it has made: it is at `least` or further on, and gets the runs of sequences in
   * `pending` as redeliveries. With the cause `time`, it is exactly at `least`.
   */
  readonly kept?:
    | { readonly least: number; readonly pending: readonly (readonly [first: number, last: number])[] }
    | undefined;
  /** Messages that it has passed without an acknowledgement that a backup knows of. It gets them now. */
  readonly missed: number;
  /** Messages that it has had, and gets again. */
  readonly again: number;
  /** At most so many further ones it may have had, after the backup. */
  readonly unsure: number;
  /** Messages that it was about to get again, and now skips. */
  readonly skipped: number;
  /** Messages after its position that it has not had, and that the stream no longer has. */
  readonly gone: number;
  /** `gone` is an upper bound: nothing shows the subjects of those messages, or who has acknowledged them. */
  readonly mayBeFewerGone: boolean;
  /** The counts include messages that its filter leaves out, because there were too many to read. */
  readonly isEstimate: boolean;
  /** Why it gets no redeliveries, although going back repeats messages: one of its settings, or `keep-order`, for example. */
  readonly because?: string | undefined;
  /** The server could reset it, but that would repeat the messages that it acknowledged after a pending one. */
  readonly avoidsReset?: true | undefined;
}
