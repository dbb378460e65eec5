/** Where a person wants streams to begin. With several fields, the earliest start counts. */
export interface StartChoice {
  /** At the oldest message that a durable consumer still needs, or at the duplicate window if that is earlier. */
  readonly tail?: boolean | undefined;
  readonly sequence?: number | undefined;
  /** Nanoseconds since 1970. */
  readonly time?: bigint | undefined;
}

/** Why a stream is never restored in part. `queue`: a work queue or an interest stream. */
export type WholeReason =
  | "key-value"
  | "objects"
  | "mqtt"
  | "counters"
  | "schedules"
  | "rollups"
  | "per-subject"
  | "mirror"
  | "sources"
  | "origin"
  | "queue"
  | "sealed"
  | "no-consumer";

/** Where the restore of one stream begins, and why. It is plain data. */
export interface StreamStart {
  /** The messages before it stay in the backup. 0: the stream is restored whole. */
  readonly firstSequence: number;
  /** `consumer`: the one that is furthest behind. `chosen`: a person has named the sequence or the time. */
  readonly reason: "consumer" | "duplicate-window" | "chosen" | WholeReason;
  /** The name of that consumer, or of the stream that copies an `origin`. */
  readonly name?: string | undefined;
  /** The consumers that may still need messages before a chosen start. They will not get those. */
  readonly skipping?: readonly string[] | undefined;
}

export interface Amount {
  readonly messages: number;
  readonly bytes: number;
}

/** A start, with the messages on both sides of it. */
export interface Tail extends StreamStart {
  readonly restored: Amount;
  /** What stays in the backup. It has no messages if the stream is restored whole. */
  readonly history: Amount;
}
