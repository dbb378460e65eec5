// What a backup has found besides losses. A finding is stored in the stream's entry, so every view reads it without
// the stream's record. It protects no backup from retention. Times are RFC 3339.
import type { Limits } from "../../jetstream/limit-of.ts";

export type Finding = Removal | LostPosition | Restart | Uncompared;

export interface LoweredLimits {
  /** The time of the last backup with the old limits; RFC 3339. */
  readonly backup: string;
  readonly from: Limits;
  readonly to: Limits;
}

/** Messages have left the stream: too few for a loss, or because a limit was lowered. */
export interface Removal {
  readonly kind: "removal";
  /** A lower bound. */
  readonly count: number;
  /** Ranges that include the removed messages. */
  readonly sequences: readonly (readonly [first: number, last: number])[];
  /** The last backup or followed state with these messages. It identifies the removal. */
  readonly backupAt: string;
  /** The time of that backup's record, which is older if the stream was idle. */
  readonly recordAt: string;
  /** Set if continuous backup has stored some of the messages after `backupAt`: its last state. */
  readonly followedAt?: string | undefined;
  /** The start of the run that found it. */
  readonly seenAt: string;
  /** The durable consumers that had not received some of the messages. */
  readonly unreceivedBy?: readonly string[] | undefined;
  /** No durable consumer reads some of them. */
  readonly isUnread?: true | undefined;
  /** The messages arrived after that backup, so none has them. */
  readonly isUnsaved?: true | undefined;
  /** Of a work queue without consumers, where a short-lived one leaves no trace. */
  readonly isUnclear?: true | undefined;
  readonly lowered?: LoweredLimits | undefined;
  /** With `lowered`: the time of the record before the last removal. Under a low limit, each backup has other messages. */
  readonly lastRecordAt?: string | undefined;
  /** The messages of smaller removals that no longer fit the list. */
  readonly omitted?: number | undefined;
}

/** `ahead`: its stream went back, and the consumer did not. `skipped`: it has passed messages without receiving them. */
export type PositionCause = "deleted" | "created-anew" | "went-back" | "ahead" | "skipped";

/** Summarises the entries of one consumer in the record's `former`. */
export interface LostPosition {
  readonly kind: "consumer";
  readonly consumer: string;
  readonly cause: PositionCause;
  /** The last backup with its old position. */
  readonly backupAt: string | null;
  readonly seenAt: string;
  /** How many messages it will never receive without an undo. */
  readonly skipped?: number | undefined;
  /** The start of the run that first counted some. A deleted consumer skips nothing until it is recreated. */
  readonly skippedAt?: string | undefined;
}

/** The stream lacks messages that an unreadable backup may have had. Whether they were removed on purpose is unknown. */
export interface Uncompared {
  readonly kind: "uncompared";
  /** The unreadable backup. */
  readonly backupAt: string;
  readonly seenAt: string;
}

/** A restart has emptied a memory stream. It repeats the times of the record's pin. */
export interface Restart {
  readonly kind: "restart";
  readonly backupAt: string;
  readonly seenAt?: string | undefined;
}
