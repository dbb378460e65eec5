import { bucketKind } from "../../archive/read/bucket-content.ts";
import { messagesOf } from "../../formats/message-batches.ts";
import { messageTtl } from "../../formats/message-ttl.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { limitOf, storedBytes } from "../../jetstream/limit-of.ts";
import { allObjectMetadata } from "../../repository/snapshots/object-outline.ts";
import { type BetweenBackups, oldest, overwritten } from "../apply-limits.ts";
import { FormerNames } from "../former-names.ts";

/** Messages of a backup that do not come back, because the stream would remove them at once. */
export interface RemovedAgain {
  /** `ttl`: their own time to live is over. `max_msgs_per_subject` includes rollups, and the old names of renamed objects. */
  readonly limit: "max_age" | "ttl" | "max_msgs_per_subject" | "max_msgs" | "max_bytes";
  readonly messages: number;
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** Set if older messages, or the headers of an append, take the room of so many. The limit alone would have kept those, so they are still lost. */
  readonly displaced?: number | undefined;
}

/** A merged stream before its limits. All sequences are the merged ones. */
export interface LimitsCase {
  readonly config: StreamConfig;
  readonly returning: SequenceRanges;
  /** About how large they are. */
  readonly returningBytes: number;
  /** The messages of the live stream. They all stay. */
  readonly staying: SequenceRanges;
  readonly stayingBytes: number;
  readonly read: BetweenBackups["read"];
  /** The first returning message that was stored at or after a time, in nanoseconds since 1970. */
  readonly firstSince: (time: bigint) => Promise<number | undefined>;
  /** False if a later sequence can have an earlier time, as after the return of an old disk. */
  readonly timesAscend: boolean;
  /** The returning messages come from several backups, so a rollup or a rename among them may replace earlier ones. */
  readonly isOfSeveralBackups: boolean;
  /** The server's time; ms since 1970. */
  readonly now: number;
}

/** Finds the returning messages for which the stream has room. The oldest give way. Throws what reading throws. */
export async function withinLimits(
  stream: LimitsCase,
): Promise<{ readonly returning: SequenceRanges; readonly removed: readonly RemovedAgain[] }> {
  const { config, staying } = stream;
  let { returning } = stream;
  const removed: RemovedAgain[] = [];
  const limits: Record<RemovedAgain["limit"], () => Promise<SequenceRanges> | SequenceRanges> = {
    max_age: () => overAge({ ...stream, returning }),
    ttl: () => expired({ ...stream, returning }),
    max_msgs_per_subject: () => overSubjectLimit({ ...stream, returning }),
    max_msgs: () => oldest(returning, returning.count + staying.count - limitOf(config.max_msgs)),
    max_bytes: () => overBytes({ ...stream, returning }),
  };
  for (const limit of Object.keys(limits) as RemovedAgain["limit"][]) {
    if (returning.count === 0) break;
    const gone = (await limits[limit]()).intersection(returning);
    const { count, first, last } = gone;
    returning = returning.difference(gone);
    if (count === 0) continue;
    const limitsSize = limit === "max_msgs" || limit === "max_bytes";
    const displaced = limitsSize ? Math.min(count, await countOlder(stream, returning.union(staying), gone)) : 0;
    const span = { limit, messages: count, firstSequence: first, lastSequence: last };
    removed.push(displaced > 0 ? { ...span, displaced } : span);
  }
  return { returning, removed };
}

/** How many of the `kept` messages are older than the newest one that is `gone`. */
async function countOlder(
  { timesAscend, read }: LimitsCase,
  kept: SequenceRanges,
  gone: SequenceRanges,
): Promise<number> {
  if (timesAscend) return kept.countUpTo(gone.last);
  const readTimes = (only: SequenceRanges, take: (time: bigint) => void): Promise<void> =>
    read(only, ({ rows, count }) => rows.timestamp.subarray(0, count).forEach(take));
  let newestGone = 0n;
  await readTimes(gone, (time) => {
    if (time > newestGone) newestGone = time;
  });
  let olderCount = 0;
  await readTimes(kept, (time) => {
    if (time < newestGone) olderCount++;
  });
  // A restore by publishing gives old messages new times, so their sequences count too.
  return Math.max(olderCount, kept.countUpTo(gone.last));
}

