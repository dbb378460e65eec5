import { createInbox } from "@nats-io/nats-core";
import { RelightError } from "../errors.ts";
import { type Context, clockOf } from "../system/context.ts";
import { groupDigits } from "../text/text.ts";
import { ApiErrorCode } from "./api-error-codes.ts";
import type { ApiErrorBody, StreamConfig, StreamInfo } from "./api-types.ts";
import { withCloseReason } from "./connection-lost.ts";
import { hintFor } from "./error-hints.ts";
import { IdleTimer } from "./idle-timer.ts";
import { permissionDenied, subscriptionError } from "./permission-denied.ts";
import { onRefusedPublish, type Wire, type WireMessage } from "./wire/wire.ts";

export interface RestoreProgress {
  /** Bytes that the server has acknowledged. */
  readonly bytes: number;
  readonly chunks: number;
}

export interface SenderOptions extends Context {
  /** The configuration of the restored stream. For a v1 archive the name must be the one in the archive. */
  readonly config: StreamConfig;
  /** Maximum number of unacknowledged messages. Default 16. */
  readonly inFlight?: number | undefined;
  /** Time limit for the server to take one chunk, in milliseconds. Default 30,000. */
  readonly idleTimeoutMs?: number | undefined;
  /**
   * Time limit after the last chunk, when the server writes or indexes everything, in milliseconds. Default one hour.
   */
  readonly finishTimeoutMs?: number;
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined;
  /** Called before each chunk is sent. `isWindowFull`: it has to wait for an acknowledgement. */
  readonly onChunk?: ((bytes: number, isWindowFull: boolean) => void) | undefined;
  /** Prefix of the inbox that the server answers to. Default `_INBOX`. */
  readonly inboxPrefix?: string | undefined;
}

export const defaultInFlight = 16;

/**
 * How long the first chunk is sent again while no server receives it. Shorter than the 5 s after which a server gives
 * up.
 */
const firstChunkMs = 4_000;

type FinalAnswer = Partial<StreamInfo> & { readonly error?: ApiErrorBody };

/**
 * The sending side of a restore: one subscription for numbered replies, and a limited number of unacknowledged chunks.
 */
export class RestoreSender {
  readonly #connection: Wire;
  readonly #subject: string;
  readonly #options: SenderOptions;
  readonly #inbox: string;
  readonly #inFlight: number;
  readonly #idleMs: number;
  readonly #subscription: { unsubscribe(): void };
  readonly #refusals: { stop(): void };
  readonly #sizes: number[] = [];
  readonly #onAbort = (): void => this.#fail(restoreCancelled(this.#options.config.name, this.#options.signal));
  #sent = 0;
  #answered = 0;
  #bytes = 0;
  #error: unknown;
  #final: FinalAnswer | undefined;
  #finishing = false;
  #closed = false;
  readonly #started: number;
  #first: Uint8Array | undefined;
  #wake: (() => void) | undefined;

