import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import { createInbox } from "@nats-io/nats-core";
import { RelightError } from "../../errors.ts";
import { noResponders } from "../api-error.ts";
import { connectionLost } from "../connection-lost.ts";
import { messageGetBytes } from "../link-limit.ts";
import { refusedSubject, subscriptionError } from "../permission-denied.ts";
import { BulkSubscriptions } from "./bulk-subscriptions.ts";
import { Heartbeat } from "./heartbeat.ts";
import { type ProtocolHandler, ProtocolReader } from "./protocol-reader.ts";
import type { Wire, WireMessage } from "./wire.ts";

/** The fields of the server's greeting that are used here. */
export interface Greeting {
  readonly version: string;
  readonly server_name: string;
  readonly max_payload: number;
  readonly nonce?: string;
  readonly tls_required?: boolean;
  readonly tls_available?: boolean;
  readonly auth_required?: boolean;
  /** Other servers of the cluster. */
  readonly connect_urls?: readonly string[];
}

interface Subscription {
  /** Subjects that the server may reject: "subscribe _INBOX.1", "publish $JS.API.INFO". */
  readonly needs: readonly string[];
  readonly callback: (error: Error | null, message: WireMessage) => void;
  readonly bulk?: ((bytes: Uint8Array, sid: number) => number) | undefined;
}

/** Extra room for control lines, headers and servers that exceed their own limit a little. */
const slack = 64 * 1024;
/** The highest `max_payload` that nats-server documents. */
const highestMaxPayload = 64 * 1024 * 1024;
const noMessage: WireMessage = { subject: "", data: new Uint8Array() };

/**
 * A connection for one snapshot or restore. Gigabytes pass through it without any garbage: all messages are read into
 * one buffer, and sent data is not copied.
 *
 * It does not reconnect, and reads only the status from headers. Requests can throw TIMEOUT, JETSTREAM_UNAVAILABLE (no
 * server listens), PERMISSION_DENIED and CONNECTION_LOST.
 */
export class WireConnection implements Wire {
  readonly transient = true;
  readonly #inboxPrefix: string | undefined;
  readonly #subscriptions = new Map<number, Subscription>();
  readonly #errorListeners = new Set<(text: string) => void>();
  readonly #pongs: (() => void)[] = [];
  readonly #heartbeat: Heartbeat;
  readonly #reader: ProtocolReader;
  readonly #bulks: BulkSubscriptions;
  readonly #closed = Promise.withResolvers<unknown>();
  readonly #greeting = Promise.withResolvers<Greeting>();
  #socket: Socket | undefined;
  #info: Greeting | undefined;
  #roundTripMs: number | undefined;
  #sid = 0;
  #isClosed = false;
  #refusal: Error | undefined;

