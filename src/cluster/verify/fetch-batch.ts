import { createHash, hash } from "node:crypto";
import { createInbox, type Msg, type NatsConnection } from "@nats-io/nats-core";
import { type Delivery, parseDelivery, type RawMessage, rawMessage } from "../../jetstream/capture/raw-message.ts";
import { IdleTimer } from "../../jetstream/idle-timer.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { onRefusedPublish } from "../../jetstream/wire/wire.ts";
import type { Context } from "../../system/context.ts";
import type { AimedConsumer } from "./aim-consumer.ts";
import type { Fetched } from "./replica-access.ts";

export interface FetchOptions extends ListeningOptions {
  readonly batch: number;
  /** The most bytes that the server may send for one request. */
  readonly maxBytes: number;
}

/**
 * Requests the messages that a pull consumer has now. Throws only PERMISSION_DENIED. Everything else that the server
 * does is in the result.
 */
export async function fetchBatch(consumer: AimedConsumer, options: FetchOptions): Promise<Fetched> {
  const { connection, prefix, inboxPrefix } = consumer.api;
  const { batch, maxBytes } = options;
  const sequences: number[] = [];
  const digests: number[] = [];
  let bytes = 0;
  const inbox = createInbox(inboxPrefix);
  const subject = `${prefix}.CONSUMER.MSG.NEXT.${consumer.stream}.${consumer.name}`;
  using listening = new Listening(connection, { subject: inbox, published: [subject] }, receive, options);

  function receive(message: Msg): void {
    const delivery = parseDelivery(message.reply ?? "");
    if (!delivery) {
      listening.end(endOf(message, sequences.length));
      return;
    }
    const raw = rawMessage(message);
    sequences.push(delivery.streamSequence);
    digests.push(messageDigest(delivery, raw));
    bytes += raw.subject.length + raw.headers.length + raw.payload.length;
    if (sequences.length === batch) listening.end("full");
  }

  const request = JSON.stringify({ batch, no_wait: true, max_bytes: Number.isFinite(maxBytes) ? maxBytes : undefined });
  connection.publish(subject, request, { reply: inbox });
  const end = await listening.ended;
  return { sequences, digests, end, bytes };
}

/** The meaning of a status message without content. */
function endOf(message: Msg, received: number): Fetched["end"] {
  const code = message.headers?.code ?? 0;
  // 404: no messages. 408: none in time. 409: the next message exceeds the byte limit, or the consumer was deleted.
  if (code === 404 || code === 408) return "empty";
  if (code === 409 && !/deleted|leadership/i.test(message.headers?.description ?? ""))
    return received > 0 ? "full" : "large";
  return "gone";
}

const headBytes = 28;
/** Larger payloads are hashed without copying them. */
const copiedBytes = 65_536;

/**
 * A 48-bit hash of a message's sequence, time, subject, headers and payload. It detects accidental differences between
 * replicas. It does not protect against forged messages.
 */
export function messageDigest(
  delivery: Pick<Delivery, "streamSequence" | "time">,
  { subject, headers, payload }: RawMessage,
): number {
  const head = Buffer.alloc(headBytes);
  head.writeDoubleBE(delivery.streamSequence, 0);
  head.writeBigInt64BE(delivery.time, 8);
  head.writeUInt32BE(subject.length, 16);
  head.writeUInt32BE(headers.length, 20);
  head.writeUInt32BE(payload.length, 24);
  if (payload.length <= copiedBytes) {
    return hash("sha1", Buffer.concat([head, subject, headers, payload]), "buffer").readUIntBE(0, 6);
  }
  return createHash("sha1").update(head).update(subject).update(headers).update(payload).digest().readUIntBE(0, 6);
}

export interface ListeningOptions extends Context {
  /** The silence after which the request ends, in ms. */
  readonly silenceMs: number;
}

/**
 * Receives the answers to one request. Ends when the caller says so, when nobody is left to answer, or after
 * too much silence. `ended` rejects with PERMISSION_DENIED if the user may not publish to a subject in `published`.
 */
export class Listening implements Disposable {
  readonly ended: Promise<Fetched["end"]>;
  /** Ends the request. Only the first call counts. */
  readonly end: (how: Fetched["end"]) => void;
  readonly #subscription: { unsubscribe(): void };
  readonly #silence: IdleTimer;
  readonly #refusals: { stop(): void };

  constructor(
    connection: NatsConnection,
    { subject, published }: { readonly subject: string; readonly published: readonly string[] },
    receive: (message: Msg) => void,
    { silenceMs, signal, clock }: ListeningOptions,
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<Fetched["end"]>();
    this.ended = promise;
    this.end = resolve;
    // Otherwise the silence would look like damage in the store.
    this.#refusals = onRefusedPublish(connection, (refused) => {
      if (published.includes(refused)) reject(permissionDenied({ operation: "publish", subject: refused }));
    });
    this.#subscription = connection.subscribe(subject, {
      callback: (error, message) => {
        this.#silence.heard();
        if (error) resolve("gone");
        else receive(message);
      },
    });
    this.#silence = new IdleTimer(
      silenceMs,
      (tooLong) => {
        if (signal?.aborted || connection.isClosed()) resolve("gone");
        else if (tooLong) resolve("silent");
      },
      { clock },
    );
  }

  [Symbol.dispose](): void {
    this.#silence[Symbol.dispose]();
    this.#refusals.stop();
    this.#subscription.unsubscribe();
  }
}
