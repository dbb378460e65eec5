import { type Context, clockOf } from "../system/context.ts";

/** How often to check, unless the limit is shorter. */
const everyMs = 250;

/**
 * Reports when nothing was heard for longer than a limit. It counts checks instead of reading the time. If this process
 * stood still, on a busy machine or a sleeping laptop, the messages of that time still wait to be read.
 */
export class IdleTimer implements Disposable {
  #stop: () => void;
  #checks = 0;
  readonly #pauseMs: number;

  constructor(limitMs: number, check: (tooLong: boolean) => void, context: Context = {}) {
    const clock = clockOf(context);
    const pauseMs = Math.min(everyMs, Math.max(1, limitMs / 4));
    this.#pauseMs = pauseMs;
    // Unlike `every`, this keeps the process alive, so that a closed connection ends with an error.
    const look = (): void => {
      this.#stop = clock.after(pauseMs, look);
      this.#checks++;
      check(this.ms > limitMs);
    };
    this.#stop = clock.after(pauseMs, look);
  }

  /** How long nothing was heard. */
  get ms(): number {
    return this.#checks * this.#pauseMs;
  }

  heard(): void {
    this.#checks = 0;
  }

  [Symbol.dispose](): void {
    this.#stop();
  }
}
