import { isCopy } from "../../jetstream/copies/is-copy.ts";
import { isAtLeast, parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import { isInMemory, type PlannedStream } from "./planned-stream.ts";
import { spaceNeeded } from "./space-needed.ts";
import { restoredSize } from "./stream-size.ts";

export interface DrillPlan {
  /**
   * Streams that are restored together. Those that copy from others come last, as a restore continues them from there.
   */
  readonly batches: readonly (readonly PlannedStream[])[];
  /** The most disk space that the drill takes. */
  readonly bytes: number;
  /** The most that streams in memory hold at one time. */
  readonly memoryBytes: number;
}

/** Streams in memory are compared and deleted after each batch. */
const batchBytes = 256 * 1024 * 1024;
const batchStreams = 200;

/** `version`: of the drill's server. Pure. */
export function buildDrillPlan(streams: readonly PlannedStream[], version: ServerVersion): DrillPlan {
  const batches = planBatches(streams);
  const inMemory = batches.map((batch) => bytesOf(batch.filter(isInMemory)));
  return { batches, bytes: spaceNeeded(streams, version), memoryBytes: Math.max(0, ...inMemory) };
}

/** The newest server that one of the streams was backed up from. Pure. */
export function newestServer(streams: readonly PlannedStream[]): string | undefined {
  const versions = streams.flatMap(({ record }) => parseServerVersion(record.serverVersion) ?? []);
  return versions.reduce(newer, versions[0])?.text;
}

/** Pure. */
function planBatches(streams: readonly PlannedStream[]): readonly (readonly PlannedStream[])[] {
  const batches: PlannedStream[][] = [];
  for (const account of new Set(streams.map(({ record }) => record.account))) {
    const own = streams.filter(({ record }) => record.account === account);
    let open: PlannedStream[] | undefined;
    for (const stream of own.filter(({ record }) => !isCopy(record.config))) {
      const isFull = open && (open.length >= batchStreams || bytesOf([...open, stream]) > batchBytes);
      if (open && !isFull) open.push(stream);
      else {
        open = [stream];
        batches.push(open);
      }
    }
    const copies = own.filter(({ record }) => isCopy(record.config));
    if (copies.length > 0) batches.push(copies);
  }
  return batches;
}

export const bytesOf = (streams: readonly PlannedStream[]): number =>
  streams.reduce((sum, stream) => sum + restoredSize(stream).bytes, 0);

const newer = (one: ServerVersion | undefined, other: ServerVersion): ServerVersion =>
  one && isAtLeast(one, other.major, other.minor, other.patch) ? one : other;
