import { isRelightError } from "../../../errors.ts";
import type { Clock } from "../../../system/clock.ts";
import { type Context, clockOf } from "../../../system/context.ts";
import type { RetryOptions } from "../store-kind.ts";
import { AdaptiveTimeout } from "./adaptive-timeout.ts";
import { Backoff, defaultRetryTimeoutMs } from "./backoff.ts";
import { type Reason, RemoteFailure, type RemoteService } from "./remote-service.ts";
import { type Attempt, type Transfer, WatchedAttempt } from "./watched-attempt.ts";

export interface RemoteOptions extends RetryOptions, Pick<Context, "clock"> {
  /** An attempt is given up when nothing has moved for this long. Default: a minute. */
  readonly idleMs?: number | undefined;
  /** How many objects a page of a listing has. Default: the most that the service gives. */
  readonly pageSize?: number | undefined;
}

/** Give up early on a store that has never answered: its address is probably wrong. */
const firstIdleMs = 20_000;

/** After these, the next attempt gets a new client. A file of credentials may have been renewed since it was read. */
const needNewClient: readonly Reason[] = ["credentials", "expired", "no credentials", "moved"];
/** Servers that send a request back and forth must not keep it going for ever. */
const maxMoves = 3;

/** Makes requests to a service: loads its client on first use, gives stuck attempts up, and retries. */
export class RemoteConnection {
  readonly #connect: () => Promise<RemoteService>;
  readonly #retryTimeoutMs: number;
  readonly #idleMs: number;
  readonly #clock: Clock;
  readonly #patience = new AdaptiveTimeout();
  #service: Promise<RemoteService> | undefined;
  #hasWorked = false;

  /** `connect` reads the credentials anew each time. */
  constructor(connect: () => Promise<RemoteService>, options: RemoteOptions) {
    const { retryTimeoutMs = defaultRetryTimeoutMs, idleMs = 60_000 } = options;
    this.#connect = connect;
    this.#retryTimeoutMs = retryTimeoutMs;
    this.#idleMs = idleMs;
    this.#clock = clockOf(options);
  }

  /** `work` may run several times, also at once. Throws a RemoteFailure, and what `connect` throws. */
  async run<Result>(
    work: (attempt: Attempt) => Promise<Result>,
    { maxRetryMs = Infinity, ...transfer }: Transfer & { readonly maxRetryMs?: number } = {},
  ): Promise<Result> {
    const backoff = new Backoff(this.#clock, Math.min(this.#retryTimeoutMs, maxRetryMs));
    let hasReconnected = false;
    for (let moves = 0; ;) {
      const connecting = this.#connected();
      let service: RemoteService | undefined;
      try {
        service = await connecting;
        const idleMs = this.#hasWorked ? this.#idleMs : Math.min(firstIdleMs, this.#idleMs);
        const watch = { ...transfer, service, idleMs, clock: this.#clock, patience: this.#patience };
        const result = await new WatchedAttempt(work, watch).run();
        this.#hasWorked = true;
        return result;
      } catch (error) {
        const failure = error instanceof RemoteFailure || isRelightError(error) ? error : service?.failureOf(error);
        const needsClient = !service || (failure instanceof RemoteFailure && needNewClient.includes(failure.reason));
        // Requests that fail together share the next client.
        if (needsClient && this.#service === connecting) this.#service = undefined;
        if (!(failure instanceof RemoteFailure)) throw error;
        const { reason } = failure;
        if (reason === "moved" && moves++ < maxMoves) continue;
        const isRefused = reason === "credentials" || reason === "expired";
        if (service && isRefused && !hasReconnected && (await this.#mayHaveOtherCredentials(service))) {
          hasReconnected = true;
          continue;
        }
        // The service that issues tokens has its outages too, and a file of credentials may be half written.
        const lostCredentials = this.#hasWorked && (reason === "no credentials" || !service);
        const mayPass = reason === "transient" || reason === "expired" || lostCredentials;
        if (!mayPass || !(await backoff.pause(this.#hasWorked))) throw failure;
      }
    }
  }

  #connected(): Promise<RemoteService> {
    this.#service ??= this.#connect();
    return this.#service;
  }

  async #mayHaveOtherCredentials({ fingerprint }: RemoteService): Promise<boolean> {
    if (fingerprint === undefined) return this.#hasWorked;
    // The next attempt reports a failure to find any.
    return (await this.#connected().catch(() => undefined))?.fingerprint !== fingerprint;
  }
}
