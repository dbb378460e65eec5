import { createInbox, type MsgHdrs, type NatsConnection } from "@nats-io/nats-core";
import { RelightError } from "../../../errors.ts";
import { mayBeClustered } from "../../../jetstream/clustering.ts";
import { IdleTimer } from "../../../jetstream/idle-timer.ts";
import { parseAck, permissionDenied, refusedSubject } from "../../../jetstream/permission-denied.ts";
import { timings } from "../../../jetstream/timings.ts";
import type { Clock } from "../../../system/clock.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { until } from "../../../system/until.ts";
import { fieldOf } from "./acted-upon-headers.ts";

/** A stream's queue accepts this much without refusing messages. */
const maxInFlight = 1_000;
const maxBytesInFlight = 8 * 1024 * 1024;
const ackTimeoutMs = 30_000;

/** The shortest duplicate window that servers accept. */
export const shortestDuplicateWindowNs = 100_000_000;
/** How long a server with that window remembers a message id: typically, and when it is busy. */
const typicalIdExpiryMs = 350;
const maxIdExpiryMs = 5_000;
/** How often to send a message again that the server takes for a duplicate. */
const maxTries = 100;

/** Headers that make every stream refuse the message. */
const refusedByAll = new TextEncoder().encode("NATS/1.0\r\nNats-Expected-Stream: .\r\n\r\n");

interface Ack {
  readonly stream?: string;
  readonly seq?: number;
  readonly duplicate?: boolean;
  readonly error?: { readonly description?: string };
}

export interface Publishing {
  readonly stream: string;
  /** The sequence that the first message must get; each further one must get the next. */
  readonly first: number;
  readonly inboxPrefix?: string | undefined;
}

/**
 * Publishes messages to a stream without other publishers, many at a time, and checks that each one gets the right
 * sequence.
 * Throws RESTORE_FAILED, PERMISSION_DENIED, TIMEOUT, CONNECTION_LOST, CANCELLED.
 */
export class MessagePublisher {
  readonly #context: Context;
  readonly #clock: Clock;
  readonly #nc: NatsConnection;
  readonly #options: Publishing;
  readonly #inbox: string;
  readonly #subscription: { unsubscribe(): void };
  readonly #statuses: { stop(): void };
  /** The size of each unacknowledged message, by its expected sequence. */
  readonly #inFlight = new Map<number, number>();
  /** When each message id was last sent, oldest first. */
  readonly #recentIds = new Map<string, number>();
  #nextSequence: number;
  #bytesInFlight = 0;
  readonly #idleTimer: IdleTimer;
  #hasTimedOut = false;
  /** A message that is sent alone, because the server may take it for a duplicate. */
  #duplicateRetry: { readonly send: () => void; triesLeft: number } | undefined;
  #error: unknown;
  #wake: (() => void) | undefined;
  /** The condition that `#waitFor` waits for. */
  #condition: (() => boolean) | undefined;

