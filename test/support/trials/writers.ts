import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { messageOf } from "./fill-stream.ts";
import type { PlannedStream } from "./round.ts";

const pauseMs = 100;

/**
 * Programs that keep publishing while servers are lost and recovered. No message that they got an acknowledgement for
 * may be lost.
 */
export class Writers implements AsyncDisposable {
  /** The acknowledged messages of each stream, in the form that snapshots have. */
  readonly acknowledged = new Map<PlannedStream, string[]>();
  readonly #connections: readonly (readonly [PlannedStream, NatsConnection])[];
  #stopping = new AbortController();
  #running: Promise<unknown> = Promise.resolve();
  #sent = 0;

  constructor(connections: readonly (readonly [PlannedStream, NatsConnection])[]) {
    this.#connections = connections;
  }

  start(): void {
    this.#stopping = new AbortController();
    const { signal } = this.#stopping;
    this.#running = Promise.all(this.#connections.map(([stream, nc]) => this.#write(stream, nc, signal)));
  }

  /** Stops publishing, so that the streams can be read. */
  async pause(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #write(stream: PlannedStream, nc: NatsConnection, signal: AbortSignal): Promise<void> {
    const acknowledged = this.acknowledged.get(stream) ?? [];
    this.acknowledged.set(stream, acknowledged);
    while (!signal.aborted) {
      const message = messageOf(stream, `written meanwhile ${this.#sent++}`);
      // Without an acknowledgement, the message may or may not be stored. It does not count.
      const reply = await nc.request(message.subject, message.payload, { timeout: 2_000 }).catch(() => null);
      if (reply?.data.length && reply.json<{ readonly seq?: number }>().seq) acknowledged.push(message.stored);
      await sleep(pauseMs);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.pause();
    await Promise.all(this.#connections.map(([, nc]) => nc.close()));
  }
}
