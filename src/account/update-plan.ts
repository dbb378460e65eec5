import type { ConsumerConfig, ConsumerInfo, StreamConfig, StreamInfo } from "../jetstream/api-types.ts";
import type { PlacementOptions } from "../restore/plan/apply-placement.ts";
import type { Refusal } from "../restore/plan/restore-plan.ts";

/** The wanted configuration of a stream and its consumers. */
export interface WantedStream {
  readonly config: StreamConfig;
  readonly consumers: readonly { readonly name: string; readonly config: ConsumerConfig }[];
}

/** Options of the user that override the backup. */
export interface UpdateOptions extends PlacementOptions {
  readonly storage?: "file" | "memory" | undefined;
  readonly liftMaxAge?: boolean | undefined;
}

/** The current state of a stream. */
export interface LiveStream {
  readonly info: StreamInfo;
  readonly consumers: readonly ConsumerInfo[];
  /** Consumers that exist but do not answer. */
  readonly missing: readonly string[];
}

/** Something that the update would lose for good. */
export interface UpdateLoss {
  /** The setting that causes it, or for example "consumer billing". */
  readonly by: string;
  /** How many messages are deleted; null: no stored messages, or an unknown number. */
  readonly messages: number | null;
  readonly text: string;
}

/** A consumer to create or edit. */
export interface ConsumerUpdate {
  readonly name: string;
  readonly action: "create" | "update";
  /** The whole configuration: missing fields get the server's default. */
  readonly config: ConsumerConfig;
}

/** Everything that an update would do. `--dry-run` prints it, and `executeUpdate` carries it out. */
export interface UpdatePlan {
  readonly stream: string;
  readonly action: "update" | "unchanged" | "refuse";
  /** The whole new configuration. */
  readonly config: StreamConfig;
  /** False if only consumers change. */
  readonly changesStream: boolean;
  readonly consumers: readonly ConsumerUpdate[];
  /** The changes, as sentences. */
  readonly changes: readonly string[];
  /** Differences from the backup that stay, and other notes. */
  readonly notes: readonly string[];
  readonly losses: readonly UpdateLoss[];
  readonly refusals: readonly Refusal[];
}
