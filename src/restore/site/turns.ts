interface Waiting {
  readonly rank: number;
  readonly weight: number;
  readonly begin: () => void;
}

/** Lets work run while its weights fit a capacity. Of all that wait, the lowest rank is next. */
export class Turns {
  readonly #waiting: Waiting[] = [];
  #free: number;

  constructor(capacity: number) {
    this.#free = capacity;
  }

  /** Resolves when the work may begin. Dispose of the result when it has ended. `weight` is at most the capacity. */
  async take(rank: number, weight: number): Promise<Disposable> {
    await new Promise<void>((begin) => {
      this.#waiting.splice(this.#waiting.findLastIndex((other) => other.rank <= rank) + 1, 0, { rank, weight, begin });
      this.#next();
    });
    return {
      [Symbol.dispose]: () => {
        this.#free += weight;
        // The work that has waited for this one gets its place in the queue first.
        setImmediate(() => this.#next());
      },
    };
  }

  #next(): void {
    for (let first = this.#waiting[0]; first && first.weight <= this.#free; first = this.#waiting[0]) {
      this.#free -= first.weight;
      this.#waiting.shift();
      first.begin();
    }
  }
}
