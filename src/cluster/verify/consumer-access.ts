import { setTimeout as sleep } from "node:timers/promises";
import { RelightError } from "../../errors.ts";
import { AimedConsumer, type AimOptions, aimConsumer } from "./aim-consumer.ts";
import { fetchBatch } from "./fetch-batch.ts";
import { batchBytes, type Fetched, type ReplicaAccess, UnreadableReplica } from "./replica-access.ts";

export interface ConsumerAccessOptions extends Omit<AimOptions, "from"> {
  /** The size of the largest message that the link to the server carries. */
  readonly maxPayload: number;
  /** A request ends after this much silence, in ms. Default: 5000. */
  readonly silenceMs?: number | undefined;
}

/** The most requests to a consumer that does not answer yet. */
const asks = 20;

/** Reads a replica through short-lived consumers on its server; see {@link aimConsumer}. */
export class ConsumerAccess implements ReplicaAccess {
  readonly #options: ConsumerAccessOptions;
  #consumer: AimedConsumer | undefined;
  /** The next sequence that the consumer delivers. */
  #at = 0;

  constructor(options: ConsumerAccessOptions) {
    this.#options = options;
  }

  async fetch(from: number, batch: number): Promise<Fetched> {
    if (from !== this.#at) await this.renew();
    this.#consumer ??= await this.#aim(from);
    this.#at = from;
    const fetched = await this.#ask(this.#consumer, batch);
    this.#at = (fetched.sequences.at(-1) ?? from - 1) + 1;
    return fetched;
  }

  async renew(): Promise<void> {
    await this.#consumer?.remove();
    this.#consumer = undefined;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.renew();
  }

  /** Requests messages. Retries, because a new consumer may not be known to all servers yet. */
  async #ask(consumer: AimedConsumer, batch: number): Promise<Fetched> {
    const { silenceMs = 5_000, signal, stream, maxPayload } = this.#options;
    // Without a limit, a single message may be larger than a batch.
    const maxBytes = Math.min(batch > 1 ? batchBytes : Number.POSITIVE_INFINITY, maxPayload);
    for (let attempt = 1; ; attempt++) {
      const fetched = await fetchBatch(consumer, { batch, maxBytes, silenceMs, signal });
      if (signal?.aborted) throw new RelightError("CANCELLED", `reading "${stream}" was cancelled`);
      if (fetched.end === "large" && batch === 1) {
        throw new UnreadableReplica("refused", "it has a message that is too large for a leaf connection");
      }
      if (fetched.end !== "gone" || fetched.sequences.length > 0 || attempt === asks) return fetched;
      await sleep(50);
    }
  }

  async #aim(from: number): Promise<AimedConsumer> {
    const aimed = await aimConsumer({ ...this.#options, from });
    if (aimed instanceof AimedConsumer) return aimed;
    throw new UnreadableReplica(aimed.kind, aimed.reason);
  }
}
