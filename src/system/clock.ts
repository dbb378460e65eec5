import { setTimeout } from "node:timers/promises";

/** Time, for code whose tests move it instead of waiting. All values are in milliseconds. */
export interface Clock {
  /** The time since 1970. It jumps when somebody sets the host's clock. */
  now(): number;
  /** The time since some fixed moment. It never goes back, and it stops while the host sleeps. */
  monotonic(): number;
  /** Resolves after `ms`, or as soon as the signal is aborted. Never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `tick` every `ms` until the returned function is called. Does not keep the process alive. */
  every(ms: number, tick: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  sleep: (ms, signal) => setTimeout(ms, undefined, { signal }).catch(() => {}),
  every: (ms, tick) => {
    const timer = setInterval(tick, ms).unref();
    return () => clearInterval(timer);
  },
};
