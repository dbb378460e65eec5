import { setTimeout as sleep } from "node:timers/promises";
import { headers, type NatsConnection, RequestError } from "@nats-io/nats-core";

/** A message as its publisher knows it. Times are those of `performance.now()`. */
export interface Sent {
  readonly text: string;
  readonly subject: string;
  /** When the first attempt began, when the last one began, and when that ended. */
  readonly firstBegan: number;
  readonly began: number;
  readonly ended: number;
  /** `unknown`: an attempt got no answer, so the stream may have it or not. */
  readonly outcome: "acknowledged" | "refused" | "unknown";
  /** 0 unless it was acknowledged. */
  readonly seq: number;
}

export interface PublisherOptions {
  /** The start of its texts. */
  readonly name: string;
  readonly subjectOf: (number: number, text: string) => string;
  /** It sends a message again, with the same `Nats-Msg-Id`, until that is acknowledged. */
  readonly retries?: boolean;
  /** How long it waits for an answer. Default: 2 s. */
  readonly timeoutMs?: number;
}

const maxAttempts = 200_000;

/** Publishes messages with texts of their own, and notes every answer. */
export class Publisher {
  readonly sent: Sent[] = [];
  /** The pause after each attempt. */
  pauseMs = 20;
  readonly #nc: NatsConnection;
  readonly #options: PublisherOptions;
  #count = 0;
  #isStopped = false;
  #running: Promise<void> | undefined;

  constructor(nc: NatsConnection, options: PublisherOptions) {
    this.#nc = nc;
    this.#options = options;
  }

  /** Publishes so many messages at once. */
  async burst(count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => this.#publish(60_000)));
  }

  /** Publishes one message after the other, until it is stopped. */
  start(): this {
    this.#running = (async () => {
      while (!this.#isStopped && this.#count < maxAttempts) {
        await this.#publish(this.#options.timeoutMs ?? 2_000);
        await sleep(this.pauseMs);
      }
    })();
    return this;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  /** Waits for so many more acknowledgements. Throws if they do not come. */
  async acknowledged(count: number): Promise<void> {
    const from = this.sent.length;
    for (const until = Date.now() + 60_000; this.sent.slice(from).filter(({ seq }) => seq > 0).length < count;) {
      if (Date.now() > until) throw new Error("the stream takes no messages");
      await sleep(10);
    }
  }

  /** The longest time between two acknowledgements since a moment, in seconds. */
  longestGap(since: number): number {
    const times = [since, ...this.sent.filter(({ seq, ended }) => seq > 0 && ended > since).map(({ ended }) => ended)];
    return times.reduce((most, time, at) => Math.max(most, time - (times[at - 1] ?? time)), 0) / 1000;
  }

  async #publish(timeout: number): Promise<void> {
    const { name, subjectOf, retries } = this.#options;
    const number = ++this.#count;
    const text = `${name}-${number}`;
    const subject = subjectOf(number, text);
    const fields = headers();
    fields.set("Nats-Msg-Id", text);
    const firstBegan = performance.now();
    let outcome: Sent["outcome"] = "refused";
    for (let attempt = 1; ; attempt++) {
      const began = performance.now();
      let seq = 0;
      try {
        const answer = await this.#nc.request(subject, text, { timeout, ...(retries && { headers: fields }) });
        const ack = answer.json<{ readonly seq: number; readonly error?: unknown }>();
        if (!ack.error) [outcome, seq] = ["acknowledged", ack.seq];
      } catch (error) {
        if (!(error instanceof RequestError && error.isNoResponders())) outcome = "unknown";
      }
      if (seq > 0 || !retries || this.#isStopped || attempt === maxAttempts) {
        this.sent.push({ text, subject, firstBegan, began, ended: performance.now(), outcome, seq });
        return;
      }
      await sleep(this.pauseMs);
    }
  }
}
