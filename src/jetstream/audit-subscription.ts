import type { Subscription } from "@nats-io/nats-core";
import type { Clock } from "../system/clock.ts";
import { auditSubject } from "./advisory-subjects.ts";
import { refusedSubject } from "./permission-denied.ts";
import type { Session } from "./session.ts";
import { markAsSpare } from "./spare-connections.ts";
import type { Wire, WireMessage } from "./wire/wire.ts";

export interface AuditSubscriptionOptions {
  readonly clock: Clock;
  /** The payload is valid only during the call. An event can arrive twice while the subscription changes connections. */
  readonly onPayload: (payload: Buffer) => void;
  /** Events are being missed. `denied`: the user lacks the permission. `overloaded`: they arrive faster than they are read. */
  readonly onGap: (reason: "denied" | "overloaded") => void;
}

/** Call `tick` this often. */
export const auditTickMs = 250;
/** A leaky bucket: the API connection carries this rate, and bursts of this size. */
const sharedTraffic = { bytesPerTick: 32 * 1024, burstBytes: 2 * 1024 * 1024 };
/** A ping queues behind the events, so it measures their backlog. One is sent after this much traffic. */
const pingAfterBytes = 16 * 1024;
/** The API connection's limit is well below the timeout of a request. */
const maxLagTicks = { shared: 6, dedicated: 20 };
/** Both connections are subscribed for this long, until a cluster has propagated the new subscription. */
const overlapMs = 500;
const overloadPauseMs = 30_000;
const quietMs = 60_000;
const dedicateAgainMs = 30_000;
/** The server logs every denied subscription, so retries back off. */
const deniedPauseMs = { first: 60_000, max: 3_600_000 };

/**
 * Subscribes to an account's API audit, which repeats every API response and cannot be filtered.
 *
 * A quiet account uses the API connection, so it costs no connection and resubscribes with that one. Under sustained
 * traffic the subscription moves to a dedicated connection, where a backlog cannot delay requests or get the API
 * connection dropped as a slow consumer. If the backlog still grows, the subscription pauses.
 */
export class AuditSubscription {
  readonly #session: Session;
  readonly #options: AuditSubscriptionOptions;
  #shared: Subscription | undefined;
  #dedicated: Wire | undefined;
  #isMoving = false;
  #isClosed = false;
  #bytesInTick = 0;
  #bucketBytes = 0;
  #bytesSincePing = 0;
  /** Counts only ticks in which events arrived, so neither a frozen server nor a blocked event loop looks like lag. */
  #ping: { lagTicks: number } | undefined;
  #deniedPauseMs = deniedPauseMs.first;
  /** By the monotonic clock. */
  #busyAt = 0;
  #resumeAt = Number.NEGATIVE_INFINITY;
  #mayDedicateAt = Number.NEGATIVE_INFINITY;

  constructor(session: Session, options: AuditSubscriptionOptions) {
    this.#session = session;
    this.#options = options;
    this.#subscribeShared();
  }

  tick(): void {
    const now = this.#options.clock.monotonic();
    const lagTicks = this.#measureTraffic(now);
    if (this.#isMoving || this.#isClosed || now < this.#resumeAt) return;
    if (this.#dedicated) {
      if (lagTicks > maxLagTicks.dedicated) this.#pauseForOverload();
      else if (now - this.#busyAt > quietMs) this.#move(() => this.#moveToShared());
      return;
    }
    if (!this.#shared) this.#subscribeShared();
    const isLagging = lagTicks > maxLagTicks.shared;
    if (!isLagging && this.#bucketBytes < sharedTraffic.burstBytes) return;
    if (now >= this.#mayDedicateAt) this.#move(() => this.#moveToDedicated());
    else if (isLagging) this.#pauseForOverload();
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
  }

  /** Returns how many ticks the current ping has waited behind events. */
  #measureTraffic(now: number): number {
    const bytes = this.#bytesInTick;
    this.#bytesInTick = 0;
    this.#bytesSincePing += bytes;
    const level = this.#bucketBytes + bytes - sharedTraffic.bytesPerTick;
    this.#bucketBytes = Math.min(Math.max(level, 0), sharedTraffic.burstBytes);
    if (this.#bucketBytes > sharedTraffic.burstBytes / 2) this.#busyAt = now;
    if (bytes === 0) return 0;
    if (this.#ping) return ++this.#ping.lagTicks;
    if (this.#bytesSincePing >= pingAfterBytes) void this.#sendPing();
    return 0;
  }

  async #sendPing(): Promise<void> {
    const ping = { lagTicks: 0 };
    this.#ping = ping;
    this.#bytesSincePing = 0;
    await (this.#dedicated ?? this.#session.api.connection).rtt().catch(() => {});
    if (this.#ping === ping) this.#ping = undefined;
  }

  readonly #receive = (error: Error | null, message: Pick<WireMessage, "data">): void => {
    if (error) {
      this.#pauseForError(error);
      return;
    }
    const { buffer, byteOffset, length } = message.data;
    this.#bytesInTick += length;
    this.#options.onPayload(Buffer.from(buffer, byteOffset, length));
  };

  #subscribeShared(): void {
    const { connection } = this.#session.api;
    if (this.#shared || connection.isClosed() || connection.isDraining()) return;
    this.#shared = connection.subscribe(auditSubject, { callback: this.#receive });
  }

  /** After a failure the subscription stays where it is, as at a connection limit. */
  #move(move: () => Promise<void>): void {
    this.#isMoving = true;
    void move()
      .catch(() => {})
      .finally(() => {
        this.#isMoving = false;
        this.#ping = undefined;
      });
  }

  async #moveToDedicated(): Promise<void> {
    const { clock } = this.#options;
    this.#mayDedicateAt = clock.monotonic() + dedicateAgainMs;
    const connection = await this.#session.dedicate();
    if (this.#isClosed) return await connection.close();
    this.#dedicated = connection;
    this.#busyAt = clock.monotonic();
    markAsSpare(connection);
    void connection.closed().then(() => this.#fallBack(connection));
    connection.subscribe(auditSubject, { callback: this.#receive });
    await connection.rtt();
    await clock.sleep(overlapMs);
    if (this.#dedicated !== connection) return;
    const shared = this.#shared;
    this.#shared = undefined;
    // Unlike unsubscribing, draining delivers the events that are in flight.
    void shared?.drain().catch(() => {});
  }

  async #moveToShared(): Promise<void> {
    this.#subscribeShared();
    await this.#options.clock.sleep(overlapMs);
    await this.#dedicated?.rtt();
    await this.#dedicated?.close();
  }

  /** The dedicated connection was lost, or closed to free its slot. */
  #fallBack(connection: Wire): void {
    if (this.#dedicated !== connection) return;
    this.#dedicated = undefined;
    this.#ping = undefined;
    this.#subscribeShared();
  }

  #pauseForOverload(): void {
    this.#pause(overloadPauseMs);
    this.#options.onGap("overloaded");
  }

  #pauseForError(error: Error): void {
    this.#pause(this.#deniedPauseMs);
    this.#deniedPauseMs = Math.min(2 * this.#deniedPauseMs, deniedPauseMs.max);
    if (refusedSubject(error.message)) this.#options.onGap("denied");
  }

  #pause(ms: number): void {
    this.#unsubscribe();
    this.#resumeAt = this.#options.clock.monotonic() + ms;
  }

  #unsubscribe(): void {
    const shared = this.#shared;
    const dedicated = this.#dedicated;
    this.#shared = undefined;
    this.#dedicated = undefined;
    this.#ping = undefined;
    shared?.unsubscribe();
    void dedicated?.close().catch(() => {});
  }
}
