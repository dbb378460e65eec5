import { isMqttStream } from "../../jetstream/mqtt-streams.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import { LossReader } from "../../repository/losses/read-losses.ts";
import type { Repository } from "../../repository/repository.ts";
import { keyOf, readUndamaged } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { type StreamEntry, wasPresent } from "../../repository/snapshots/snapshot.ts";
import { newestTime } from "../../time/newest-time.ts";
import { Accidents } from "../choose/find-accidents.ts";
import type { RestoreJob } from "../job/restore-job.ts";

/** The last loss of one of MQTT's streams. Times are RFC 3339. */
export interface MqttLoss {
  readonly stream: string;
  /** A killed merge has left the stream blocked or missing. */
  readonly isUnfinished: boolean;
  /** When a backup last saw the stream without the loss. */
  readonly notBefore: string;
  /** When the run began that saw the loss. Undefined: none has. */
  readonly seenAt?: string | undefined;
}

/** The losses that `relight undo` lists. Throws the errors of repository and API. */
export async function findMqttLosses({ log, session }: RestoreJob): Promise<readonly MqttLoss[]> {
  const repository = log.ownRepository;
  if (!repository) return [];
  const { streams: accidents } = await (await Accidents.open(repository, session)).all(isMqttStream);
  const entries = await newestEntries(repository);
  const losses = new LossReader(repository);
  const newestPerStream = accidents.filter(({ stream }, index) => stream !== accidents[index - 1]?.stream);
  return await Array.fromAsync(newestPerStream, async ({ account, stream, kind, backup, states }) => {
    const lastEntry = entries.get(keyOf({ account, stream })) as StreamEntry;
    const interval = await losses.timesAround(lastEntry, states[0]?.entry.takenAt ?? backup, backup);
    // Use the start of the run that detected the loss. The streams that it read earlier may already be affected too.
    const run = interval.seenAt === undefined ? undefined : await snapshotFrom(repository, lastEntry, interval.seenAt);
    const notBefore = newestTime([backup, interval.notBefore]);
    const seenAt = run?.snapshot?.started ?? interval.seenAt;
    return { stream, isUnfinished: kind === "unfinished", notBefore, seenAt };
  });
}

/** The last time at which a backup saw one of the streams, before any of them had its loss. Pure. */
export function timeBeforeLosses(losses: readonly MqttLoss[]): string | undefined {
  const precedesAllLosses = (time: string): boolean =>
    losses.every(({ seenAt }) => seenAt === undefined || time < seenAt);
  const times = losses.map(({ notBefore }) => notBefore).sort();
  return times.findLast(precedesAllLosses) ?? times[0];
}

/**
 * The argument of `relight restore` that selects the state at `time`. A run reads streams sequentially, so the time of
 * one stream's backup would select an older backup of the next. In that case the snapshot is named instead. Throws
 * store errors.
 */
export async function wholeBackupAt(repository: Repository, entry: StreamEntry, time: string): Promise<string> {
  const { name, snapshot } = (await snapshotFrom(repository, entry, time)) ?? {};
  const { streams = [] } = snapshot ?? {};
  const mqttEntries = streams.filter(({ account, stream }) => account === entry.account && isMqttStream(stream));
  if (!name || !mqttEntries.some((listed) => listed.takenAt === time && wasPresent(listed))) return time;
  // Other shards have the other streams.
  return name.shard ? name.time.toISOString() : name.id;
}

/** The first snapshot of the stream's shard that was written at that time or later. */
async function snapshotFrom(repository: Repository, entry: StreamEntry, time: string) {
  const names = await repository.snapshots();
  const name = names.find((candidate) => candidate.time.toISOString() >= time && isInShard(entry, candidate.shard));
  return name && { name, snapshot: await readUndamaged(repository, name) };
}
