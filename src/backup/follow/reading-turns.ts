import type { Context } from "../../system/context.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { inTurns, type Turns } from "../../system/in-parallel.ts";

const kib = 1024;
const mib = 1024 * 1024;
/** By how much a reading makes the server send at once. Small ones have their own turns, so they never queue behind a flood. */
const sizes = [
  { upToBytes: 64 * kib, concurrency: 128, turnBytes: mib },
  { upToBytes: 512 * kib, concurrency: 16, turnBytes: 4 * mib },
  { upToBytes: Number.POSITIVE_INFINITY, concurrency: 2, turnBytes: 8 * mib },
] as const;
/** A reading whose server sends nothing for this long goes on outside the turns. */
const silentMs = 2_000;

export interface Turn {
  /** Counts what has arrived. */
  took(bytes: number): void;
  /** The reading has had its share, and another one waits. */
  isOver(): boolean;
}

interface Queue {
  readonly upToBytes: number;
  readonly turnBytes: number;
  readonly turns: Turns;
  waiting: number;
}

/**
 * Lets streams that are behind read one after another. What servers have sent is in memory before anybody can refuse it,
 * so hundreds of readings at once would have no bound.
 */
export class ReadingTurns {
  readonly #context: Pick<Context, "clock">;
  readonly #hasRoom: () => boolean;
  readonly #queues: readonly Queue[] = sizes.map((one) => ({ ...one, turns: inTurns(one.concurrency), waiting: 0 }));

  /** `hasRoom`: false while readings pause for the store. */
  constructor(context: Pick<Context, "clock">, hasRoom: () => boolean) {
    this.#context = context;
    this.#hasRoom = hasRoom;
  }

  /** `bytes`: how much the reading makes the server send at once. Throws what `read` throws. */
  take<Result>(bytes: number, read: (turn: Turn) => Promise<Result>): Promise<Result> {
    const queue = this.#queues.find(({ upToBytes }) => bytes <= upToBytes) as Queue;
    const result = Promise.withResolvers<Result>();
    let taken = 0;
    const turn: Turn = {
      took: (more) => {
        taken += more;
      },
      isOver: () => taken >= queue.turnBytes && queue.waiting > 0,
    };
    queue.waiting++;
    void queue.turns(async () => {
      queue.waiting--;
      const ended = read(turn).then(result.resolve, result.reject);
      for (let before = 0; !(await endsWithin(ended, silentMs, this.#context)); before = taken) {
        if (taken === before && this.#hasRoom()) return;
      }
    });
    return result.promise;
  }
}
