import { setImmediate as turn } from "node:timers/promises";
import { type Clock, systemClock } from "../../src/system/clock.ts";

interface Timer {
  readonly at: number;
  readonly wake: () => void;
}

/** A clock that stands still until a test moves it, so that hours take milliseconds. */
export class TestClock implements Clock {
  /** To set this wakes nobody. */
  time = 0;
  readonly #timers = new Set<Timer>();

  readonly now = (): number => this.time;
  readonly monotonic = this.now;

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve();
      const wake = (): void => {
        this.#timers.delete(timer);
        signal?.removeEventListener("abort", wake);
        resolve();
      };
      const timer = { at: this.time + Math.max(0, ms), wake };
      this.#timers.add(timer);
      signal?.addEventListener("abort", wake);
    });
  }

  after(ms: number, act: () => void): () => void {
    const wake = (): void => {
      this.#timers.delete(timer);
      act();
    };
    const timer = { at: this.time + Math.max(0, ms), wake };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  every(ms: number, tick: () => void): () => void {
    const stopped = new AbortController();
    const next = async (): Promise<void> => {
      for (await this.sleep(ms, stopped.signal); !stopped.signal.aborted; await this.sleep(ms, stopped.signal)) tick();
    };
    void next();
    return () => stopped.abort();
  }

  /** Moves on by `ms`. Wakes the sleepers in their order, each when the one before has done what needs no I/O. */
  async advance(ms: number): Promise<void> {
    const until = this.time + ms;
    for (;;) {
      await turn();
      let next: Timer | undefined;
      for (const timer of this.#timers) if (timer.at < (next?.at ?? Number.POSITIVE_INFINITY)) next = timer;
      if (next === undefined || next.at > until) break;
      this.time = Math.max(this.time, next.at);
      next.wake();
    }
    this.time = until;
  }
}

/** A clock that its sleepers move, for code that also does real I/O. Only sleeping takes time. */
export class SleeplessClock extends TestClock {
  longestSleep = 0;

  /** A time-out waits for the real I/O, so it takes real time. */
  override after(...timer: Parameters<Clock["after"]>): () => void {
    return systemClock.after(...timer);
  }

  override async sleep(ms: number): Promise<void> {
    this.longestSleep = Math.max(this.longestSleep, ms);
    const end = this.time + ms;
    await turn();
    this.time = Math.max(this.time, end);
  }
}
