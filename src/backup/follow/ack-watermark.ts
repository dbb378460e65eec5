/** Something that may receive the results of workers. Times are by the monotonic clock. */
export interface Output {
  /** The log has everything that was published to it before this time. */
  readonly confirmedAt: number;
  /** After this time, acknowledgements no longer wait for it. */
  readonly waitUntil: number;
}

/**
 * The time up to which acknowledgements are covered: the log has all that workers had published before them.
 *
 * A worker publishes its result and then acknowledges its input. So an acknowledgement is covered once every stream was
 * confirmed after it. A result in a queue can be consumed before any poll sees it, and then only the next step's result
 * is left. With queues, every stream must therefore be confirmed a second time, after the first round has ended.
 */
export class AckWatermark {
  /** Rounds that wait for their second confirmation, oldest first. */
  #rounds: { readonly confirmedAt: number; readonly endedAt: number }[] = [];
  #time = Number.NEGATIVE_INFINITY;
  #awaitedTime = Number.NEGATIVE_INFINITY;

  /** By the monotonic clock. It never goes back. */
  get time(): number {
    return this.#time;
  }

  /** Whether some acknowledgement, in any account, is not covered yet. */
  get isAwaited(): boolean {
    return this.#time < this.#awaitedTime;
  }

  /** An acknowledgement waits for the watermark to reach this time. */
  expect(time: number): void {
    this.#awaitedTime = Math.max(this.#awaitedTime, time);
  }

  advance(now: number, outputs: Iterable<Output>, hasQueues: boolean): void {
    let confirmedAt = now;
    for (const output of outputs) if (now <= output.waitUntil) confirmedAt = Math.min(confirmedAt, output.confirmedAt);
    this.#rounds.push({ confirmedAt, endedAt: now });
    const isComplete = ({ endedAt }: { readonly endedAt: number }): boolean => !hasQueues || endedAt <= confirmedAt;
    for (const round of this.#rounds.filter(isComplete)) this.#time = Math.max(this.#time, round.confirmedAt);
    this.#rounds = this.#rounds.filter((round) => !isComplete(round));
  }
}
