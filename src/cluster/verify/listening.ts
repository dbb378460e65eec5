import type { Msg, NatsConnection } from "@nats-io/nats-core";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { Silence } from "../../jetstream/silence.ts";
import { onRefusedPublish } from "../../jetstream/wire/wire.ts";
import type { Fetched } from "./replica-access.ts";

export interface ListeningOptions {
  /** The silence after which the request ends, in ms. */
  readonly silenceMs: number;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Receives the answers to one request to `asked`. Ends when the caller says so, when nobody is left to answer, or after
 * too much silence. `ended` rejects with PERMISSION_DENIED if the user may not send the request.
 */
export class Listening implements Disposable {
  readonly ended: Promise<Fetched["end"]>;
  /** Ends the request. Only the first call counts. */
  readonly end: (how: Fetched["end"]) => void;
  readonly #subscription: { unsubscribe(): void };
  readonly #silence: Silence;
  readonly #refusals: { stop(): void };

  constructor(
    connection: NatsConnection,
    { subject, asked }: { readonly subject: string; readonly asked: string },
    receive: (message: Msg) => void,
    { silenceMs, signal }: ListeningOptions,
  ) {
    const { promise, resolve, reject } = Promise.withResolvers<Fetched["end"]>();
    this.ended = promise;
    this.end = resolve;
    // Otherwise the silence would look like damage in the store.
    this.#refusals = onRefusedPublish(connection, (refused) => {
      if (refused === asked) reject(permissionDenied({ operation: "publish", subject: asked }));
    });
    this.#subscription = connection.subscribe(subject, {
      callback: (error, message) => {
        this.#silence.heard();
        if (error) resolve("gone");
        else receive(message);
      },
    });
    this.#silence = new Silence(silenceMs, (tooLong) => {
      if (signal?.aborted || connection.isClosed()) resolve("gone");
      else if (tooLong) resolve("silent");
    });
  }

  [Symbol.dispose](): void {
    this.#silence[Symbol.dispose]();
    this.#refusals.stop();
    this.#subscription.unsubscribe();
  }
}