  /** `pingEveryMs`: time between pings. Four pings in a row without an answer end the connection. Default 30,000. */
  constructor(options: { readonly inboxPrefix?: string | undefined; readonly pingEveryMs?: number } = {}) {
    this.#inboxPrefix = options.inboxPrefix;
    this.#heartbeat = new Heartbeat({
      ask: (answered) => this.#askForPong(answered),
      onSilence: () => this.#end(new Error("the server stopped responding")),
      everyMs: options.pingEveryMs,
    });
    this.#greeting.promise.catch(() => {});
    const handler: ProtocolHandler = {
      message: (sid, subject, reply, headers, data) => {
        const message = {
          subject,
          reply: reply === "" ? undefined : reply,
          headers: headers && status(headers),
          headerBytes: headers,
          data,
        };
        this.#subscriptions.get(sid)?.callback(null, message);
      },
      bulk: (bytes) => this.#bulks.take(bytes),
      ping: () => this.#write("PONG\r\n"),
      pong: () => this.#pongs.shift()?.(),
      info: (json) => this.#onInfo(json),
      error: (text) => this.#onError(text),
    };
    this.#bulks = new BulkSubscriptions(handler);
    this.#reader = new ProtocolReader(handler, { maxMessage: 2 * slack });
  }

  /** Options for a socket's `onread`, which then reads into the connection's own buffer. */
  get onread(): { readonly buffer: () => Buffer; readonly callback: (bytes: number) => boolean } {
    return {
      buffer: () => this.#reader.room(),
      callback: (bytes) => {
        this.#guard(() => this.#reader.filled(bytes));
        return !this.#isClosed;
      },
    };
  }

  /**
   * Starts to use a socket. `reads`: it already uses {@link onread}. `greeting`: the server's greeting, if it was
   * already read. Resolves with the greeting.
   */
  attach(
    socket: Socket,
    { reads = false, greeting }: { readonly reads?: boolean; readonly greeting?: Greeting } = {},
  ): Promise<Greeting> {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 30_000);
    if (!reads) socket.on("data", (bytes: Buffer) => this.#guard(() => this.#reader.push(bytes)));
    const lost = (why: string): void => this.#end(this.#refusal ?? new Error(why));
    // A server that closes with unread data causes a reset, which says less than its -ERR.
    socket.on("error", (error) => this.#end(this.#refusal ?? error));
    socket.on("end", () => lost("the server closed the connection"));
    socket.on("close", () => {
      lost("the connection was closed");
      // Not earlier, as the system might still read into the buffer.
      this.#reader.close();
    });
    if (greeting) this.#greeted(greeting);
    return this.#greeting.promise;
  }

  /** Sends the credentials and waits until the server accepts them. Rejects if it does not. */
  async introduce(connect: Readonly<Record<string, unknown>>): Promise<void> {
    this.#write(`CONNECT ${JSON.stringify(connect)}\r\n`);
    this.#roundTripMs = await this.rtt();
    this.#heartbeat.start();
  }

  get roundTripMs(): number | undefined {
    return this.#roundTripMs;
  }

  get info(): Greeting | undefined {
    return this.#info;
  }

  get encrypted(): boolean {
    return this.#socket instanceof TLSSocket;
  }

  isClosed(): boolean {
    return this.#isClosed;
  }

  closed(): Promise<unknown> {
    return this.#closed.promise;
  }

  async close(): Promise<void> {
    this.#end(undefined);
  }

  async rtt(): Promise<number> {
    const started = performance.now();
    const pong = new Promise<void>((resolve) => this.#askForPong(resolve));
    const lost = this.closed().then((reason) => {
      throw reason instanceof Error ? reason : new Error("the connection was closed");
    });
    await Promise.race([pong, lost]);
    return performance.now() - started;
  }

  publish(subject: string, data?: Uint8Array, options: { readonly reply?: string } = {}): void {
    const to = options.reply === undefined ? subject : `${subject} ${options.reply}`;
    if (data === undefined || data.length === 0) {
      this.#write(`PUB ${to} 0\r\n\r\n`);
      return;
    }
    this.#socket?.cork();
    this.#write(`PUB ${to} ${data.length}\r\n`);
    if (!this.#isClosed) this.#socket?.write(data);
    this.#write("\r\n");
    this.#socket?.uncork();
  }

  pauseUntil(ready: Promise<unknown>): void {
    const resume = (): void => void this.#socket?.resume();
    this.#socket?.pause();
    ready.then(resume, resume);
  }

  subscribe(subject: string, { callback, bulk }: Omit<Subscription, "needs">): { unsubscribe(): void } {
    const subscription = this.#subscribe(subject, { needs: [`subscribe ${subject}`], callback });
    if (bulk) this.#bulks.add(this.#sid, bulk);
    return subscription;
  }

  #subscribe(subject: string, subscription: Subscription): { unsubscribe(): void } {
    const sid = ++this.#sid;
    this.#subscriptions.set(sid, subscription);
    this.#write(`SUB ${subject} ${sid}\r\n`);
    return {
      unsubscribe: () => {
        this.#bulks.delete(sid);
        if (this.#subscriptions.delete(sid)) this.#write(`UNSUB ${sid}\r\n`);
      },
    };
  }

  async request(subject: string, text: string, options: { readonly timeout: number }): Promise<{ data: Uint8Array }> {
    const answer = Promise.withResolvers<{ data: Uint8Array }>();
    const reply = createInbox(this.#inboxPrefix);
    const context = { subject };
    const subscription = this.#subscribe(reply, {
      needs: [`subscribe ${reply}`, `publish ${subject}`],
      callback: (error, message) => {
        if (error) answer.reject(subscriptionError("API_ERROR", error));
        else if (message.headers?.code === 503 && message.data.length === 0) {
          answer.reject(noResponders(subject));
        } else answer.resolve({ data: new Uint8Array(message.data) });
      },
    });
    const timer = setTimeout(
      () => answer.reject(new RelightError("TIMEOUT", `request to ${subject} timed out`, { context })),
      options.timeout,
    );
    this.closed().then((cause) => {
      answer.reject(connectionLost(`connection lost during request to ${subject}`, cause, context));
    });
    try {
      this.publish(subject, Buffer.from(text), { reply });
      return await answer.promise;
    } finally {
      clearTimeout(timer);
      subscription.unsubscribe();
    }
  }

  onError(callback: (text: string) => void): { stop(): void } {
    this.#errorListeners.add(callback);
    return { stop: () => this.#errorListeners.delete(callback) };
  }

  #askForPong(answered: () => void): void {
    this.#pongs.push(answered);
    this.#write("PING\r\n");
  }

  #write(text: string): void {
    if (!this.#isClosed) this.#socket?.write(text);
  }

  #onInfo(json: string): void {
    try {
      this.#greeted(JSON.parse(json) as Greeting);
    } catch (error) {
      this.#end(new Error("invalid JSON in the server's INFO message", { cause: error }));
    }
  }

  #greeted(greeting: Greeting): void {
    this.#info = greeting;
    // `max_payload` limits only what clients publish now. A stream may hold larger messages, from before the limit was
    // lowered or from a restore. So this bound only keeps a broken server from exhausting the memory.
    this.#reader.maxMessage = messageGetBytes(Math.max(greeting.max_payload ?? 0, highestMaxPayload)) + slack;
    this.#greeting.resolve(greeting);
  }

  #guard(read: () => void): void {
    if (this.#isClosed) return;
    try {
      read();
    } catch (error) {
      this.#end(error);
    }
  }

  /** After a denied subject the connection stays open; after any other error the server closes it. */
  #onError(text: string): void {
    const error = new Error(text);
    const refused = refusedSubject(text);
    if (refused === undefined) {
      this.#refusal = error;
      return;
    }
    const need = `${refused.operation} ${refused.subject}`;
    for (const { needs, callback } of this.#subscriptions.values()) {
      if (needs.includes(need)) callback(error, noMessage);
    }
    for (const listener of this.#errorListeners) listener(text);
  }

  #end(reason: unknown): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#heartbeat.stop();
    this.#socket?.destroy();
    this.#greeting.reject(reason);
    this.#closed.resolve(reason);
  }
}

/** Parses the first line of headers: `NATS/1.0 503` or `NATS/1.0 408 No Flow Response`. */
function status(headers: Buffer): { readonly code: number; readonly description: string } {
  const [, code = "0", description = ""] = /^NATS\/1\.0 ?(\d{3})? ?([^\r\n]*)/.exec(headers.toString("utf8")) ?? [];
  return { code: Number(code), description };
}
