import { ignoring } from "../../../errors.ts";
import type { ConsumerInfo, StreamConfig } from "../../../jetstream/api-types.ts";
import type { ConsumerList, JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../../jetstream/leader-response.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { until } from "../../../system/until.ts";
import type { Fault } from "../../plan/fault.ts";
import type { CodedRemark } from "../../plan/remarks.ts";
import { awaitConsumers } from "../await-consumers.ts";
import { hasReplicas } from "../scale-up.ts";
import {
  awaitsSnapshotNote,
  hasLogEntries,
  hasLostPosition,
  hasPositionToLose,
  hasReceivedAcks,
  logsEmptyAcks,
  lostPositionFault,
  needsStepDownNote,
} from "./classify-positions.ts";
import { fillRaftLogs } from "./fill-raft-log.ts";

const concurrency = 16;
/** How often to try another leader if the new one lacks the position. */
const maxRetries = 3;
/** A group may elect the same leader again, which looks like a step-down that has not happened yet. */
const sameLeaderMs = 1_000;
/** No later run repeats this work, and a cancellation may be the cause of a rollback. So it gets this long in any case. */
const graceMs = 5_000;

export interface PositionRisks {
  readonly remarks: readonly CodedRemark[];
  readonly faults: readonly Fault[];
}

/**
 * Gets the positions of a restored stream's consumers into their own Raft groups, and returns the risks that remain.
 * Throws what the API throws.
 *
 * A restore sends a position only in the meta group's log, and the next meta snapshot drops it. A server that joins
 * empty then learns it only from a snapshot of the consumer's group. Without one, the consumer starts over, or skips its
 * backlog, when that replica becomes its leader.
 *
 * Empty acks force the snapshot at once. Where they cannot, a timer takes it within 3 minutes. Before 2.15 that timer
 * skips a log with only one entry, so an idle consumer needs a step-down, whose election adds the second.
 *
 * `mayStepDown` must be false while replicas are behind, because a leader without the messages delivers nothing.
 */
export async function persistPositions(
  cancellable: Context,
  api: JetStreamApi,
  config: StreamConfig,
  { mayStepDown }: { readonly mayStepDown: boolean },
): Promise<PositionRisks> {
  const stream = config.name;
  const context = uncancelled(cancellable);
  const graceEnd = clockOf(context).monotonic() + graceMs;
  const shouldStop = (): boolean => cancellable.signal?.aborted === true && clockOf(context).monotonic() > graceEnd;
  const { ready, unready } = await listWithReplicas(context, api, config);
  const exposed = ready.filter(hasPositionToLose);

  const answered = await fillRaftLogs(api, stream, namesOf(exposed.filter(logsEmptyAcks)), shouldStop);
  const afterAcks = answered.size > 0 ? await listByName(api, stream) : byName(exposed);
  const remaining = exposed.flatMap((before) => {
    const after = afterAcks.get(before.name);
    const isPersisted = after !== undefined && answered.has(before.name) && hasReceivedAcks(before, after);
    return isPersisted ? [] : [after ?? before];
  });

  const idle = remaining.filter((consumer) => !hasLogEntries(consumer));
  const steppedDown = mayStepDown && !shouldStop() ? await stepDown(context, api, stream, idle) : [];
  const { verified, faults } = await verifyPositions(context, api, stream, steppedDown);

  const awaitingSnapshot = [...remaining.filter(hasLogEntries), ...verified];
  const needingStepDown = [...unready, ...idle.filter((consumer) => !verified.includes(consumer))];
  const remarks = [
    ...(awaitingSnapshot.length > 0 ? [awaitsSnapshotNote(awaitingSnapshot)] : []),
    ...(needingStepDown.length > 0 ? [needsStepDownNote(stream, needingStepDown)] : []),
  ];
  return { remarks, faults };
}

const namesOf = (consumers: readonly ConsumerInfo[]): string[] => consumers.map(({ name }) => name);

const byName = (consumers: readonly ConsumerInfo[]): ReadonlyMap<string, ConsumerInfo> =>
  new Map(consumers.map((consumer) => [consumer.name, consumer]));

async function listByName(api: JetStreamApi, stream: string): Promise<ReadonlyMap<string, ConsumerInfo>> {
  return byName((await api.consumers(stream)).consumers.filter(isLeaderResponse));
}

/** After a scale-up, consumers get their replicas later than the stream. An ephemeral one may keep a single replica. */
async function listWithReplicas(
  context: Context,
  api: JetStreamApi,
  config: StreamConfig,
): Promise<{ readonly ready: readonly ConsumerInfo[]; readonly unready: readonly { readonly name: string }[] }> {
  const isReady = (consumer: ConsumerInfo): boolean => !consumer.config.durable_name || hasReplicas(consumer, config);
  const areReady = ({ consumers }: ConsumerList): boolean => consumers.every(isReady);
  const { consumers, missing } = await until(context, timings.stepDown, () => api.consumers(config.name), areReady);
  const unready = [...missing.map((name) => ({ name })), ...consumers.filter((consumer) => !isReady(consumer))];
  return { ready: consumers.filter(isReady), unready };
}

/** Returns the consumers whose leader has stepped down, after a wait for their next leader. */
async function stepDown(
  context: Context,
  api: JetStreamApi,
  stream: string,
  consumers: readonly ConsumerInfo[],
): Promise<ConsumerInfo[]> {
  const formerLeaders = new Map<string, string | undefined>();
  await inParallel(consumers, concurrency, async ({ name, cluster }) => {
    const response = await api.request(`CONSUMER.LEADER.STEPDOWN.${stream}.${name}`).catch(ignoring());
    if (response) formerLeaders.set(name, cluster?.leader);
  });
  await awaitConsumers(context, api, {
    stream,
    names: [...formerLeaders.keys()],
    withinMs: timings.twoElections.withinMs,
    isReady: (info, waitedMs) =>
      isLeaderResponse(info) && (info.cluster?.leader !== formerLeaders.get(info.name) || waitedMs > sameLeaderMs),
  });
  return consumers.filter(({ name }) => formerLeaders.has(name));
}

/** Compares the new leaders' positions with the former ones. A consumer that does not answer is not verified. */
async function verifyPositions(
  context: Context,
  api: JetStreamApi,
  stream: string,
  consumers: readonly ConsumerInfo[],
): Promise<{ readonly verified: readonly ConsumerInfo[]; readonly faults: readonly Fault[] }> {
  if (consumers.length === 0) return { verified: [], faults: [] };
  for (let retries = 0; ; retries++) {
    const current = await listByName(api, stream);
    const { first_seq } = (await api.streamInfo(stream)).state;
    const verified: ConsumerInfo[] = [];
    const lost: { readonly before: ConsumerInfo; readonly after: ConsumerInfo }[] = [];
    for (const before of consumers) {
      const after = current.get(before.name);
      if (after && hasLostPosition(before, after, first_seq)) lost.push({ before, after });
      else if (after) verified.push(before);
    }
    if (lost.length === 0 || retries === maxRetries)
      return { verified, faults: lost.map(({ before, after }) => lostPositionFault(before, after)) };
    const wrongLeaders = lost.map(({ after }) => after);
    await stepDown(context, api, stream, wrongLeaders);
  }
}
