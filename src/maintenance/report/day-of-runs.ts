import { type DailyRecord, RunState, type StreamName } from "../../repository/daily/daily-record.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { isInShard, type Shard, shardOf, shardOfId } from "../../repository/snapshots/shard.ts";
import type { SweptRun } from "./rpo-timeline.ts";

interface IndexedRun extends SweptRun {
  readonly states: string;
  readonly shard: Shard | undefined;
}

/** The runs that cover the streams of one shard, or all streams. */
interface Lane {
  readonly runs: readonly IndexedRun[];
  /** The longest time from the start of one run to the end of the next. */
  readonly maxAgeMs: number;
  /** The character codes of the states. Those of one stream are adjacent. */
  readonly states: Buffer;
}

export interface StreamRuns extends Pick<Lane, "maxAgeMs"> {
  /** Oldest first. */
  readonly runs: readonly SweptRun[];
  /** The stream's `RunState` in each of them. */
  readonly states: string;
}

const notBackedUp = new RegExp(`[^${RunState.backedUp}]+`, "g");

/** A daily record, arranged for one pass for each stream. */
export class DayOfRuns {
  readonly #positions: ReadonlyMap<string, number>;
  readonly #runs: readonly IndexedRun[];
  readonly #shardCounts: readonly number[];
  readonly #lanes = new Map<string, Lane>();

  /** `recorded`: the ids of the runs of all days. */
  constructor({ streams, runs }: DailyRecord, recorded: ReadonlySet<string>) {
    this.#positions = new Map(streams.map((name, position) => [keyOf(name), position]));
    this.#runs = runs.map(({ id, started, finished, previous, states }) => {
      return { started, finished, states, shard: shardOfId(id), isChained: recorded.has(previous ?? "") };
    });
    this.#shardCounts = [...new Set(this.#runs.flatMap(({ shard }) => shard?.count ?? []))];
  }

  /** The runs that would have listed the stream. */
  ofStream(name: StreamName): StreamRuns {
    const laneKey = this.#shardCounts.map((count) => shardOf(name, count)).join();
    const { runs, maxAgeMs, states } = this.#lanes.getOrInsertComputed(laneKey, () => this.#laneOf(name));
    const position = this.#positions.get(keyOf(name));
    if (position === undefined) return { runs, maxAgeMs, states: RunState.absent.repeat(runs.length) };
    return { runs, maxAgeMs, states: states.toString("latin1", position * runs.length, (position + 1) * runs.length) };
  }

  #laneOf(name: StreamName): Lane {
    const runs = this.#runs.filter(({ shard }) => isInShard(name, shard));
    const streamCount = this.#positions.size;
    const states = Buffer.alloc(streamCount * runs.length, RunState.backedUp);
    let maxAgeMs = 0;
    for (const [index, run] of runs.entries()) {
      maxAgeMs = Math.max(maxAgeMs, run.finished - (runs[index - 1] ?? run).started);
      for (const { 0: letters, index: first } of run.states
        .padEnd(streamCount, RunState.absent)
        .matchAll(notBackedUp)) {
        for (let offset = 0; offset < letters.length; offset++)
          states[(first + offset) * runs.length + index] = letters.charCodeAt(offset);
      }
    }
    return { runs, maxAgeMs, states };
  }
}
