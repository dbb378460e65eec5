import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { type Direction, type Link, newLink, ProxyLine } from "./proxy-line.ts";

export interface TcpProxyOptions {
  readonly targetPort: number;
  /** Default: 127.0.0.1 */
  readonly targetHost?: string;
  /** Default: chosen by the system. */
  readonly port?: number;
  /** The delay in each direction: 25 makes a round trip of 50 ms. The TCP handshake is not delayed. */
  readonly delayMs?: number;
  /** The limit in each direction, shared by all connections. Default: none. */
  readonly bytesPerSecond?: number;
}

/** Large socket buffers make the proxy several times as fast. */
const buffer = 2 ** 20;

interface Pair {
  readonly client: Socket;
  readonly server: Socket;
  readonly lines: Readonly<Record<Direction, ProxyLine>>;
}

/**
 * A TCP proxy on loopback that simulates a bad network: distant, slow, stalled or interrupted.
 *
 * It runs in the test's event loop, so a test that blocks the loop blocks the proxy.
 */
export class TcpProxy implements AsyncDisposable {
  readonly #options: TcpProxyOptions;
  readonly #listener: Server;
  readonly #pairs = new Set<Pair>();
  readonly #links: Readonly<Record<Direction, Link>>;
  #refusing = false;
  #connections = 0;

  private constructor(options: TcpProxyOptions) {
    this.#options = options;
    this.#links = {
      toServer: newLink(options.delayMs, options.bytesPerSecond),
      toClient: newLink(options.delayMs, options.bytesPerSecond),
    };
    this.#listener = createServer({ allowHalfOpen: true, noDelay: true, highWaterMark: buffer }, (client) =>
      this.#accept(client),
    );
  }

  static async start(options: TcpProxyOptions): Promise<TcpProxy> {
    const proxy = new TcpProxy(options);
    proxy.#listener.listen(options.port ?? 0, "127.0.0.1");
    await once(proxy.#listener, "listening");
    return proxy;
  }

  get port(): number {
    return (this.#listener.address() as AddressInfo).port;
  }

  /**
   * The URL for a NATS client. Use `ignoreClusterUpdates`, or the client learns of servers that are not behind the
   * proxy.
   */
  get url(): string {
    return `nats://127.0.0.1:${this.port}`;
  }

  /** The number of connections so far. */
  get connections(): number {
    return this.#connections;
  }

  /** The number of open connections. */
  get open(): number {
    return this.#pairs.size;
  }

  /** Bytes forwarded so far. */
  bytes(direction: Direction): number {
    return this.#links[direction].bytes;
  }

  /** Forwards nothing until `resume`, in one direction or both. Connections stay open. */
  stall(direction?: Direction): void {
    for (const each of chosen(direction)) {
      this.#links[each].stalled = true;
      for (const { lines } of this.#pairs) lines[each].stall();
    }
  }

  resume(direction?: Direction): void {
    for (const each of chosen(direction)) {
      this.#links[each].stalled = false;
      for (const { lines } of this.#pairs) lines[each].pump();
    }
  }

  /**
   * Closes all connections immediately, even in the middle of a message. New ones are accepted, unless `refuse` was
   * called.
   */
  cut(): void {
    for (const { client, server } of this.#pairs) {
      client.destroy();
      server.destroy();
    }
    this.#pairs.clear();
  }

  /** Closes new connections immediately, or accepts them again. With `cut`, this simulates a dead server. */
  refuse(refusing = true): void {
    this.#refusing = refusing;
  }

  /** Cuts after exactly `bytes` more were forwarded in a direction. Resolves when that has happened. */
  cutAfter(direction: Direction, bytes: number): Promise<void> {
    return this.#tripAfter(direction, bytes, () => {
      this.cut();
      this.resume(direction);
    });
  }

  /** Stalls a direction after exactly `bytes` more were forwarded. Resolves when that has happened. */
  stallAfter(direction: Direction, bytes: number): Promise<void> {
    return this.#tripAfter(direction, bytes, () => this.stall(direction));
  }

  #tripAfter(direction: Direction, bytes: number, act: () => void): Promise<void> {
    if (bytes < 1) throw new RangeError("a byte at least must pass first");
    return new Promise((resolve) => {
      this.#links[direction].trip = {
        left: bytes,
        act: () => {
          act();
          resolve();
        },
      };
    });
  }

  async stop(): Promise<void> {
    this.#refusing = true;
    this.cut();
    if (!this.#listener.listening) return;
    this.#listener.close();
    await once(this.#listener, "close");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #accept(client: Socket): void {
    client.on("error", () => client.destroy());
    if (this.#refusing) {
      client.destroy();
      return;
    }
    this.#connections++;
    const { targetPort, targetHost = "127.0.0.1" } = this.#options;
    // Node passes these options to the stream, but its types do not include them.
    const wide = {
      port: targetPort,
      host: targetHost,
      allowHalfOpen: true,
      noDelay: true,
      writableHighWaterMark: buffer,
    };
    const server = connect(wide);
    const pair: Pair = {
      client,
      server,
      lines: {
        toServer: new ProxyLine(client, server, this.#links.toServer),
        toClient: new ProxyLine(server, client, this.#links.toClient),
      },
    };
    this.#pairs.add(pair);
    for (const direction of chosen(undefined)) {
      if (this.#links[direction].stalled) pair.lines[direction].stall();
    }
    for (const [one, other] of [
      [client, server],
      [server, client],
    ] as const) {
      one.on("error", () => one.destroy());
      // A side that ended normally may still have bytes in transit to the other. One that was interrupted has none.
      one.on("close", () => {
        if (!one.readableEnded) other.destroy();
        if (client.destroyed && server.destroyed) this.#pairs.delete(pair);
      });
    }
  }
}

function chosen(direction: Direction | undefined): readonly Direction[] {
  return direction === undefined ? ["toServer", "toClient"] : [direction];
}
