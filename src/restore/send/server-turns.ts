import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Msg, Subscription } from "@nats-io/nats-core";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

type Api = Pick<JetStreamApi, "connection" | "inboxPrefix">;

/** A holder repeats its claim this often, and a killed one's claim ends after three times as long. */
const renewMs = 2_000;
/** How long a process that has just begun waits to hear of a holder. */
const greetingMs = 100;

/**
 * Lets processes take turns through a subject of their account. Each publishes a claim and then flushes. A server has
 * passed a claim on before it answers the flush, so of two that claim together, at least one hears the other.
 * A user who may not use the subject gets no such protection.
 */
export class ServerTurns implements Disposable {
  readonly #connection: Api["connection"];
  readonly #subject: string;
  readonly #subscription: Subscription;
  readonly #id = randomBytes(8).toString("hex");
  /** When the claim of each other process ends, by `performance.now()`. */
  readonly #others = new Map<string, number>();
  readonly #greeted: Promise<unknown>;
  #renewing: NodeJS.Timeout | undefined;
  #heardAt = Number.NEGATIVE_INFINITY;

  constructor({ connection, inboxPrefix = "_INBOX" }: Api) {
    this.#connection = connection;
    this.#subject = `${inboxPrefix}.relight-turn`;
    this.#subscription = connection.subscribe(this.#subject, {
      callback: (error, message) => void (error || this.#hear(message)),
    });
    this.#say("hello");
    this.#greeted = this.#flush().then(() => sleep(greetingMs));
  }

  /** Resolves with what ends the turn. One process must not ask for two at once. It never rejects. */
  async take(): Promise<() => void> {
    await this.#greeted;
    // Without a pause, one process would keep the turn for all its streams.
    if (performance.now() - this.#heardAt < 30 * renewMs) await sleep(3 * Math.random());
    for (; ; await sleep(1 + 10 * Math.random())) {
      if (this.#isTaken()) continue;
      this.#say("claim");
      await this.#flush();
      if (!this.#isTaken()) break;
      this.#say("free");
    }
    this.#renewing = setInterval(() => this.#say("claim"), renewMs).unref();
    return () => {
      clearInterval(this.#renewing);
      this.#renewing = undefined;
      this.#say("free");
    };
  }

  #isTaken(): boolean {
    return [...this.#others.values()].some((until) => until > performance.now());
  }

  #hear(message: Msg): void {
    const [word, id = ""] = message.string().split(" ");
    if (id === this.#id) return;
    this.#heardAt = performance.now();
    if (word === "claim") this.#others.set(id, this.#heardAt + 3 * renewMs);
    else if (word === "free") this.#others.delete(id);
    else if (this.#renewing) this.#say("claim");
  }

  #say(word: "hello" | "claim" | "free"): void {
    if (!this.#connection.isClosed()) this.#connection.publish(this.#subject, `${word} ${this.#id}`);
  }

  /** The transfer notices a lost connection by itself. */
  #flush(): Promise<void> {
    return this.#connection.flush().catch(() => {});
  }

  [Symbol.dispose](): void {
    clearInterval(this.#renewing);
    if (!this.#connection.isClosed()) this.#subscription.unsubscribe();
  }
}
