import { RandomBytes } from "../random-bytes.ts";

/** Random choices, the same ones for the same seed on every machine. */
export class Dice {
  readonly #bytes: RandomBytes;

  constructor(seed: string | number) {
    this.#bytes = new RandomBytes(`dice ${seed}`);
  }

  /** A whole number from `low` to `high`, inclusive. */
  between(low: number, high: number): number {
    const word = Buffer.from(this.#bytes.next(4)).readUInt32LE();
    return low + Math.floor((word / 2 ** 32) * (high - low + 1));
  }

  /** True with a probability of `percent`. */
  chance(percent: number): boolean {
    return this.between(1, 100) <= percent;
  }

  /** Picks one element. Elements that occur more often are more likely. */
  pick<T>(from: readonly T[]): T {
    if (from.length === 0) throw new RangeError("there is nothing to pick from");
    return from[this.between(0, from.length - 1)] as T;
  }

  /** Picks `count` different elements in random order. */
  some<T>(from: readonly T[], count: number): readonly T[] {
    const left = [...from];
    return Array.from({ length: Math.min(count, from.length) }, () => {
      const [taken] = left.splice(this.between(0, left.length - 1), 1);
      return taken as T;
    });
  }
}
