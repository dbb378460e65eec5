import type { StreamLock } from "../../jetstream/stream-lock.ts";
import type { Wire } from "../../jetstream/wire/wire.ts";

/** A connection holds on to the last pieces of each restore until it is closed. */
const maxBytes = 4 * 1024 * 1024;
const leastBytesPerUse = 64 * 1024;

/** What the transfers of a run share: idle connections, as connecting takes as long as a small stream, and turns. */
export class Connections implements AsyncDisposable {
  readonly #idle: Wire[] = [];
  readonly #sent = new WeakMap<Wire, number>();
  readonly #lock: StreamLock;

  constructor(lock: StreamLock) {
    this.#lock = lock;
  }

  /** See {@link StreamLock.turn}. */
  turn(): Promise<() => void> {
    return this.#lock.turn();
  }

  take(): Wire | undefined {
    const connection = this.#idle.pop();
    return connection?.isClosed() ? this.take() : connection;
  }

  /** False if the caller is to close it. */
  keep(connection: Wire, bytes: number): boolean {
    const sent = (this.#sent.get(connection) ?? 0) + Math.max(bytes, leastBytesPerUse);
    this.#sent.set(connection, sent);
    if (sent < maxBytes) this.#idle.push(connection);
    return sent < maxBytes;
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
