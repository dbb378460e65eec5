import { isRelightError } from "../../../errors.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { Backoff, defaultRetryTimeoutMs } from "../backoff.ts";
import type { Pace } from "../store.ts";
import type { RetryOptions } from "../store-kind.ts";
import { RemoteFailure, type RemoteService } from "./remote-service.ts";

export interface RemoteOptions extends RetryOptions {
  /** An attempt is given up when nothing has moved for this long. Default: a minute. */
  readonly idleMs?: number | undefined;
  /** How many objects a page of a listing has. Default: the most that the service gives. */
  readonly pageSize?: number | undefined;
  readonly clock?: Clock | undefined;
}

export interface Attempt {
  readonly service: RemoteService;
  readonly signal: AbortSignal;
  /** Call it for each part of a transfer. It waits for the rate limit, and shows that the attempt is not stuck. */
  readonly moved: Pace;
}

/** Give up early on a store that has never answered: its address is probably wrong. */
const firstIdleMs = 20_000;

/** Makes requests to a service: loads its client on first use, gives stuck attempts up, and retries. */
export class RemoteConnection {
  readonly #connect: () => Promise<RemoteService>;
  readonly #retryTimeoutMs: number;
  readonly #idleMs: number;
  readonly #clock: Clock;
  #service: Promise<RemoteService> | undefined;
  #hasWorked = false;

  /** `connect` reads the credentials anew each time. */
  constructor(connect: () => Promise<RemoteService>, options: RemoteOptions) {
    const { retryTimeoutMs = defaultRetryTimeoutMs, idleMs = 60_000, clock = systemClock } = options;
    this.#connect = connect;
    this.#retryTimeoutMs = retryTimeoutMs;
    this.#idleMs = idleMs;
    this.#clock = clock;
  }

  /** Throws a RemoteFailure, and what `connect` throws. */
  async run<Result>(work: (attempt: Attempt) => Promise<Result>, pace?: Pace): Promise<Result> {
    const backoff = new Backoff(this.#clock, this.#retryTimeoutMs);
    let hasReconnected = false;
    for (;;) {
      this.#service ??= this.#connect();
      const connecting = this.#service;
      const forget = (): void => {
        if (this.#service === connecting) this.#service = undefined;
      };
      const service = await connecting.catch((error: unknown) => {
        forget();
        throw error;
      });
      try {
        const result = await this.#attempt(service, work, pace);
        this.#hasWorked = true;
        return result;
      } catch (error) {
        if (isRelightError(error)) throw error;
        const failure = error instanceof RemoteFailure ? error : service.failureOf(error);
        const { reason } = failure;
        // A file of credentials may have been renewed since it was read.
        if (reason === "credentials" || reason === "no credentials") forget();
        if (reason === "credentials" && this.#hasWorked && !hasReconnected) {
          hasReconnected = true;
          continue;
        }
        // The service that issues tokens has its outages too.
        const mayPass = reason === "transient" || (reason === "no credentials" && this.#hasWorked);
        if (!mayPass || !(await backoff.pause(this.#hasWorked))) throw failure;
      }
    }
  }

  async #attempt<Result>(
    service: RemoteService,
    work: (attempt: Attempt) => Promise<Result>,
    pace: Pace | undefined,
  ): Promise<Result> {
    const idleMs = this.#hasWorked ? this.#idleMs : Math.min(firstIdleMs, this.#idleMs);
    const abort = new AbortController();
    const stuck = Promise.withResolvers<never>();
    let isPacing = false;
    const timer = setTimeout(() => {
      if (isPacing) return;
      const message = `the store has not answered for ${idleMs / 1000} s`;
      stuck.reject(new RemoteFailure("transient", message, "Check the network, and the store's address."));
    }, idleMs);
    const moved: Pace = async (bytes) => {
      isPacing = true;
      await pace?.(bytes);
      isPacing = false;
      timer.refresh();
    };
    try {
      // A client does not heed the signal while it fetches a token.
      return await Promise.race([work({ service, signal: abort.signal, moved }), stuck.promise]);
    } catch (error) {
      abort.abort();
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}
