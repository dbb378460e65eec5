/** Each stream adds this to the time between two lists, so that listing takes the same share of a core. */
const quietMsPerStream = 5;
/** The same while something changes that no known stream explains. */
const busyMsPerStream = 1;
/** So many lists may follow each other at once after a quiet time. */
const burst = 3;

/** When the streams of an account are listed. A tick is a second. */
export class ListPace {
  streams = 0;
  #sinceList = Number.POSITIVE_INFINITY;
  #saved = Number.POSITIVE_INFINITY;
  #isWanted = false;
  readonly #wishedTicks: number;

  /** `withinMs` shortens the quiet pace, down to the busy one. */
  constructor(withinMs = Number.POSITIVE_INFINITY) {
    this.#wishedTicks = Math.floor(withinMs / 1_000);
  }

  /** The most ticks between two lists. */
  get quietTicks(): number {
    return Math.min(this.#ticksFor(quietMsPerStream), Math.max(this.busyTicks, this.#wishedTicks));
  }

  /** The most ticks from `want` to a list. */
  get busyTicks(): number {
    return this.#ticksFor(busyMsPerStream);
  }

  #ticksFor(msPerStream: number): number {
    return Math.max(1, Math.round((this.streams * msPerStream) / 1_000));
  }

  tick(): void {
    this.#sinceList++;
    this.#saved = Math.min(this.#saved + 1, burst * this.busyTicks);
  }

  /** Something may have changed. */
  want(): void {
    this.#isWanted = true;
  }

  get isWanted(): boolean {
    return this.#isWanted;
  }

  get isDue(): boolean {
    return this.#sinceList >= this.quietTicks || (this.#isWanted && this.#saved >= this.busyTicks);
  }

  /** A list begins. */
  spend(): void {
    if (this.#sinceList < this.quietTicks) this.#saved = Math.max(0, this.#saved - this.busyTicks);
    [this.#sinceList, this.#isWanted] = [0, false];
  }
}

/** A promise is told again when it gets worse, so a long time is rounded up. */
export const promisedMs = (ticks: number): number => 1_000 * (ticks <= 5 ? ticks : 5 * Math.ceil(ticks / 5));
