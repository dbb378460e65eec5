import type { Wire } from "../../jetstream/wire/wire.ts";

/** A connection holds on to a little of each restore until it is closed. */
const mostUses = 64;

/** What the transfers of a run share: idle connections, as connecting takes as long as a small stream, and turns. */
export class Connections implements AsyncDisposable {
  readonly #idle: Wire[] = [];
  readonly #uses = new WeakMap<Wire, number>();

  #lastTurn: Promise<void> = Promise.resolve();

  /**
   * Waits for the turn to begin or end a transfer, and returns what passes it on. A server outside a cluster crashes if
   * one restore begins while another creates its stream: it walks its streams without a lock (seen on 2.15.3).
   * Source: nats-server server/stream.go (`RestoreStream`, `tieredReservation`).
   */
  async turn(): Promise<() => void> {
    const before = this.#lastTurn;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#lastTurn = promise;
    await before;
    return resolve;
  }

  take(): Wire | undefined {
    const connection = this.#idle.pop();
    return connection?.isClosed() ? this.take() : connection;
  }

  /** False if the caller is to close it. */
  keep(connection: Wire): boolean {
    const uses = (this.#uses.get(connection) ?? 0) + 1;
    this.#uses.set(connection, uses);
    if (uses < mostUses) this.#idle.push(connection);
    return uses < mostUses;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((connection) => connection.close()));
  }
}

/** One transfer's hold on {@link Connections.turn}. Without connections, it never waits. */
export class Turn {
  #connections: Connections | undefined;
  #held: Promise<() => void> | undefined;

  constructor(connections: Connections | undefined) {
    this.#connections = connections;
  }

  async take(): Promise<void> {
    this.#held ??= this.#connections?.turn();
    await this.#held;
  }

  pass(): void {
    void this.#held?.then((pass) => pass());
    this.#held = undefined;
  }

  /** Passes the turn on for good: an archive may still reach its end after its transfer has failed. */
  close(): void {
    this.#connections = undefined;
    this.pass();
  }
}
