import { randomBytes } from "node:crypto";
import type { Subscription } from "@nats-io/nats-core";
import type { Clock } from "../system/clock.ts";
import type { JetStreamApi } from "./jetstream-api.ts";

export type LockApi = Pick<JetStreamApi, "connection" | "prefix" | "inboxPrefix">;

/** `hello` asks every other process for its claims. */
interface LockMessage {
  readonly relightLock: string;
  readonly api: string;
  readonly word: "hello" | "claim" | "free";
  readonly names: readonly string[];
}

/** How long other processes get to answer. */
const answerMs = 250;
/** A process repeats its claims this often. Those of one that is dead or asleep end after three times as long. */
const renewMs = 2_000;
const namesInMessage = 200;

/**
 * Tells the other processes of an account which names this one claims, and hears theirs. It needs no storage and reaches
 * every host. A user who may not use its subject hears nobody.
 */
export class LockChannel implements Disposable {
  /** Resolves when the processes that were there before have answered. Never rejects. */
  readonly greeted: Promise<void>;
  readonly #api: LockApi;
  readonly #clock: Clock;
  readonly #id = randomBytes(8).toString("hex");
  readonly #subscriptions = new Map<string, Subscription>();
  readonly #own = new Set<string>();
  /** For each other process, when each of its claims ends. */
  readonly #others = new Map<string, Map<string, number>>();
  /** Names that another process has claimed while this one had them. */
  readonly #contested = new Set<string>();
  readonly #stopRenewing: () => void;

  constructor(api: LockApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
    this.greeted = this.#greet();
    this.#stopRenewing = clock.every(renewMs, () => this.#tell("claim", [...this.#own]));
  }

  /** Whether another process has been heard. */
  get hasCompany(): boolean {
    return this.#others.size > 0;
  }

  has(name: string): boolean {
    return this.#own.has(name);
  }

  isClaimedElsewhere(name: string): boolean {
    const now = this.#clock.monotonic();
    return [...this.#others.values()].some((claims) => (claims.get(name) ?? now) > now);
  }

  /** Whether another process has claimed a name of this one since the last call. */
  wasContested(name: string): boolean {
    return this.#contested.delete(name);
  }

  /** A server passes a claim on before it answers the flush. So of two that claim together, one hears the other. */
  async claim(names: readonly string[]): Promise<void> {
    for (const name of names) this.#own.add(name);
    this.#tell("claim", names);
    if (this.hasCompany) await this.#flush();
  }

  free(names: readonly string[]): void {
    const freed = names.filter((name) => this.#own.delete(name));
    this.#tell("free", freed);
  }

  [Symbol.dispose](): void {
    this.#stopRenewing();
    this.free([...this.#own]);
    for (const subject of this.#subscriptions.keys()) this.#leave(subject);
  }

  async #greet(): Promise<void> {
    const { connection, inboxPrefix = "_INBOX" } = this.#api;
    if (connection.isClosed()) return;
    // Users with different prefixes meet at the common one, if they may.
    const subjects = [...new Set(["_INBOX", inboxPrefix])].map((prefix) => `${prefix}.relight-turn`);
    const unanswered = new Set(subjects);
    for (const subject of subjects) {
      // Nobody replies. But the server says at once if nobody listens, and then there is nothing to wait for.
      connection.request(subject, "", { timeout: answerMs }).catch((error: Error) => {
        if (error.name !== "TimeoutError") unanswered.delete(subject);
        if ((error.cause as Error | undefined)?.name === "PermissionViolationError") this.#leave(subject);
      });
      const subscription = connection.subscribe(subject, {
        callback: (error, message) => (error ? this.#leave(subject) : this.#hear(message.string())),
      });
      this.#subscriptions.set(subject, subscription);
    }
    this.#say("hello", []);
    await this.#flush();
    await this.#clock.sleep(0);
    if (unanswered.size > 0) await this.#clock.sleep(answerMs);
  }

  #hear(text: string): void {
    const message = parseMessage(text);
    if (!message || message.relightLock === this.#id || message.api !== this.#api.prefix) return;
    const claims = this.#others.get(message.relightLock) ?? new Map<string, number>();
    this.#others.set(message.relightLock, claims);
    for (const name of message.names) {
      if (message.word === "claim") claims.set(name, this.#clock.monotonic() + 3 * renewMs);
      else claims.delete(name);
      if (message.word === "claim" && this.#own.has(name)) this.#contested.add(name);
    }
    if (message.word !== "hello") return;
    if (this.#own.size === 0) this.#say("claim", []);
    else this.#tell("claim", [...this.#own]);
  }

  /** A process that is alone says nothing, until another one asks. */
  #tell(word: "claim" | "free", names: readonly string[]): void {
    if (!this.hasCompany) return;
    for (let at = 0; at < names.length; at += namesInMessage) this.#say(word, names.slice(at, at + namesInMessage));
  }

  #say(word: LockMessage["word"], names: readonly string[]): void {
    const { connection, prefix } = this.#api;
    if (connection.isClosed() || connection.isDraining()) return;
    const message: LockMessage = { relightLock: this.#id, api: prefix, word, names };
    for (const subject of this.#subscriptions.keys()) connection.publish(subject, JSON.stringify(message));
  }

  #leave(subject: string): void {
    if (!this.#api.connection.isClosed()) this.#subscriptions.get(subject)?.unsubscribe();
    this.#subscriptions.delete(subject);
  }

  /** The work itself notices a lost connection. */
  #flush(): Promise<void> {
    return this.#api.connection.flush().catch(() => {});
  }
}

function parseMessage(text: string): LockMessage | undefined {
  try {
    const message = JSON.parse(text) as LockMessage;
    return typeof message.relightLock === "string" && Array.isArray(message.names) ? message : undefined;
  } catch {
    return undefined;
  }
}