  constructor(context: Context, nc: NatsConnection, options: Publishing) {
    this.#context = context;
    this.#clock = clockOf(context);
    this.#nc = nc;
    this.#options = options;
    this.#nextSequence = options.first;
    this.#inbox = createInbox(options.inboxPrefix);
    this.#subscription = nc.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => {
        if (error) this.#fail(new RelightError("RESTORE_FAILED", error.message, { cause: error }));
        else this.#receive(message.subject, message.headers?.code === 503 ? undefined : message.data);
      },
    });
    this.#idleTimer = new IdleTimer(ackTimeoutMs, (tooLong) => {
      this.#hasTimedOut = tooLong;
      this.#notify();
    });
    // The client's iterables can be stopped; its types do not say so.
    const statuses = nc.status() as ReturnType<NatsConnection["status"]> & { stop(): void };
    this.#statuses = statuses;
    void this.#watch(statuses);
  }

  /** Fails on a disconnect: messages in flight are lost, and the next ones would get their sequences. */
  async #watch(statuses: ReturnType<NatsConnection["status"]>): Promise<void> {
    for await (const status of statuses) {
      if (status.type === "disconnect") this.#fail(this.#connectionLostError());
      const refused = status.type === "error" ? refusedSubject(status.error.message) : undefined;
      if (refused?.operation === "publish") this.#fail(permissionDenied(refused));
    }
  }

  #connectionLostError(): RelightError {
    const { stream } = this.#options;
    return new RelightError("CONNECTION_LOST", `the connection was lost during the restore of "${stream}"`);
  }

  /** The sequence that the next message gets. */
  get next(): number {
    return this.#nextSequence;
  }

  /** Sends a message as soon as there is room. It is stored when {@link drained} resolves. */
  async publish(subject: string, headers: Uint8Array, payload: Uint8Array): Promise<void> {
    const id = fieldOf(headers, "Nats-Msg-Id");
    const mayBeDuplicate = id !== undefined && (await this.#awaitIdExpiry(id));
    if (this.#nextSequence === this.#options.first) await this.#awaitStreamListening(subject);
    if (this.#inFlight.size >= maxInFlight || this.#bytesInFlight >= maxBytesInFlight) {
      // Wait until half is free, so that not every acknowledgement wakes this up.
      await this.#waitFor(() => this.#inFlight.size < maxInFlight / 2 && this.#bytesInFlight < maxBytesInFlight / 2);
    }
    if (this.#error !== undefined) throw this.#error;
    const size = headers.length + payload.length;
    if (this.#inFlight.size === 0) this.#idleTimer.heard();
    this.#inFlight.set(this.#nextSequence, size);
    this.#bytesInFlight += size;
    const options = { reply: `${this.#inbox}.${this.#nextSequence++}`, ...rawHeaders(headers) };
    const send = (): void => this.#nc.publish(subject, payload, options);
    send();
    if (!mayBeDuplicate) return;
    this.#duplicateRetry = { send, triesLeft: maxTries };
    await this.drained();
    this.#duplicateRetry = undefined;
  }

  /** Waits until everything is stored. */
  drained(): Promise<void> {
    return this.#waitFor(() => this.#inFlight.size === 0);
  }

  close(): void {
    this.#idleTimer[Symbol.dispose]();
    this.#statuses.stop();
    if (!this.#nc.isClosed()) this.#subscription.unsubscribe();
  }

  /**
   * A backup can have the same message id twice, further apart than the original duplicate window. If `id` was sent
   * recently, this waits for all acknowledgements and the typical expiry, and returns true: a retry may be needed.
   */
  async #awaitIdExpiry(id: string): Promise<boolean> {
    const lastSentMs = this.#recentIds.get(id) ?? Number.NEGATIVE_INFINITY;
    const wasSentRecently = this.#clock.monotonic() - lastSentMs < maxIdExpiryMs;
    if (wasSentRecently) {
      await this.drained();
      await this.#clock.sleep(lastSentMs + typicalIdExpiryMs - this.#clock.monotonic());
    }
    this.#recentIds.delete(id);
    this.#recentIds.set(id, this.#clock.monotonic());
    for (const [oldId, time] of this.#recentIds) {
      if (this.#clock.monotonic() - time < maxIdExpiryMs) break;
      this.#recentIds.delete(oldId);
    }
    return wasSentRecently;
  }

  /** Waits until the stream answers. It sends a message that the stream has to refuse. */
  async #awaitStreamListening(subject: string): Promise<void> {
    if (!mayBeClustered({ connection: this.#nc })) return;
    const answers = (): Promise<boolean> =>
      this.#nc.request(subject, "", { timeout: 500, ...rawHeaders(refusedByAll) }).then(
        () => true,
        () => false,
      );
    await until(uncancelled(this.#context), timings.assignment, answers, (heard) => heard || this.#error !== undefined);
  }

  /** Handles an acknowledgement. `data` is undefined for a "no responders" status. */
  #receive(subject: string, data: Uint8Array | undefined): void {
    const sequence = Number(subject.slice(this.#inbox.length + 1));
    this.#idleTimer.heard();
    const ackJson = data && Buffer.from(data).toString("utf8");
    if (ackJson !== undefined && this.#retryIfDuplicate(ackJson)) return;
    this.#bytesInFlight -= this.#inFlight.get(sequence) ?? 0;
    this.#inFlight.delete(sequence);
    if (ackJson === undefined) this.#failWith(`no stream accepted message ${sequence}`);
    else this.#checkAck(sequence, ackJson);
    if (this.#error !== undefined || this.#condition?.()) this.#notify();
  }

  /** Returns whether the message will be sent again, in which case it stays in flight. */
  #retryIfDuplicate(ackJson: string): boolean {
    const retry = this.#duplicateRetry;
    if (!retry || !/"duplicate": ?true/.test(ackJson)) return false;
    retry.triesLeft--;
    if (retry.triesLeft <= 0) return false;
    this.#clock.after(typicalIdExpiryMs, retry.send);
    return true;
  }

  /** Fails the restore unless the message was stored in the right stream, at `sequence`. */
  #checkAck(sequence: number, ackJson: string): void {
    const { stream } = this.#options;
    try {
      const ack = parseAck(ackJson) as Ack;
      if (ack.error) this.#failWith(`message ${sequence} was rejected: ${ack.error.description}`);
      else if (ack.duplicate) this.#failWith(`message ${sequence} was rejected as a duplicate of ${ack.seq}`);
      else if (ack.stream !== stream || ack.seq !== sequence) {
        const where = `sequence ${ack.seq} of "${ack.stream}"`;
        this.#failWith(`message ${sequence} was stored as ${where}, so another client is publishing to the stream`);
      }
    } catch (error) {
      const message = `invalid JSON in a publish acknowledgement from "${stream}"`;
      this.#fail(new RelightError("RESTORE_FAILED", message, { cause: error }));
    }
  }

  #failWith(reason: string): void {
    const { stream } = this.#options;
    this.#fail(new RelightError("RESTORE_FAILED", `failed to restore "${stream}": ${reason}`, { context: { stream } }));
  }

  #fail(error: unknown): void {
    this.#error ??= error;
    this.#notify();
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  async #waitFor(condition: () => boolean): Promise<void> {
    const { stream } = this.#options;
    const { signal } = this.#context;
    for (;;) {
      if (this.#error !== undefined) throw this.#error;
      if (signal?.aborted) {
        throw new RelightError("CANCELLED", `the restore of "${stream}" was cancelled`, { cause: signal.reason });
      }
      if (condition()) return;
      if (this.#nc.isClosed()) throw this.#connectionLostError();
      if (this.#hasTimedOut && this.#inFlight.size > 0) {
        throw new RelightError("TIMEOUT", `failed to restore "${stream}": the server stopped accepting messages`);
      }
      const woken = Promise.withResolvers<void>();
      this.#wake = woken.resolve;
      this.#condition = condition;
      await woken.promise;
      this.#condition = undefined;
    }
  }
}

/** Passes raw headers to the client, which only calls encode() on them. */
export function rawHeaders(block: Uint8Array): { headers?: MsgHdrs } {
  return block.length === 0 ? {} : { headers: { encode: () => block } as unknown as MsgHdrs };
}
