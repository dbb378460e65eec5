import { setTimeout as sleep } from "node:timers/promises";

/** Time, for code whose tests move it instead of waiting. All values are in ms, and a negative wait counts as 0. */
export interface Clock {
  /** The time since 1970. It jumps when somebody sets the host's clock. */
  now(): number;
  /** The time since some fixed moment. It never goes back, and it stops while the host sleeps. */
  monotonic(): number;
  /** Resolves after `ms`, or as soon as the signal is aborted. Never rejects. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `act` once after `ms`, unless the returned function is called first. It is the timer of a time-out. */
  after(ms: number, act: () => void, options?: TimerOptions): () => void;
  /** Calls `tick` every `ms` until the returned function is called. Does not keep the process alive. */
  every(ms: number, tick: () => void): () => void;
}

export interface TimerOptions {
  /** The timer does not keep the process alive. */
  readonly inBackground?: boolean;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  sleep: (ms, signal) => sleep(Math.max(0, ms), undefined, { signal }).catch(() => {}),
  after: (ms, act, options) => {
    const timer = setTimeout(act, Math.max(0, ms));
    if (options?.inBackground) timer.unref();
    return () => clearTimeout(timer);
  },
  every: (ms, tick) => {
    const timer = setInterval(tick, ms).unref();
    return () => clearInterval(timer);
  },
};
