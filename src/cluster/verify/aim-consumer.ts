import { nuid } from "@nats-io/nats-core";
import { ignoring, isRelightError, RelightError } from "../../errors.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import { readerConfig, verifyConsumerDescription } from "../../jetstream/capture/own-consumers.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Context } from "../../system/context.ts";

/** The server removes a consumer that was unused for this long. So none is left behind if this process dies. */
const inactiveNs = 30_000_000_000;
/**
 * The most consumers that are created to reach the wanted server, for each replica. The chance of a failure is 1 in
 * 100,000.
 */
const triesPerReplica = 12;

const timeoutsBorne = 3;

export interface AimOptions extends Context {
  readonly api: JetStreamApi;
  readonly stream: string;
  /** The stream's limits for its consumers. */
  readonly limits?: StreamConfig["consumer_limits"];
  /** The server whose replica is to be read. */
  readonly server: string;
  /** The number of the stream's replicas. A single one is always reached. */
  readonly replicas: number;
  /** The first sequence to read. */
  readonly from: number;
}

/** Why a consumer could not be placed on a server. */
export type AimFailure =
  /** The stream does not accept the consumer: it is a work queue, or has reached its limit of consumers. */
  | { readonly kind: "refused"; readonly reason: string }
  /** The server was never chosen: it is inactive, or no longer a peer. */
  | { readonly kind: "missed"; readonly reason: string };

/**
 * Creates a pull consumer with one replica on the wanted server. It reads that server's own store, without moving the
 * stream's leader, and acknowledges nothing. Clients cannot choose the server, since nats-server picks one of the
 * stream's active peers at random. So consumers are created until one is in the right place.
 *
 * Throws what the API throws, and CANCELLED.
 */
export async function aimConsumer(options: AimOptions): Promise<AimedConsumer | AimFailure> {
  const { api, stream, server, replicas, signal } = options;
  const others = new Set<string>();
  let timeouts = 0;
  for (let attempt = 0; attempt < triesPerReplica * replicas; attempt++) {
    if (signal?.aborted) throw new RelightError("CANCELLED", `reading "${stream}" was cancelled`);
    // With a name of our own, the consumer can be removed even if the answer to its creation is lost.
    const consumer = new AimedConsumer(api, stream, `relight_verify_${nuid.next()}`);
    let info: ConsumerInfo;
    try {
      info = await create(options, consumer.name);
    } catch (error) {
      await consumer.remove();
      if (isRelightError(error, "API_ERROR")) return { kind: "refused", reason: error.message };
      // A server that reads a damaged store may be too busy to answer at once.
      if (!isRelightError(error, "TIMEOUT") || ++timeouts === timeoutsBorne) throw error;
      continue;
    }
    const leader = info.cluster?.leader;
    // A server outside a cluster has one replica, and reports no leader.
    if (leader === undefined || leader === server) return consumer;
    others.add(leader);
    await consumer.remove();
  }
  return {
    kind: "missed",
    reason: `could not create a consumer on this server (consumers were placed on ${[...others].sort().join(", ")})`,
  };
}

function create({ api, stream, limits, from }: AimOptions, name: string): Promise<ConsumerInfo> {
  return api.request<ConsumerInfo>(`CONSUMER.CREATE.${stream}.${name}`, {
    stream_name: stream,
    config: { ...readerConfig(limits, { from, inactiveNs }), name, description: verifyConsumerDescription },
  });
}

/** A consumer on one replica. Its owner must remove it. */
export class AimedConsumer implements AsyncDisposable {
  readonly kind = "aimed";
  readonly api: JetStreamApi;
  readonly stream: string;
  readonly name: string;

  constructor(api: JetStreamApi, stream: string, name: string) {
    this.api = api;
    this.stream = stream;
    this.name = name;
  }

  /** If the removal fails, the server removes the consumer later. */
  async remove(): Promise<void> {
    const subject = `CONSUMER.DELETE.${this.stream}.${this.name}`;
    await this.api.request(subject, undefined, { timeoutMs: 2_000 }).catch(ignoring());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.remove();
  }
}
