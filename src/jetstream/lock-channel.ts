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
/** The renewal interval. A claim expires after three intervals, so a dead or stalled process loses it. */
const renewMs = 2_000;
const maxNamesPerMessage = 200;

/**
 * Broadcasts this process's claims to its peers, the other Relight processes in the account, and tracks theirs. It uses
 * a core NATS subject, so it needs no storage. A user without permission for the subject sees no peers.
 */
export class LockChannel implements Disposable {
  /** Resolves when the processes that were there before have answered. Never rejects. */
  readonly greeted: Promise<void>;
  readonly #api: LockApi;
  readonly #clock: Clock;
  readonly #id = randomBytes(8).toString("hex");
  readonly #subscriptions = new Map<string, Subscription>();
  readonly #localClaims = new Set<string>();
  /** By peer and name, when the claim expires. */
  readonly #peerClaims = new Map<string, Map<string, number>>();
  /** Names that another process has claimed while this one had them. */
  readonly #contested = new Set<string>();
  readonly #stopRenewing: () => void;

  constructor(api: LockApi, clock: Clock) {
    this.#api = api;
    this.#clock = clock;
    this.greeted = this.#greet();
    this.#stopRenewing = clock.every(renewMs, () => this.#announce("claim", [...this.#localClaims]));
  }

  /** Whether another process has been heard. */
  get hasCompany(): boolean {
    return this.#peerClaims.size > 0;
  }

  has(name: string): boolean {
    return this.#localClaims.has(name);
  }

  isClaimedElsewhere(name: string): boolean {
    const now = this.#clock.monotonic();
    return [...this.#peerClaims.values()].some((claims) => (claims.get(name) ?? now) > now);
  }

  /** Whether another process has claimed a name of this one since the last call. */
  wasContested(name: string): boolean {
    return this.#contested.delete(name);
  }

  /**
   * The server forwards a claim before it answers the flush. Of two racing peers, at least one therefore sees the
   * other.
   */
  async claim(names: readonly string[]): Promise<void> {
    for (const name of names) this.#localClaims.add(name);
    this.#announce("claim", names);
    if (this.hasCompany) await this.#flush();
  }

  free(names: readonly string[]): void {
    const freed = names.filter((name) => this.#localClaims.delete(name));
    this.#announce("free", freed);
  }

  [Symbol.dispose](): void {
    this.#stopRenewing();
    this.free([...this.#localClaims]);
    for (const subject of this.#subscriptions.keys()) this.#unsubscribe(subject);
  }

  async #greet(): Promise<void> {
    const { connection, inboxPrefix = "_INBOX" } = this.#api;
    if (connection.isClosed()) return;
    // Users with different prefixes meet at the common one, if they may.
    const subjects = [...new Set(["_INBOX", inboxPrefix])].map((prefix) => `${prefix}.relight-turn`);
    const unanswered = new Set(subjects);
    for (const subject of subjects) {
      // This request only detects subscribers. After "no responders", there are no peers to wait for.
      connection.request(subject, "", { timeout: answerMs }).catch((error: Error) => {
        if (error.name !== "TimeoutError") unanswered.delete(subject);
        if ((error.cause as Error | undefined)?.name === "PermissionViolationError") this.#unsubscribe(subject);
      });
      const subscription = connection.subscribe(subject, {
        callback: (error, message) => (error ? this.#unsubscribe(subject) : this.#receive(message.string())),
      });
      this.#subscriptions.set(subject, subscription);
    }
    this.#publish("hello", []);
    await this.#flush();
    await this.#clock.sleep(0);
    if (unanswered.size > 0) await this.#clock.sleep(answerMs);
  }

  #receive(text: string): void {
    const message = parseMessage(text);
    if (!message || message.relightLock === this.#id || message.api !== this.#api.prefix) return;
    const claims = this.#peerClaims.get(message.relightLock) ?? new Map<string, number>();
    this.#peerClaims.set(message.relightLock, claims);
    for (const name of message.names) {
      if (message.word === "claim") claims.set(name, this.#clock.monotonic() + 3 * renewMs);
      else claims.delete(name);
      if (message.word === "claim" && this.#localClaims.has(name)) this.#contested.add(name);
    }
    if (message.word !== "hello") return;
    if (this.#localClaims.size === 0) this.#publish("claim", []);
    else this.#announce("claim", [...this.#localClaims]);
  }

  /** Publishes nothing until a peer is known. A new peer asks for the claims with `hello`. */
  #announce(word: "claim" | "free", names: readonly string[]): void {
    if (!this.hasCompany) return;
    for (let offset = 0; offset < names.length; offset += maxNamesPerMessage)
      this.#publish(word, names.slice(offset, offset + maxNamesPerMessage));
  }

  #publish(word: LockMessage["word"], names: readonly string[]): void {
    const { connection, prefix } = this.#api;
    if (connection.isClosed() || connection.isDraining()) return;
    const message: LockMessage = { relightLock: this.#id, api: prefix, word, names };
    for (const subject of this.#subscriptions.keys()) connection.publish(subject, JSON.stringify(message));
  }

  #unsubscribe(subject: string): void {
    if (!this.#api.connection.isClosed()) this.#subscriptions.get(subject)?.unsubscribe();
    this.#subscriptions.delete(subject);
  }

  /** Ignores a lost connection, which the restore's next request reports. */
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
