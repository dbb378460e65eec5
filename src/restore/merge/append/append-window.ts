import { RelightError } from "../../../errors.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { ApiErrorCode } from "../../../jetstream/api-error-codes.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { ackIn, permissionDenied, subscriptionError } from "../../../jetstream/permission-denied.ts";
import { transferMs } from "../../../jetstream/slow-link.ts";
import { onRefusedPublish } from "../../../jetstream/wire/wire.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import { rawHeaders } from "../../send/publish/message-publisher.ts";
import { type Appending, appendedHeaders } from "./appended-message.ts";
import { anyReceiptSubject, receiptSubject } from "./receipts.ts";
import { mapped } from "./subject-proof.ts";

/** The server has not stored the message, and may take it in a moment. */
const busy: readonly unknown[] = [
  ApiErrorCode.noQuorumOrUnavailable,
  ApiErrorCode.duplicateInFlight,
  ApiErrorCode.tooManyRequests,
];

/** Publishes some messages at once, beside the stream's other publishers. */
export class AppendWindow implements Disposable {
  readonly #context: Context;
  readonly #api: JetStreamApi;
  readonly #stream: string;
  readonly #close: () => void;
  /** By reply subject: the sequence that the message got, or 0 until then. */
  #stored = new Map<string, number>();
  #open = 0;
  #failure: RelightError | undefined;
  #heard: (() => void) | undefined;

  constructor(context: Context, api: JetStreamApi, stream: string) {
    this.#context = context;
    this.#api = api;
    this.#stream = stream;
    const subscription = api.connection.subscribe(anyReceiptSubject(stream), {
      callback: (error, answer) => {
        if (error) this.#fail(subscriptionError("RESTORE_FAILED", error));
        else if (answer.headers?.code === 503) this.#fail(this.#unanswered());
        else this.#receive(answer.subject, answer.data);
      },
    });
    const refusals = onRefusedPublish(api.connection, (subject) => {
      const isOwn = this.#open > 0 && !subject.startsWith("$") && !subject.includes(".relight-");
      if (isOwn) this.#fail(permissionDenied({ operation: "publish", subject }));
    });
    this.#close = () => {
      if (!api.connection.isClosed()) subscription.unsubscribe();
      refusals.stop();
    };
  }

  /**
   * Returns the sequence that each message got. Throws RESTORE_FAILED if the server refuses one, PERMISSION_DENIED, and
   * TIMEOUT if some may be stored or not.
   */
  async send(messages: readonly Message[], to: Appending): Promise<number[]> {
    if (this.#failure) throw this.#failure;
    const replies = messages.map((one) => receiptSubject(this.#stream, one));
    this.#stored = new Map(replies.map((reply) => [reply, 0]));
    this.#open = messages.length;
    for (const [at, one] of messages.entries()) {
      const options = { reply: replies[at] as string, ...rawHeaders(appendedHeaders(one, to)) };
      this.#api.connection.publish(one.subject, one.payload, options);
    }
    const largestBytes = messages.reduce((most, { payload }) => Math.max(most, payload.length), 0);
    const timeoutMs = transferMs(this.#api, largestBytes);
    while (this.#open > 0 && !this.#failure) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const before = this.#open;
      this.#heard = resolve;
      const stop = clockOf(this.#context).after(timeoutMs, resolve);
      await promise.finally(stop);
      if (this.#open === before) this.#fail(this.#unanswered());
    }
    if (this.#failure) throw this.#failure;
    return [...this.#stored.values()];
  }

  [Symbol.dispose](): void {
    this.#close();
  }

  #receive(reply: string, payload: Uint8Array): void {
    const { stream, seq, error } = ackIn(payload);
    if (this.#stored.get(reply) !== 0 || (!stream && !error?.err_code)) return;
    if (seq && stream !== this.#stream) {
      this.#fail(mapped(Number(reply.split(".").at(-1)), "the message subject", `in "${stream}", as sequence ${seq}`));
    } else if (error) {
      const message = `the server rejected message ${reply.split(".").at(-1)}: ${error.description}`;
      const code = busy.includes(error.err_code) ? "TIMEOUT" : "RESTORE_FAILED";
      this.#fail(new RelightError(code, message, { context: { stream: this.#stream, errCode: error.err_code } }));
    } else if (seq) {
      this.#stored.set(reply, seq);
      if (--this.#open === 0) this.#heard?.();
    }
  }

  #unanswered(): RelightError {
    return new RelightError("TIMEOUT", `timed out waiting for publish acknowledgements from stream "${this.#stream}"`);
  }

  #fail(error: RelightError): void {
    this.#failure ??= error;
    this.#heard?.();
  }
}
