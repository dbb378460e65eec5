import type { Clock } from "../../../system/clock.ts";
import type { Pace } from "../store.ts";
import type { AdaptiveTimeout } from "./adaptive-timeout.ts";
import { RemoteFailure, type RemoteService } from "./remote-service.ts";

export interface Attempt {
  readonly service: RemoteService;
  readonly signal: AbortSignal;
  /** Call it for each part of a transfer. It waits for the rate limit, and shows that the attempt is not stuck. */
  readonly moved: Pace;
}

export interface Transfer {
  readonly pace?: Pace | undefined;
  /** The size of an upload. */
  readonly sentBytes?: number | undefined;
}

export interface Watch extends Transfer {
  readonly service: RemoteService;
  readonly clock: Clock;
  readonly patience: AdaptiveTimeout;
  /** The attempt is given up when nothing has moved for this long. */
  readonly idleMs: number;
}

/** How often one attempt is sent again. Each wait is twice as long as the one before. */
const maxRepeats = 3;
/** A wait is made of several timers. A busy process then reads the answers that have come before it is over. */
const timersInWait = 4;

/**
 * One attempt of a request. If the store is silent for unusually long, the request is sent again beside the first one,
 * and the first answer counts. So a lost request costs a second or two, and one that is only slow still succeeds.
 */
export class WatchedAttempt<Result> {
  readonly #work: (attempt: Attempt) => Promise<Result>;
  readonly #watch: Watch;
  readonly #outcome = Promise.withResolvers<Result>();
  /** The requests that wait for an answer, oldest first. */
  readonly #open = new Set<AbortController>();
  #repeats = 0;
  #receivedBytes = 0;
  #stopTimers: (() => void)[] = [];

  constructor(work: (attempt: Attempt) => Promise<Result>, watch: Watch) {
    this.#work = work;
    this.#watch = watch;
  }

  /** Throws what the work throws, and a RemoteFailure if the store stays silent. */
  async run(): Promise<Result> {
    void this.#send();
    this.#startTimers();
    try {
      // A client does not heed the signal while it fetches a token, so this does not wait for the requests.
      return await this.#outcome.promise;
    } finally {
      this.#abortAllBut(undefined);
      this.#startTimers();
    }
  }

  async #send(): Promise<void> {
    const { service, clock, patience, pace, sentBytes } = this.#watch;
    const request = new AbortController();
    let since = clock.monotonic();
    let silentMs = 0;
    const moved: Pace = async (bytes) => {
      if (!this.#open.has(request)) return;
      silentMs = Math.max(silentMs, clock.monotonic() - since);
      if (sentBytes === undefined) {
        // One download is enough.
        this.#abortAllBut(request);
        this.#receivedBytes += bytes;
      }
      for (const stop of this.#stopTimers.splice(0)) stop();
      await pace?.(bytes);
      since = clock.monotonic();
      this.#startTimers();
    };
    this.#open.add(request);
    try {
      const result = await this.#work({ service, signal: request.signal, moved });
      if (!this.#open.delete(request)) return;
      patience.learn(sentBytes ?? 0, Math.max(silentMs, clock.monotonic() - since));
      this.#outcome.resolve(result);
    } catch (error) {
      const [oldest] = this.#open;
      if (!this.#open.delete(request)) return;
      request.abort();
      // A store may turn the second request down because it is still working on the first.
      const failure = error instanceof RemoteFailure ? error : service.failureOf(error);
      if (request === oldest || failure.reason !== "transient") this.#outcome.reject(error);
    }
  }

  #abortAllBut(kept: AbortController | undefined): void {
    for (const request of this.#open) if (request !== kept && this.#open.delete(request)) request.abort();
  }

  #startTimers(): void {
    for (const stop of this.#stopTimers.splice(0)) stop();
    if (this.#open.size === 0) return;
    const { service, clock, idleMs } = this.#watch;
    const giveUp = (): void => {
      const message = `no response from the storage service for ${idleMs / 1000} s`;
      this.#outcome.reject(
        new RemoteFailure("transient", message, "Check the network connection and the storage endpoint URL."),
      );
    };
    if (!service.hasTimeouts) this.#stopTimers.push(clock.after(idleMs, giveUp));
    this.#repeatAfter(timersInWait);
  }

  #repeatAfter(timers: number): void {
    const { clock, patience, sentBytes = 0 } = this.#watch;
    const waitMs = patience.msFor(sentBytes, this.#receivedBytes);
    if (waitMs === undefined || this.#repeats === maxRepeats) return;
    const next = (): void => {
      if (timers === 1) {
        this.#repeats++;
        void this.#send();
      }
      this.#repeatAfter(timers - 1 || timersInWait);
    };
    this.#stopTimers.push(clock.after((waitMs * 2 ** this.#repeats) / timersInWait, next));
  }
}