  constructor(connection: Wire, subject: string, options: SenderOptions) {
    this.#inbox = createInbox(options.inboxPrefix);
    this.#connection = connection;
    this.#subject = subject;
    this.#options = options;
    this.#started = clockOf(options).monotonic();
    this.#inFlight = Math.max(1, options.inFlight ?? defaultInFlight);
    this.#idleMs = options.idleTimeoutMs ?? 30_000;
    this.#subscription = connection.subscribe(`${this.#inbox}.*`, {
      callback: (error, message) => {
        if (error) this.#fail(subscriptionError("RESTORE_FAILED", error));
        else this.#receive(message);
      },
    });
    this.#refusals = onRefusedPublish(connection, (refused) => {
      if (refused === subject) this.#fail(permissionDenied({ operation: "publish", subject }));
    });
    options.signal?.addEventListener("abort", this.#onAbort, { once: true });
    connection.closed().then((reason) => {
      if (this.#closed) return;
      const lost = withCloseReason(`connection lost while restoring "${options.config.name}"`, reason);
      const message = `${lost}; the stream may or may not have been created`;
      this.#fail(new RelightError("CONNECTION_LOST", message, { cause: reason ?? undefined }));
    });
  }

  async send(chunk: Uint8Array): Promise<void> {
    // Send the first chunk alone. Our node of the cluster may not know yet that another one receives. If the first
    // chunk is lost, the second must not be taken for it.
    const room = (): boolean =>
      this.#answered === 0 ? this.#sent === 0 : this.#sent - this.#answered < this.#inFlight;
    this.#options.onChunk?.(chunk.length, !room());
    await this.#until(room, this.#idleMs, "to accept data");
    if (this.#sent === 0) this.#first = chunk;
    this.#sizes.push(chunk.length);
    this.#connection.publish(this.#subject, chunk, { reply: `${this.#inbox}.${this.#sent++}` });
  }

  /** Waits until every chunk is acknowledged. */
  drained(): Promise<void> {
    return this.#until(() => this.#answered === this.#sent, this.#idleMs, "to accept data");
  }

  /** Marks the end of the archive, and waits for the stream. */
  async finish(): Promise<FinalAnswer> {
    this.#finishing = true;
    this.#connection.publish(this.#subject, new Uint8Array(), { reply: `${this.#inbox}.${this.#sent++}` });
    await this.#until(() => this.#final !== undefined, this.#options.finishTimeoutMs ?? 3_600_000, "to finish");
    return this.#final as FinalAnswer;
  }

  close(): void {
    this.#closed = true;
    this.#refusals.stop();
    this.#options.signal?.removeEventListener("abort", this.#onAbort);
    if (!this.#connection.isClosed()) this.#subscription.unsubscribe();
  }

  #sendFirstAgain(chunk: Uint8Array): void {
    if (this.#closed || this.#error !== undefined || this.#connection.isClosed()) return;
    this.#connection.publish(this.#subject, chunk, { reply: `${this.#inbox}.0` });
  }

  #receive(message: WireMessage): void {
    const { name } = this.#options.config;
    if (message.headers?.code === 503) {
      const first = this.#answered === 0 && !this.#finishing ? this.#first : undefined;
      const clock = clockOf(this.#options);
      if (first && clock.monotonic() - this.#started < firstChunkMs) {
        clock.after(50, () => this.#sendFirstAgain(first));
        return;
      }
      const early = "the server stopped accepting data (it received nothing for 5 s, or rejected the archive)";
      this.#fail(
        new RelightError("RESTORE_FAILED", `failed to restore "${name}": ${early}`, {
          context: { stream: name, noReceiver: true },
        }),
      );
      return;
    }
    const isFinal = this.#finishing && message.subject.endsWith(`.${this.#sent - 1}`);
    if (isFinal || message.data.length > 0) {
      const text = Buffer.from(message.data).toString("utf8");
      let answer: FinalAnswer;
      try {
        answer = JSON.parse(text) as FinalAnswer;
      } catch (error) {
        // A server before 2.12.6 reports a full disk as "-ERR 'storage failure during restore'".
        const reason = /^-ERR '([\w ]+)'/.exec(text)?.[1] ?? "invalid JSON in the server response";
        const hint = reason.includes("storage") ? "Free up disk space on the server, then retry." : undefined;
        this.#fail(
          new RelightError("RESTORE_FAILED", `failed to restore "${name}": ${reason}`, { cause: error, hint }),
        );
        return;
      }
      if (isFinal) this.#final = answer;
      else if (answer.error) this.#fail(restoreError(this.#options.config, answer.error));
    }
    if (!isFinal) {
      this.#bytes += this.#sizes[this.#answered] ?? 0;
      this.#answered++;
      this.#options.onProgress?.({ bytes: this.#bytes, chunks: this.#answered });
    }
    this.#notify();
  }

  #fail(error: unknown): void {
    this.#error ??= error;
    this.#notify();
  }

  #notify(): void {
    this.#wake?.();
    this.#wake = undefined;
  }

  /** Waits for a condition that depends on answers. If it takes longer than `timeoutMs`, the outcome is unknown. */
  async #until(condition: () => boolean, timeoutMs: number, what: string): Promise<void> {
    for (;;) {
      if (this.#error !== undefined) throw this.#error;
      if (condition()) return;
      const answeredBefore = this.#answered;
      const woken = Promise.withResolvers<boolean>();
      this.#wake = () => woken.resolve(false);
      using _ = new IdleTimer(timeoutMs, (tooLong) => tooLong && woken.resolve(true), this.#options);
      const late = await woken.promise;
      if (late && this.#answered === answeredBefore && !condition() && this.#error === undefined) {
        const seconds = Math.round(timeoutMs / 1000);
        const message = `restore of "${this.#options.config.name}" timed out after waiting ${seconds} s for the server ${what}`;
        throw new RelightError("TIMEOUT", message, { context: { stream: this.#options.config.name } });
      }
    }
  }
}

/** Returns a CANCELLED error with the signal's reason. */
export function restoreCancelled(stream: string, signal: AbortSignal | undefined): RelightError {
  return new RelightError("CANCELLED", `the restore of "${stream}" was cancelled`, { cause: signal?.reason });
}

/** A stream of that name exists or is being restored. */
export const nameTakenCodes: readonly (number | undefined)[] = [
  ApiErrorCode.streamNameInUse,
  ApiErrorCode.nameExistsCannotRestore,
];

/** Turns a server's error during a restore into a RelightError. */
export function restoreError(config: StreamConfig, error: ApiErrorBody): RelightError {
  const { name: stream } = config;
  const context = { stream, errCode: error.err_code };
  if (nameTakenCodes.includes(error.err_code)) {
    return new RelightError("STREAM_EXISTS", `Stream "${stream}" already exists`, { context });
  }
  const code = error.err_code === undefined ? "" : ` (${error.err_code})`;
  const description = error.description ?? `error ${error.code}`;
  const message = `failed to restore "${stream}": ${description}${code}${reservedBytes(config, error.err_code)}`;
  return new RelightError("RESTORE_FAILED", message, { context, hint: hintFor(error) });
}

/** Names the space that an empty stream reserves, if that is why there is no room. */
export function reservedBytes({ max_bytes: bytes = -1 }: StreamConfig, errCode: unknown): string {
  const full = [ApiErrorCode.storageExceeded, ApiErrorCode.memoryExceeded, ApiErrorCode.accountResourcesExceeded];
  return bytes > 0 && full.some((code) => code === errCode)
    ? `. The stream reserves ${groupDigits(bytes)} bytes (max_bytes)`
    : "";
}