/** How many lost messages stay out only because older ones take their room. Pure. */
export const sumDisplaced = (removed: readonly RemovedAgain[]): number =>
  removed.reduce((sum, { displaced = 0 }) => sum + displaced, 0);

const nanoseconds = (ms: number): bigint => BigInt(Math.round(ms)) * 1_000_000n;

async function overAge({ config, returning, firstSince, read, now }: LimitsCase): Promise<SequenceRanges> {
  const found = new SequenceRanges();
  if (!Number.isFinite(limitOf(config.max_age))) return found;
  const oldestAllowed = nanoseconds(now) - BigInt(config.max_age ?? 0);
  const young = await firstSince(oldestAllowed);
  // The search assumes that times ascend, which they need not after an earlier merge. So each message is checked.
  await read(young === undefined ? returning : returning.upTo(young - 1), ({ rows, count }) => {
    for (let row = 0; row < count; row++)
      if ((rows.timestamp[row] as bigint) < oldestAllowed) found.append(rows.sequence[row] as number);
  });
  return found;
}

async function expired({ config, returning, read, now }: LimitsCase): Promise<SequenceRanges> {
  const found = new SequenceRanges();
  if (config.allow_msg_ttl !== true) return found;
  await read(returning, (batch) => {
    for (const { sequence, time, headers } of messagesOf(batch)) {
      const ttl = messageTtl(headers);
      if (typeof ttl === "bigint" && time + ttl <= nanoseconds(now)) found.append(sequence);
    }
  });
  return found;
}

async function overSubjectLimit(stream: LimitsCase): Promise<SequenceRanges> {
  const { returning, isOfSeveralBackups } = stream;
  const byReturning = isOfSeveralBackups ? await replacedByReturning(stream) : new SequenceRanges();
  return byReturning.union(await overwrittenByStaying({ ...stream, returning: returning.difference(byReturning) }));
}

/**
 * Finds the returning messages that a later one has rolled up, and the old names of renamed objects. Those would share
 * their chunks with the new names, so a client that deleted one name would destroy both.
 */
async function replacedByReturning({ config, returning, read }: LimitsCase): Promise<SequenceRanges> {
  const onlyRollups = { ...config, max_msgs_per_subject: -1 };
  const rolledUp = await overwritten({ config: onlyRollups, live: returning, added: returning, gone: returning, read });
  // No purge reaches a mirror, so it has always had both names.
  if (bucketKind(config) !== "objects" || config.mirror) return rolledUp;
  const names = new FormerNames();
  await read(returning.difference(rolledUp), names.add, { subjects: [allObjectMetadata] });
  return rolledUp.union(names.renamedAfter(0));
}

async function overwrittenByStaying({ config, returning, staying, read }: LimitsCase): Promise<SequenceRanges> {
  let vanished = 0;
  const counted: LimitsCase["read"] = (only, take) => {
    if (only === staying) vanished = staying.count;
    return read(only, (batch) => {
      if (only === staying) vanished -= batch.count;
      take(batch);
    });
  };
  const found = await overwritten({
    config,
    live: returning.union(staying),
    added: staying,
    gone: returning,
    read: counted,
  });
  // Live messages that are replaced while they are read leave room that is not there.
  return returning.difference(found).count <= vanished ? returning : found;
}

async function overBytes({
  config,
  returning,
  returningBytes,
  stayingBytes,
  read,
}: LimitsCase): Promise<SequenceRanges> {
  const found = new SequenceRanges();
  let excess = stayingBytes - limitOf(config.max_bytes);
  // The estimate is rough.
  if (excess + 4 * returningBytes < 0) return found;
  await read(returning, (batch) => {
    for (let row = 0; row < batch.count; row++) excess += storedBytes(batch, row, config);
  });
  if (excess <= 0) return found;
  await read(returning, (batch) => {
    for (let row = 0; row < batch.count && excess > 0; row++) {
      excess -= storedBytes(batch, row, config);
      found.append(batch.rows.sequence[row] as number);
    }
  });
  return found;
}
