import { createInbox } from "@nats-io/nats-core";
import { isRelightError, RelightError } from "../../errors.ts";
import type { Deliveries } from "../../formats/kernels/kernels.ts";
import { clockOf } from "../../system/context.ts";
import type { ConsumerInfo } from "../api-types.ts";
import { describeClose } from "../connection-lost.ts";
import { IdleTimer } from "../idle-timer.ts";
import { overwritesMessages } from "../limit-of.ts";
import { permissionDenied } from "../permission-denied.ts";
import { drained, transferMs } from "../slow-link.ts";
import { DeliveryScanner } from "../wire/protocol-reader.ts";
import { onRefusedPublish, type Wire, type WireMessage } from "../wire/wire.ts";
import type { CaptureEnd, CaptureRange } from "./capture-sink.ts";
import { CatchUp } from "./catch-up.ts";
import { captureConsumerDescription, readerConfig } from "./own-consumers.ts";
import { headerOf, parseDelivery, rawMessage } from "./raw-message.ts";

/** How often an idle server sends a heartbeat. */
const heartbeatNs = 500_000_000;
/** The same for an endless reading, of which there may be hundreds. */
const endlessHeartbeatNs = 5_000_000_000;
/**
 * The server removes the consumer this long after we have stopped listening. A single server refuses a limit below that
 * for the stream. Others may learn of our subscription a little after the consumer is made.
 */
const inactiveNs = { standalone: 1_000_000, unknown: 500_000_000, cluster: 2_000_000_000 };
/** After this many heartbeats without the message that is due, we assume that the server cannot read it. */
const heartbeatsToGiveUp = 8;
const longestPauseMs = 1_000;
/** Pings and server updates are shorter than this. */
const maxControlBytes = 64 * 1024;

/**
 * Reads through an ordered consumer: ephemeral, in memory, without acknowledgements, with numbered deliveries. The
 * server pauses until we answer its flow-control requests, and we answer only when the sink has room.
 *
 * The consumer is `direct`, like those of mirrors. The stream's leader creates it on its own store, while an ordinary
 * one lands on any replica. It does not count for `max_consumers`, is in no list, and needs no request to remove it.
 * Source: nats-server server/jetstream_api.go (`jsConsumerCreateRequest`).
 *
 * Throws the errors of the API and of the sink. Returns `unsuitable` if the server rejects the consumer or stops at
 * damage.
 */
export async function readByConsumer(range: CaptureRange): Promise<CaptureEnd> {
  const { api } = range;
  // An account may have no connection left. The API's is only slower.
  const own = range.sink.batch && (await range.dedicate?.().catch(() => undefined));
  const nc: Wire = own ?? api.connection;
  const inbox = createInbox(range.inboxPrefix);
  const reading = new OrderedReading(range, nc);
  const refusals = onRefusedPublish(nc, (subject) => reading.refused(subject));
  const subscription = nc.subscribe(inbox, {
    callback: (error, message) => reading.receive(error, message),
    bulk: (bytes, sid) => reading.receiveMany(bytes, sid),
  });
  try {
    // The server has to know the subscription before another connection creates the consumer.
    if (own) await own.rtt();
    // Deliveries can overtake the answer. From then on, only the reading knows what the sink has got.
    const made = await createConsumer(range, inbox).catch((error: unknown) => {
      if (!reading.hasBegun) throw error;
    });
    if (!made || reading.hasBegun) return await reading.ended();
    if (made instanceof RelightError) return unsuitable(range.from, made);
    reading.notePending(made.num_pending);
    return await reading.ended();
  } finally {
    reading.stop();
    refusals.stop();
    subscription.unsubscribe();
    await own?.close();
  }
}

function unsuitable(next: number, why: RelightError): CaptureEnd {
  const denied = isRelightError(why, "PERMISSION_DENIED") ? why : undefined;
  return { outcome: "unsuitable", next, reason: why.message, denied };
}

/** Returns the consumer, or why the server refused to create it. */
async function createConsumer(
  { api, stream, config, from, consumer, isEndless }: CaptureRange,
  inbox: string,
): Promise<ConsumerInfo | RelightError> {
  try {
    return await api.request<ConsumerInfo>(`CONSUMER.CREATE.${stream}`, {
      stream_name: stream,
      config: {
        ...readerConfig(config.consumer_limits, { from, inactiveNs: inactiveNs[api.topology] }),
        description: captureConsumerDescription,
        direct: true,
        ...consumer,
        deliver_subject: inbox,
        max_deliver: 1,
        flow_control: true,
        idle_heartbeat: isEndless ? endlessHeartbeatNs : heartbeatNs,
      },
    });
  } catch (error) {
    if (isRelightError(error, "API_ERROR", "PERMISSION_DENIED")) return error;
    throw error;
  }
}

