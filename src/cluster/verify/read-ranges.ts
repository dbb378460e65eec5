import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type CopyFindings, StreamComparer } from "../../formats/stream-comparer.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { ResourceStack } from "../../system/resource-stack.ts";
import { type OpenReplica, UnreadableReplica } from "./replica-access.ts";
import { ReplicaReader } from "./replica-reader.ts";
import type { SequenceRun } from "./verified-stream.ts";

export interface ReadRangesOptions extends Context {
  readonly open: OpenReplica;
  /** The servers whose replicas are read in parallel. */
  readonly servers: readonly string[];
  /** In ascending order. Both ends are inclusive. */
  readonly ranges: readonly SequenceRun[];
  readonly averageBytes: number;
  readonly pace: Pace;
  /** Reading ends soon after this many bytes of all replicas together. */
  readonly maxBytes?: number | undefined;
  readonly onBytes?: ((bytes: number) => void) | undefined;
}

export interface RangesRead {
  /** Messages that at least one replica delivered. */
  readonly messages: number;
  readonly findings: readonly CopyFindings[];
  /** Set if `maxBytes` has ended the reading: the last sequence that was compared. */
  readonly stoppedAt?: number;
  /** By server: the ranges where it stopped delivering although there was more. */
  readonly holes: ReadonlyMap<string, SequenceRanges>;
  /** Replicas that were not read to the end, with the reasons. They were not compared with the others. */
  readonly notRead: ReadonlyMap<string, UnreadableReplica>;
}

/**
 * Reads parts of a stream from several replicas in parallel, and compares them. If a replica cannot be read to the end,
 * starts again without it, because an incomplete comparison proves nothing.
 *
 * Throws CANCELLED, and what the API throws.
 */
export async function readRanges(options: ReadRangesOptions): Promise<RangesRead> {
  const notRead = new Map<string, UnreadableReplica>();
  for (;;) {
    const servers = options.servers.filter((server) => !notRead.has(server));
    const result = await readTogether(options, servers);
    if (!("lost" in result)) return { ...result, notRead };
    notRead.set(result.lost, result.why);
  }
}

type Together = Omit<RangesRead, "notRead"> | { readonly lost: string; readonly why: UnreadableReplica };

async function readTogether(options: ReadRangesOptions, servers: readonly string[]): Promise<Together> {
  const { averageBytes, maxBytes = Number.POSITIVE_INFINITY } = options;
  const comparison = new StreamComparer(servers);
  const holes = new Map<string, SequenceRanges>();
  if (servers.length === 0) return { messages: 0, findings: [], holes };
  let spent = 0;
  for (const [from, through] of options.ranges) {
    await using readers = new ResourceStack();
    const all = servers.map((server) =>
      readers.use(new ReplicaReader({ server, access: options.open(server), from, through, averageBytes })),
    );
    while (all.some((reader) => !reader.done)) {
      if (spent > 0 && spent >= maxBytes) {
        return { messages: comparison.messages, findings: comparison.findings(), holes, stoppedAt: comparison.upTo };
      }
      // The slowest readers go first, so that few messages have to be kept for the comparison.
      const at = Math.min(...all.filter(({ done }) => !done).map(({ server }) => comparison.upToOf(server)));
      const next = all.filter(({ done, server }) => !done && comparison.upToOf(server) === at);
      const settled = await Promise.allSettled(next.map((reader) => reader.read()));
      for (const [index, result] of settled.entries()) {
        const server = next[index]?.server ?? "";
        if (result.status === "rejected") {
          if (result.reason instanceof UnreadableReplica) return { lost: server, why: result.reason };
          throw result.reason;
        }
        const { sequences, digests, bytes, upTo, hole } = result.value;
        comparison.add(server, sequences, digests, upTo);
        if (hole) holes.set(server, (holes.get(server) ?? new SequenceRanges()).union(SequenceRanges.from([hole])));
        spent += bytes;
        options.onBytes?.(bytes);
        await options.pace.spend(options, bytes);
      }
    }
  }
  return { messages: comparison.messages, findings: comparison.findings(), holes };
}

/** Sequences read in each window. */
const windowSize = 200;

/**
 * Chooses about `messages` sequences: both ends of the stream, and a random window in each equal part between. `random`
 * returns 0 to 1, for tests.
 */
export function sampleRanges(
  [first, last]: SequenceRun,
  messages: number,
  random: () => number = Math.random,
): readonly SequenceRun[] {
  const windows = Math.max(2, Math.ceil(messages / windowSize));
  const size = Math.max(1, Math.ceil(messages / windows));
  if (last - first + 1 <= windows * size) return [[first, last]];
  const runs: SequenceRun[] = [[first, first + size - 1]];
  const part = (last - first + 1) / windows;
  for (let index = 1; index < windows - 1; index++) {
    const begin = Math.floor(first + index * part);
    const at = begin + Math.floor(random() * Math.max(1, Math.floor(part) - size));
    runs.push([at, Math.min(at + size - 1, last)]);
  }
  runs.push([last - size + 1, last]);
  // Merge adjacent windows.
  const merged: SequenceRun[] = [];
  for (const [from, through] of runs) {
    const before = merged.at(-1);
    if (before && from <= before[1] + 1) merged[merged.length - 1] = [before[0], Math.max(before[1], through)];
    else merged.push([from, through]);
  }
  return merged;
}

/** Limits the total read rate, so that a verification leaves enough of the disks and the network to the clients. */
export class Pace {
  readonly #bytesPerMs: number;
  #free = Number.NEGATIVE_INFINITY;

  /** `bytesPerSecond`: 0 means no limit. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  /** Resolves when this many bytes fit in the rate, or the call is cancelled. */
  async spend(context: Context, bytes: number): Promise<void> {
    if (this.#bytesPerMs <= 0) return;
    const clock = clockOf(context);
    const now = clock.monotonic();
    this.#free = Math.max(this.#free, now) + bytes / this.#bytesPerMs;
    if (this.#free > now) await clock.sleep(this.#free - now, context.signal);
  }
}
