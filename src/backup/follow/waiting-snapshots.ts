import { asRelightError, type RelightError } from "../../errors.ts";
import type { Clock } from "../../system/clock.ts";

/** A stream that cannot be followed before a snapshot has looked at it. */
export interface WaitingStream {
  readonly account: string;
  /** "ACCOUNT/STREAM". */
  readonly key: string;
  readonly isGone: boolean;
  /** About how much its snapshot has to read. */
  readonly bytes: number;
}

export interface WaitingOptions {
  readonly clock: Clock;
  /** Makes a snapshot of these streams. Any snapshot notices the streams that are gone. */
  readonly snapshot: (streams: readonly string[]) => Promise<unknown>;
  /** Gets the error of each snapshot, and undefined if it had none. */
  readonly onEnd: (error: RelightError | undefined) => void;
}

/**
 * The most bytes of a stream in each lane. More lanes would be too many: readers of the repository merge only the last
 * four snapshots, and a regular one runs too.
 */
export const laneBytes = { small: 4 * 2 ** 20, medium: 256 * 2 ** 20, large: Number.POSITIVE_INFINITY } as const;
const lanes = Object.values(laneBytes);
/** Sizes are guesses. So streams take a free lane of larger ones when theirs has been busy for this long. */
const busyMs = 3_000;
/** While a stream keeps waiting, the pause between its snapshots grows. */
const pauseMs = { first: 1_000, most: 16_000 };

interface Running {
  readonly keys: ReadonlySet<string>;
  readonly began: number;
}

/** Makes the snapshots that streams wait for. Streams of a similar size share one, so none waits behind a much larger one. */
export class WaitingSnapshots {
  readonly #options: WaitingOptions;
  readonly #running: (Running | undefined)[] = [];
  #tried = new Map<string, { readonly pauseMs: number; readonly againAt: number }>();

  constructor(options: WaitingOptions) {
    this.#options = options;
  }

  /** Begins what can begin. Call it often, with all streams that wait. `isUnderWay`: somebody is backing it up. */
  begin(waiting: readonly WaitingStream[], isUnderWay: (key: string) => boolean): void {
    const now = this.#options.clock.monotonic();
    const keys = new Set(waiting.map(({ key }) => key));
    this.#tried = new Map([...this.#tried].filter(([key]) => keys.has(key)));
    const idle = waiting.filter(({ key }) => !isUnderWay(key) && !this.#running.some((one) => one?.keys.has(key)));
    const groups = Map.groupBy(idle, ({ bytes }) => lanes.findIndex((most) => bytes <= most));
    for (const [own, group] of [...groups].sort(([a], [b]) => a - b)) {
      // A stream that has failed may well fail again, and slowly.
      const fresh = group.filter(({ key }) => !this.#tried.has(key));
      if (fresh.length === 0 && group.every(({ key }) => now < (this.#tried.get(key)?.againAt ?? 0))) continue;
      const lane = this.#freeLane(own, now);
      if (lane !== undefined) this.#begin(lane, fresh.length > 0 ? fresh : group);
    }
  }

  /** Ends the pauses of all streams. */
  hurry(): void {
    this.#tried.clear();
  }

  #freeLane(own: number, now: number): number | undefined {
    for (let lane = own; lane < lanes.length; lane++) {
      const running = this.#running[lane];
      if (!running) return lane;
      if (now - running.began < busyMs) break;
    }
    return undefined;
  }

  #begin(lane: number, streams: readonly WaitingStream[]): void {
    const { clock, snapshot, onEnd } = this.#options;
    const end = (error: RelightError | undefined): void => {
      this.#running[lane] = undefined;
      for (const { key } of streams) {
        const ms = Math.min(2 * (this.#tried.get(key)?.pauseMs ?? pauseMs.first / 2), pauseMs.most);
        this.#tried.set(key, { pauseMs: ms, againAt: clock.monotonic() + ms });
      }
      onEnd(error);
    };
    void snapshot(streams.flatMap(({ key, isGone }) => (isGone ? [] : key)))
      .then(() => undefined, asRelightError)
      .then(end);
    this.#running[lane] = { keys: new Set(streams.map(({ key }) => key)), began: clock.monotonic() };
  }
}