/** The receiving side of one consumer. */
class OrderedReading {
  readonly #range: CaptureRange;
  readonly #connection: Wire;
  #scanner: DeliveryScanner | undefined;
  readonly #end = Promise.withResolvers<CaptureEnd>();
  readonly #silence: IdleTimer;
  readonly #catchUp: CatchUp | undefined;
  #next: number;
  #delivery = 1;
  #stopped = false;
  /** The delivery that was expected at the last heartbeat. */
  #dueAtHeartbeat = 0;
  #asking = false;
  /** How many heartbeats in a row arrived while the server had messages left but sent none. */
  #withheld = 0;
  #isHeldBack = false;
  #isDraining = false;

  constructor(range: CaptureRange, connection: Wire) {
    this.#range = range;
    this.#connection = connection;
    this.#next = range.from;
    // Prevents an unhandled rejection if it fails before anyone awaits it.
    this.#end.promise.catch(() => {});
    this.#silence = new IdleTimer(range.silenceMs, (tooLong) => this.#check(tooLong), range);
    const listener = { caughtUp: () => this.#done(), failed: (error: unknown) => this.#interruptFor(error) };
    this.#catchUp = overwritesMessages(range.config) ? new CatchUp(range, listener) : undefined;
  }

  get hasBegun(): boolean {
    return this.#delivery > 1;
  }

  ended(): Promise<CaptureEnd> {
    this.#silence.heard();
    return this.#end.promise;
  }

  stop(): void {
    this.#stopped = true;
    this.#silence[Symbol.dispose]();
    this.#catchUp?.moveTo(undefined);
  }

  /** Ends the reading if nothing is left. `pending`: the messages that the server counts after those that arrived. */
  notePending(pending: number): void {
    const { through, isEndless } = this.#range;
    if (this.#stopped) return;
    if (this.#next > through) this.#done();
    else if (isEndless) return;
    else if (this.#catchUp) this.#catchUp.moveTo({ next: this.#next, count: this.#delivery - 1, isPaused: !pending });
    else if (pending === 0) this.#done();
  }

  /** The server stops if its flow-control requests are not answered. */
  refused(subject: string): void {
    if (!subject.startsWith("$JS.FC.")) return;
    this.stop();
    this.#end.resolve(unsuitable(this.#next, permissionDenied({ operation: "publish", subject })));
  }

  /** Takes as many messages as follow each other, and leaves everything else to `receive`. */
  receiveMany(bytes: Uint8Array, sid: number): number {
    const { signal, sink, through } = this.#range;
    if (this.#stopped || signal?.aborted) return 0;
    // A large message is still arriving. It may exceed `max_payload`, and so take longer than `transferMs` allows.
    if (bytes.length > maxControlBytes) this.#silence.heard();
    const wanted = (): Deliveries => ({ sid, due: this.#delivery, through: this.#stopped ? -1 : through });
    this.#scanner ??= new DeliveryScanner();
    return this.#scanner.scan(bytes, wanted, (batch, pending) => {
      try {
        this.#silence.heard();
        this.#delivery += batch.count;
        this.#withheld = 0;
        const last = batch.rows.sequence[batch.count - 1] as number;
        sink.batch?.(batch);
        this.#next = last + 1;
        this.notePending(pending);
        if (!this.#stopped) this.#holdBack();
      } catch (cause) {
        this.stop();
        this.#end.reject(cause);
      }
    });
  }

  /** Flow control alone lets 32 MB come that nobody has room for. A longer pause would look like a silent server. */
  #holdBack(): void {
    if (this.#isHeldBack) return;
    this.#isHeldBack = true;
    const ready = Promise.withResolvers<void>();
    const cancel = clockOf(this.#range).after(longestPauseMs, ready.resolve, { inBackground: true });
    this.#range.sink.room().then(ready.resolve, () => ready.resolve());
    const end = (): void => {
      cancel();
      this.#isHeldBack = false;
    };
    this.#connection.pauseUntil?.(ready.promise.finally(end));
  }

  receive(error: Error | null, message: WireMessage): void {
    if (this.#stopped) return;
    try {
      if (error) throw error;
      this.#silence.heard();
      if (this.#range.signal?.aborted) this.#interrupt("cancelled");
      else this.#take(message);
    } catch (cause) {
      this.stop();
      this.#end.reject(cause);
    }
  }

  #take(message: WireMessage): void {
    const { through, sink } = this.#range;
    const reply = message.reply ?? "";
    const delivery = parseDelivery(reply);
    if (!delivery) {
      this.#status(message, reply);
      return;
    }
    if (delivery.consumerSequence !== this.#delivery) {
      this.#interrupt(`expected consumer sequence ${this.#delivery} but received ${delivery.consumerSequence}`);
      return;
    }
    this.#delivery++;
    this.#withheld = 0;
    if (delivery.streamSequence <= through) {
      const { subject, headers, payload } = rawMessage(message);
      sink.take(delivery.streamSequence, delivery.time, subject, headers, payload);
    }
    this.#next = delivery.streamSequence + 1;
    this.notePending(delivery.pending);
  }

  /**
   * Handles status messages: a flow-control request needs an answer, a heartbeat may mean that no messages are left.
   */
  #status(message: WireMessage, reply: string): void {
    const stalled = headerOf(message, "Nats-Consumer-Stalled") ?? "";
    if (reply || stalled) {
      this.#answer(reply || stalled);
      return;
    }
    const sent = Number(headerOf(message, "Nats-Last-Consumer") ?? Number.NaN);
    if (sent >= this.#delivery) {
      // Messages that were sent before a heartbeat also arrive before it.
      this.#interrupt(`consumer sequence ${this.#delivery} was not received (the server sent up to ${sent})`);
    } else if (this.#dueAtHeartbeat === this.#delivery && !this.#range.isEndless) {
      void this.#askForTheRest(Number(headerOf(message, "Nats-Last-Stream") ?? 0));
    } else this.#dueAtHeartbeat = this.#delivery;
  }

  #answer(subject: string): void {
    this.#range.sink.room().then(
      () => {
        this.#silence.heard();
        if (!this.#stopped && !this.#connection.isClosed()) this.#connection.publish(subject);
      },
      (error: unknown) => this.#end.reject(error),
    );
  }

  /**
   * The remaining messages can have been deleted in the meantime, which the server does not announce. `passed`: the
   * last sequence that the consumer has sent or skipped.
   */
  async #askForTheRest(passed: number): Promise<void> {
    const { api, stream, through } = this.#range;
    if (this.#asking) return;
    this.#asking = true;
    try {
      const due = this.#delivery;
      const { state } = await api.streamInfo(stream);
      if (due !== this.#delivery) return;
      if (Math.max(passed, state.first_seq - 1) >= Math.min(through, state.last_seq)) this.#done();
      else if (++this.#withheld === heartbeatsToGiveUp) {
        this.#finish("unsuitable", `the server stopped sending messages at sequence ${this.#next}`);
      }
    } catch (error) {
      this.#interruptFor(error);
    } finally {
      this.#asking = false;
    }
  }

  #check(tooLong: boolean): void {
    const { api, signal } = this.#range;
    if (signal?.aborted) this.#interrupt("cancelled");
    else if (this.#connection.isClosed()) void describeClose(this.#connection).then((why) => this.#interrupt(why));
    else if (tooLong && this.#silence.ms > transferMs(api)) this.#interruptIfSilent();
    else if (tooLong && !this.#isDraining) {
      this.#isDraining = true;
      void drained(this.#connection).then(() => this.#interruptIfSilent());
    }
  }

  #interruptIfSilent(): void {
    const { silenceMs } = this.#range;
    this.#isDraining = false;
    if (this.#silence.ms > silenceMs) this.#interrupt(`no data received for ${silenceMs / 1000} s`);
  }

  #done(): void {
    this.stop();
    this.#end.resolve({ outcome: "done", next: this.#range.through + 1 });
  }

  #interrupt(reason: string): void {
    this.#finish("interrupted", reason);
  }

  #interruptFor(error: unknown): void {
    this.#interrupt(error instanceof Error ? error.message : String(error));
  }

  #finish(outcome: "interrupted" | "unsuitable", reason: string): void {
    this.stop();
    this.#end.resolve({ outcome, next: this.#next, reason });
  }
}
