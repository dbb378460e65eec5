import { isAtLeast, parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { Repository } from "../../repository/repository.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import type { StreamState } from "../../source/choose-state.ts";

export interface PlannedStream {
  readonly state: StreamState;
  readonly record: StreamRecord;
}

export interface DrillPlan {
  /**
   * Streams that are restored together. Those that copy from others come last, as a restore continues them from there.
   */
  readonly batches: readonly (readonly PlannedStream[])[];
  /** The most disk space that the drill takes. */
  readonly bytes: number;
  /** The most that streams in memory hold at one time. */
  readonly memoryBytes: number;
  /** The newest server that one of the streams was backed up from. */
  readonly newest: string | undefined;
}

/** Streams in memory are compared and deleted after each batch. */
const batchBytes = 256 * 1024 * 1024;
const batchStreams = 200;
/** For the server's indexes and logs, and so that a drill never fills the disk. */
const margin = 1.15;

/** Throws what reading the repository throws. */
export async function planDrill(repository: Repository, states: readonly StreamState[]): Promise<DrillPlan> {
  const streams: PlannedStream[] = [];
  for (const state of states) streams.push({ state, record: await repository.readRecord(state.entry.record) });
  return planOf(streams);
}

/** Pure. */
export function planOf(streams: readonly PlannedStream[]): DrillPlan {
  const versions = streams.flatMap(({ record }) => parseServerVersion(record.serverVersion) ?? []);
  const batches = planBatches(streams);
  // The server keeps what it receives in a file before it builds the stream.
  const passing = streams.reduce((most, { record }) => Math.max(most, record.state.bytes), 0);
  const inMemory = batches.map((batch) => bytesOf(batch.filter(({ record }) => record.config.storage === "memory")));
  return {
    batches,
    bytes: Math.ceil((bytesOf(streams) + passing) * margin),
    memoryBytes: Math.max(0, ...inMemory),
    newest: versions.reduce(newer, versions[0])?.text,
  };
}

/** Pure. */
function planBatches(streams: readonly PlannedStream[]): readonly (readonly PlannedStream[])[] {
  const batches: PlannedStream[][] = [];
  for (const account of new Set(streams.map(({ record }) => record.account))) {
    const own = streams.filter(({ record }) => record.account === account);
    let open: PlannedStream[] | undefined;
    for (const stream of own.filter((one) => !isCopy(one))) {
      const isFull = open && (open.length >= batchStreams || bytesOf([...open, stream]) > batchBytes);
      if (open && !isFull) open.push(stream);
      else {
        open = [stream];
        batches.push(open);
      }
    }
    const copies = own.filter(isCopy);
    if (copies.length > 0) batches.push(copies);
  }
  return batches;
}

export const isCopy = ({ record: { config } }: PlannedStream): boolean =>
  Boolean(config.mirror || config.sources?.length);

export const bytesOf = (streams: readonly PlannedStream[]): number =>
  streams.reduce((sum, { record }) => sum + record.state.bytes, 0);

const newer = (one: ServerVersion | undefined, other: ServerVersion): ServerVersion =>
  one && isAtLeast(one, other.major, other.minor, other.patch) ? one : other;
