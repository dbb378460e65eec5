import { RelightError } from "../errors.ts";
import type { Context } from "../system/context.ts";
import { BlockQueue, blockBytes } from "./block-queue.ts";
import { ChunkQueue } from "./chunk-queue.ts";
import { connectionLost } from "./connection-lost.ts";
import { IdleTimer } from "./idle-timer.ts";
import { permissionDenied, subscriptionError } from "./permission-denied.ts";
import { onRefusedPublish, type Wire, type WireMessage } from "./wire/wire.ts";

export interface SnapshotProgress {
  readonly bytes: number;
  readonly chunks: number;
}

export interface ConversationOptions extends Context {
  /** How long the server may be silent before the snapshot counts as stalled, in milliseconds. Default 15,000. */
  readonly idleTimeoutMs?: number | undefined;
  /** How many received bytes may wait for the reader before acknowledgements are delayed. Default 4 MiB. */
  readonly bufferBytes?: number;
  /** Reuse the memory of chunks: a chunk is then valid only until the next one is requested. Default false. */
  readonly reuseMemory?: boolean;
  readonly onProgress?: ((progress: SnapshotProgress) => void) | undefined;
}

/** How the server ended the snapshot. This is only a hint: the archive itself proves whether it is complete. */
export interface SnapshotEnd {
  /** Status header of the last message: 204 done, 408 gave up, 500 failed; 0 if there was none . */
  readonly status: number;
  readonly description: string;
  readonly bytes: number;
  readonly chunks: number;
}

const defaultIdleTimeoutMs = 15_000;
const defaultBufferBytes = 4 * 1024 * 1024;

/** The receiving side of a snapshot: one subscription, acknowledgements, the idle timer and the end. */
export class SnapshotConversation {
  readonly queue: ChunkQueue | BlockQueue;
  readonly #end = Promise.withResolvers<SnapshotEnd>();
  readonly ended = this.#end.promise;
  readonly #stream: string;
  readonly #options: ConversationOptions;
  readonly #idleMs: number;
  readonly #bufferBytes: number;
  readonly #heldAcks: string[] = [];
  readonly #subscription: { unsubscribe(): void };
  readonly #connection: Wire;
  readonly #onAbort = (): void => this.stop(snapshotCancelled(this.#stream, this.#options.signal));
  readonly #copies: boolean;
  readonly #refusals: { stop(): void };
  /**
   * Subject of an acknowledgement that the user may not send. The server continues for a while without them, so small
   * snapshots still succeed.
   */
  #refusedAck: string | undefined;
  #bytes = 0;
  #chunks = 0;
  #done = false;
  #silence: IdleTimer | undefined;

  constructor(connection: Wire, stream: string, subject: string, options: ConversationOptions) {
    this.#connection = connection;
    this.#stream = stream;
    this.#options = options;
    this.#idleMs = options.idleTimeoutMs ?? defaultIdleTimeoutMs;
    // Partly filled blocks count as waiting, although they are not handed out yet.
    const least = options.reuseMemory ? 2 * blockBytes : 0;
    this.#bufferBytes = Math.max(options.bufferBytes ?? defaultBufferBytes, least);
    const onTaken = (): void => this.#releaseAcks();
    this.queue = options.reuseMemory ? new BlockQueue(onTaken) : new ChunkQueue(onTaken);
    this.#copies = Boolean(connection.transient) && !options.reuseMemory;
    // Prevents an unhandled rejection: reading the chunks throws the same error.
    this.ended.catch(() => {});
    this.#subscription = connection.subscribe(subject, {
      callback: (error, message) => {
        if (error) this.stop(subscriptionError("SNAPSHOT_FAILED", error));
        else this.#receive(message);
      },
    });
    this.#refusals = onRefusedPublish(connection, (refused) => {
      if (refused.startsWith(`$JS.SNAPSHOT.ACK.${stream}.`)) this.#refusedAck ??= refused;
    });
    options.signal?.addEventListener("abort", this.#onAbort, { once: true });
    connection.closed().then((reason) => {
      const context = { stream, bytes: this.#bytes };
      this.stop(connectionLost(`connection lost during the snapshot of "${stream}"`, reason, context));
    });
  }

  /** Starts the idle timer, once the server has accepted the request. */
  begin(): void {
    if (this.#done) return;
    this.#silence = new IdleTimer(
      this.#idleMs,
      (tooLong) => {
        // While we delay acknowledgements, the server's silence is our own doing.
        if (this.#heldAcks.length > 0) this.#silence?.heard();
        else if (tooLong) this.#stalled();
      },
      this.#options,
    );
  }

  #stalled(): void {
    const message =
      `the snapshot of "${this.#stream}" stalled after ${this.#bytes} bytes: ` +
      `no data received for ${Math.round(this.#idleMs / 1000)} s`;
    const context = { stream: this.#stream, bytes: this.#bytes, idleTimeoutMs: this.#idleMs };
    this.stop(new RelightError("SNAPSHOT_STALLED", message, { context }));
  }

  #receive(message: WireMessage): void {
    if (this.#done) return;
    this.#silence?.heard();
    if (message.data.length === 0) {
      this.#finish(message);
      return;
    }
    this.#bytes += message.data.length;
    this.#chunks++;
    this.queue.push(this.#copies ? new Uint8Array(message.data) : message.data);
    if (message.reply) {
      if (this.queue.bytes > this.#bufferBytes) this.#heldAcks.push(message.reply);
      else this.#connection.publish(message.reply);
    }
    this.#options.onProgress?.({ bytes: this.#bytes, chunks: this.#chunks });
  }

  #releaseAcks(): void {
    while (this.#heldAcks.length > 0 && this.queue.bytes <= this.#bufferBytes) {
      const reply = this.#heldAcks.shift();
      // A closed connection is reported elsewhere.
      if (reply !== undefined && !this.#connection.isClosed()) this.#connection.publish(reply);
    }
  }

  #finish(message: WireMessage): void {
    const status = message.headers?.code ?? 0;
    const description = message.headers?.description ?? "";
    const context = { stream: this.#stream, bytes: this.#bytes, status, description };
    if (status === 408) {
      this.stop(
        new RelightError("SNAPSHOT_STALLED", `the server aborted the snapshot: 408 ${description}`, { context }),
      );
      return;
    }
    if (status >= 400 && description !== "") {
      this.stop(new RelightError("SNAPSHOT_FAILED", `the server aborted the snapshot: ${description}`, { context }));
      return;
    }
    // Versions 2.12.5 to 2.14 send a 500 without a description after complete archives, so the archive decides.
    this.#close();
    this.queue.end();
    this.#end.resolve({ status, description, bytes: this.#bytes, chunks: this.#chunks });
  }

  /** Ends the conversation with an error. Has no effect after its end. */
  stop(error: unknown): void {
    if (this.#done) return;
    this.#close();
    const subject = this.#refusedAck;
    const stalled = error instanceof RelightError && error.code === "SNAPSHOT_STALLED";
    const why =
      stalled && subject !== undefined ? permissionDenied({ operation: "publish", subject }, { cause: error }) : error;
    this.#end.reject(why);
    this.queue.fail(why);
  }

  #close(): void {
    this.#done = true;
    this.#silence?.[Symbol.dispose]();
    this.#refusals.stop();
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    if (!this.#connection.isClosed()) this.#subscription.unsubscribe();
  }
}

/** Returns a CANCELLED error with the signal's reason. */
export function snapshotCancelled(stream: string, signal: AbortSignal | undefined): RelightError {
  return new RelightError("CANCELLED", `the snapshot of "${stream}" was cancelled`, { cause: signal?.reason });
}
