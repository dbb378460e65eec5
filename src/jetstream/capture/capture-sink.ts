import type { RelightError } from "../../errors.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import type { Context } from "../../system/context.ts";
import type { ConsumerConfig, StreamConfig } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import type { Wire } from "../wire/wire.ts";

/** Receives messages in ascending order of their sequences. */
export interface CaptureSink {
  /** Takes one message; its bytes are valid during the call only. `time`: nanoseconds since 1970. */
  take(sequence: number, time: bigint, subject: Uint8Array, headers: Uint8Array, payload: Uint8Array): void;
  /** Takes many messages at once, in memory that is valid during the call only. Without it, `take` gets all. */
  batch?(batch: EntryBatch): void;
  /**
   * Resolves when there is room for more. Nothing is requested from the server until then. Throws if writing failed.
   */
  room(): Promise<void>;
}

/** What to read: a range of sequences, both ends included. */
export interface CaptureRange extends Context {
  readonly api: JetStreamApi;
  /** Opens a connection of its own for the messages, which is faster for many. */
  readonly dedicate?: (() => Promise<Wire>) | undefined;
  readonly stream: string;
  readonly config: StreamConfig;
  /** Take the word of any replica or mirror, as for a stream without a leader. */
  readonly anyCopy: boolean;
  /** Further settings of a consumer. */
  readonly consumer?: ConsumerConfig | undefined;
  readonly from: number;
  readonly through: number;
  /** The last sequence that the stream had before the reading. */
  readonly lastBefore?: number | undefined;
  /** Behind a leaf connection: messages after this sequence may be too large to request. Otherwise Infinity. */
  readonly fitsThrough: number;
  /** Average size of a message, which decides how much is requested at a time. */
  readonly averageBytes: number;
  readonly sink: CaptureSink;
  /** Prefix of the subjects that answers arrive on. The user must be allowed to subscribe to it. */
  readonly inboxPrefix?: string | undefined;
  /** How long the server may be silent before the reading ends, in milliseconds. */
  readonly silenceMs: number;
  /** A consumer waits for new messages, until the signal ends the reading. */
  readonly isEndless?: boolean | undefined;
}

/**
 * How a reading ended. `done`: it reached its end. `interrupted`: a message was lost or the server fell silent; another
 * reading can continue. `unsuitable`: this method does not work here. `next`: the sequence to continue from.
 */
export interface CaptureEnd {
  readonly outcome: "done" | "interrupted" | "unsuitable";
  readonly next: number;
  readonly reason?: string;
  /** Set if the user lacks the permission for this method. */
  readonly denied?: RelightError | undefined;
}

/** One method to read a stream. */
export type CaptureReader = (range: CaptureRange) => Promise<CaptureEnd>;
