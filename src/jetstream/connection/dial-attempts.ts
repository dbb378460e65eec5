import type { ConnectionOptions, NatsConnection } from "@nats-io/nats-core";
import { type Context, clockOf } from "../../system/context.ts";
import { timings } from "../timings.ts";

/** On a network that drops packets each attempt takes a time-out, so the client waits longer than for a restart. */
const fewestAttempts = 60;

/** The time from the loss of a server until the next one has accepted the user. */
interface Outage {
  readonly since: number;
  attempts: number;
  refusal?: { readonly since: number; readonly pauseMs: number; readonly error: Error };
}

/**
 * Gives the NATS client's attempts to connect a pause and an end. The client counts attempts for each server, and
 * forgets a server that has used them up. A cluster announces it again with each greeting, so by itself the client
 * would try a refused user without either.
 */
export class DialAttempts {
  readonly #context: Context;
  readonly #failures: Error[] = [];
  #stage: "new" | "dialled" | "connected" = "new";
  #outage: Outage | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** With these the client dials the first server once, at each address of its name, and no other server. */
  get options(): Pick<ConnectionOptions, "waitOnFirstConnect" | "reconnectDelayHandler" | "maxReconnectAttempts"> {
    return {
      waitOnFirstConnect: ({ error }) => this.#failures.push(error) > 0,
      // The client calls it before it picks a server, and gives up with the error that it throws.
      reconnectDelayHandler: () => {
        if (this.#stage === "dialled") throw this.#firstFailure();
        if (this.#stage === "new") this.#stage = "dialled";
        else this.#endIfLate();
        return timings.reconnect.everyMs;
      },
      maxReconnectAttempts: -1,
    };
  }

  /** Counts an attempt, and returns how long it has to wait. */
  begin(): number {
    if (this.#outage) this.#outage.attempts++;
    return this.#outage?.refusal?.pauseMs ?? 0;
  }

  /** Call it once the connection may reconnect. */
  follow(connection: NatsConnection): void {
    this.#stage = "connected";
    const hear = async (): Promise<void> => {
      for await (const status of connection.status()) {
        if (status.type === "reconnect") this.#outage = undefined;
        if (status.type === "error") this.#refused(status.error);
      }
    };
    void hear();
  }

  #refused(error: Error): void {
    // What a server says before it closes a connection, such as that the user has expired, refuses no attempt.
    if (!this.#outage?.attempts) return;
    const { everyMs, longestPauseMs } = timings.refusedUser;
    const { since = clockOf(this.#context).monotonic(), pauseMs = everyMs / 2 } = this.#outage.refusal ?? {};
    this.#outage.refusal = { since, pauseMs: Math.min(2 * pauseMs, longestPauseMs), error };
  }

  #endIfLate(): void {
    const now = clockOf(this.#context).monotonic();
    this.#outage ??= { since: now, attempts: 0 };
    const { since, attempts, refusal } = this.#outage;
    if (refusal && now - refusal.since >= timings.refusedUser.withinMs) throw refusal.error;
    if (attempts >= fewestAttempts && now - since >= timings.reconnect.withinMs) throw new Error("no server responded");
  }

  /** A closed port says the least. The client reports no failure if the name has no address. */
  #firstFailure(): Error {
    const telling = this.#failures.find(({ message }) => !message.startsWith("connection refused"));
    return (
      telling ??
      this.#failures[0] ??
      Object.assign(new Error("the hostname did not resolve to an address"), { code: "ENOTFOUND" })
    );
  }
}
