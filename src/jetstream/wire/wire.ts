import type { NatsConnection, ServerInfo } from "@nats-io/nats-core";
import { refusedSubject } from "../permission-denied.ts";

/** The parts of a message that snapshots and restores need. */
export interface WireMessage {
  readonly subject: string;
  readonly reply?: string | undefined;
  /** The status in the message's headers; 0 if they have none. */
  readonly headers?: { readonly code: number; readonly description: string } | undefined;
  /** The whole header block, if the connection keeps it. */
  readonly headerBytes?: Uint8Array | undefined;
  /** Valid only during the callback if the connection is `transient`. */
  readonly data: Uint8Array;
}

type WireInfo = Pick<ServerInfo, "cluster" | "version" | "max_payload" | "jetstream"> &
  Partial<Pick<ServerInfo, "server_name" | "server_id" | "client_id" | "auth_required">> & {
    /** The connection's account. Servers from 2.12 on send it once, right after the login. */
    readonly remote_account?: string | undefined;
  };

/**
 * What snapshots and restores need from a connection. Connections of the NATS client fit, and so does {@link
 * WireConnection}, which passes views of its receive buffer instead of new buffers.
 */
export interface Wire {
  readonly info?: WireInfo | undefined;
  /** True if a message's data is overwritten after its callback. */
  readonly transient?: boolean;
  /** True if Node allocates a buffer for each read, as with TLS. */
  readonly encrypted?: boolean;
  isClosed(): boolean;
  /** Resolves when the connection is closed, with the reason if it was not requested. */
  closed(): Promise<unknown>;
  close(): Promise<void>;
  /** Round-trip time of the handshake in milliseconds, if it was measured. */
  readonly roundTripMs?: number | undefined;
  /** Measures a round trip in milliseconds. When it resolves, the server has received everything sent before. */
  rtt(): Promise<number>;
  /** Receives nothing until the promise ends. Connections without this method receive all the time. */
  pauseUntil?(ready: Promise<unknown>): void;
  publish(subject: string, data?: Uint8Array, options?: { readonly reply?: string }): void;
  subscribe(
    subject: string,
    options: {
      readonly callback: (error: Error | null, message: WireMessage) => void;
      /**
       * Consumes complete messages of subscription `sid` from the start of `bytes`, and returns their total size. Only
       * `transient` connections call it.
       */
      readonly bulk?: ((bytes: Uint8Array, sid: number) => number) | undefined;
    },
  ): { unsubscribe(): void };
  /**
   * Reports the server's errors until it is stopped. Connections without this method report them among their statuses.
   */
  onError?(callback: (text: string) => void): { stop(): void };
  request(subject: string, data: string, options: { readonly timeout: number }): Promise<{ readonly data: Uint8Array }>;
}

/**
 * Reports each subject that the server does not let this user publish to. Such an error ends no subscription and no
 * request, so without this the server would seem to have stopped.
 */
export function onRefusedPublish(connection: Wire, refused: (subject: string) => void): { stop(): void } {
  const heard = (text: string): void => {
    const found = refusedSubject(text);
    if (found?.operation === "publish") refused(found.subject);
  };
  if (connection.onError) return connection.onError(heard);
  if (!("status" in connection)) return { stop: () => {} };
  // The client's iterables have a `stop` method, which its types lack.
  const statuses = (connection as NatsConnection).status() as ReturnType<NatsConnection["status"]> & { stop(): void };
  void (async () => {
    for await (const status of statuses) if (status.type === "error") heard(status.error.message);
  })();
  return statuses;
}
