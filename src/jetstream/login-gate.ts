import { type NatsConnection, RequestError } from "@nats-io/nats-core";
import { RelightError } from "../errors.ts";
import { connectionLost } from "./connection-lost.ts";
import type { Asked } from "./landing.ts";

/** Tells one login of a connection from the next. */
export const loginOf = ({ info }: Pick<Asked, "info">): string => `${info?.server_id} ${info?.client_id}`;

interface Held {
  send(): void;
  lose?(): void;
}

/**
 * Holds back what a connection sends after a reconnect, until the new login is admitted. The client has no place for
 * that, so the gate takes over its `publish` and `flush`. Requests go through `publish`, unless they say `noMux`.
 */
export class LoginGate {
  /** The connection without the gate. */
  readonly direct: Asked;
  readonly #connection: NatsConnection;
  #held: Held[] = [];
  #admitted: string;
  #isDirect = false;
  #refusal: RelightError | undefined;

  constructor(connection: NatsConnection, admitted: string) {
    const publish = connection.publish.bind(connection);
    const request = connection.request.bind(connection);
    const flush = connection.flush.bind(connection);
    this.#connection = connection;
    this.#admitted = admitted;
    this.direct = {
      request: (...words) => this.#past(() => request(...words)),
      get info() {
        return connection.info;
      },
    };
    connection.publish = (subject, data, options) => {
      if (this.#isDirect || this.isOpen) return publish(subject, data, options);
      // The caller may use its buffer again.
      const copy = data instanceof Uint8Array ? Uint8Array.from(data) : data;
      this.#held.push({ send: () => publish(subject, copy, options) });
    };
    connection.flush = () => {
      if (this.isOpen) return flush();
      return new Promise((resolve, reject) => {
        const lose = (): void => reject(new RequestError("connection disconnected"));
        this.#held.push({ send: () => resolve(flush()), lose });
      });
    };
    connection.request = (...words) =>
      request(...words).catch(async (error: Error) => {
        if (connection.isClosed() || error.message === "connection closed") await this.#throwRefusal(words[0]);
        throw error;
      });
    void connection.closed().then(() => this.lose());
  }

  /** A closed connection holds nothing back, because it refuses everything itself. */
  get isOpen(): boolean {
    return loginOf(this.#connection) === this.#admitted || this.#connection.isClosed();
  }

  /** Call it with the current login. */
  admit(login: string): void {
    this.#admitted = login;
    for (const held of this.#held.splice(0)) {
      try {
        held.send();
      } catch {
        // The new server takes smaller messages. Like any lost message, this one gets no answer.
      }
    }
  }

  /** Closes the connection. Its requests then fail with this reason. */
  refuse(reason: RelightError): void {
    this.#refusal = reason;
    void this.#connection.close();
  }

  /** Call it when the client begins an attempt to connect, which also loses what it has not sent. */
  lose(): void {
    for (const held of this.#held.splice(0)) held.lose?.();
  }

  #past<Result>(send: () => Result): Result {
    this.#isDirect = true;
    try {
      return send();
    } finally {
      this.#isDirect = false;
    }
  }

  /** The client only says that the connection is closed. */
  async #throwRefusal(subject: string): Promise<void> {
    const cause = await this.#connection.closed();
    const isRefused = cause instanceof Error && /authori[sz]ation|authentication/i.test(cause.message);
    const why =
      this.#refusal?.message ?? (isRefused && `the server no longer accepts the credentials (${cause.message})`);
    if (!why && cause instanceof Error)
      throw connectionLost(`connection lost during request to ${subject}`, cause, { subject });
    if (!why) return;
    const hint = this.#refusal?.hint ?? "Check whether the user or account has expired, been revoked or been deleted.";
    const options = { cause: this.#refusal ?? cause, hint, context: { subject } };
    throw new RelightError("CONNECTION_LOST", `the connection was closed: ${why}`, options);
  }
}
