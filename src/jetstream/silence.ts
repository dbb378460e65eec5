/** How often to check, unless the limit is shorter. */
const everyMs = 250;

/**
 * Reports when nothing was heard for longer than a limit. It counts checks instead of using the clock. If this process
 * stood still, on a busy machine or a sleeping laptop, the messages of that time still wait to be read.
 */
export class Silence implements Disposable {
  readonly #timer: NodeJS.Timeout;
  #checks = 0;

  constructor(limitMs: number, check: (tooLong: boolean) => void) {
    const pause = Math.min(everyMs, Math.max(1, limitMs / 4));
    this.#timer = setInterval(() => {
      this.#checks++;
      check(this.#checks * pause > limitMs);
    }, pause);
  }

  heard(): void {
    this.#checks = 0;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
