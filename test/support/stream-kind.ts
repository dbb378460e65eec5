import type { NatsConnection } from "@nats-io/nats-core";
import type { LiveModel } from "./live-model.ts";
import type { DeliveredPair } from "./read-consumers.ts";

/** The expected position of a consumer after its kind was created. */
export interface ExpectedConsumer {
  readonly name: string;
  readonly delivered?: DeliveredPair;
  readonly ackFloor?: DeliveredPair;
  readonly pending?: number;
  readonly ackPending?: number;
  readonly redelivered?: number;
}

/** The expected content of a stream. It follows from what was done to the stream, and does not come from the server. */
export interface ExpectedStream {
  readonly name: string;
  /** Sequences of all live messages in ascending order. */
  readonly live: readonly number[];
  readonly firstSeq: number;
  readonly lastSeq: number;
  /** Consumers with a known position. `consumerCount` counts all. */
  readonly consumers: readonly ExpectedConsumer[];
  readonly consumerCount: number;
}

/** What a kind created. Origins come before the streams that mirror or source them. */
export interface ExpectedFacts {
  readonly streams: readonly ExpectedStream[];
}

export interface KindOptions {
  /** The number of replicas of every stream. Default: 1. */
  readonly replicas?: number;
}

/**
 * A kind of stream that backups must support. All kinds use different names and subjects, so that one account can hold
 * all.
 */
export interface StreamKind {
  /** In kebab-case, for the name of a test. */
  readonly name: string;
  readonly title: string;
  /** The first server version that supports it. */
  readonly minVersion: string;
  /** The lowest `max_payload` that it needs, in bytes. */
  readonly minPayload?: number;
  /** Works only with a single replica. */
  readonly singleReplica?: boolean;
  /** Creates the streams on an account that has none of them. Returns when the server has settled. */
  create(nc: NatsConnection, serverVersion: string, options?: KindOptions): Promise<ExpectedFacts>;
}

/** The expected content of a stream according to its model. */
export function expectedOf(
  name: string,
  model: LiveModel,
  consumers: readonly ExpectedConsumer[] = [],
  consumerCount: number = consumers.length,
): ExpectedStream {
  return { name, live: model.live, firstSeq: model.firstSeq, lastSeq: model.lastSeq, consumers, consumerCount };
}
