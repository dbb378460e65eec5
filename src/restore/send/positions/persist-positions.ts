import { ignoring } from "../../../errors.ts";
import type { ConsumerInfo, StreamConfig } from "../../../jetstream/api-types.ts";
import type { ConsumerList, JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../../jetstream/leader-response.ts";
import { timings } from "../../../jetstream/timings.ts";
import { type Context, clockOf, uncancelled } from "../../../system/context.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { until } from "../../../system/until.ts";
import type { Fault } from "../../plan/fault.ts";
import { awaitConsumers } from "../await-consumers.ts";
import { hasReplicas } from "../scale-up.ts";
import {
  hasLogEntries,
  hasLostPosition,
  hasPositionToLose,
  hasReceivedAcks,
  logsEmptyAcks,
  lostPositionFault,
  type Named,
  takesVoidPulls,
  wasCreatedReplicated,
} from "./classify-positions.ts";
import { fillRaftLogs } from "./fill-raft-log.ts";
import { sendVoidPulls } from "./send-void-pulls.ts";

const concurrency = 16;
/** How often to try another leader if the new one lacks the position. */
const maxRetries = 3;
/** A group may elect the same leader again, which looks like a step-down that has not happened yet. */
const sameLeaderMs = 1_000;
/** No later run repeats this work, and a cancellation may be the cause of a rollback. So it gets this long in any case. */
const graceMs = 5_000;

export interface PositionRisks {
  /** The consumers whose next periodic snapshot will have the position. */
  readonly awaitingSnapshot: Named;
  /** Those that may never get a snapshot while they are idle. */
  readonly needingStepDown: Named;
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
 * Empty acks or void pulls force the snapshot at once. Where they cannot, a timer takes it within 3 minutes. Before 2.15 that timer
 * skips a log with only one entry, so an idle consumer needs a step-down, whose election adds the second.
 *
 * `mayStepDown` must be false while replicas are behind, because a leader without the messages delivers nothing.
 * `only` selects consumers by name.
 */
export async function persistPositions(
  cancellable: Context,
  api: JetStreamApi,
  config: StreamConfig,
  { mayStepDown, only }: { readonly mayStepDown: boolean; readonly only?: ReadonlySet<string> | undefined },
): Promise<PositionRisks> {
  const stream = config.name;
  const context = uncancelled(cancellable);
  const graceEnd = clockOf(context).monotonic() + graceMs;
  const shouldStop = (): boolean => cancellable.signal?.aborted === true && clockOf(context).monotonic() > graceEnd;
  const { ready, unready } = await listWithReplicas(context, api, config);
  const isSelected = ({ name }: Named[number]): boolean => only?.has(name) ?? true;
  const exposed = ready.filter(isSelected).filter(hasPositionToLose);

  const answered = await fillRaftLogs(api, stream, namesOf(exposed.filter(logsEmptyAcks)), shouldStop);
  const afterAcks = answered.size > 0 ? await listByName(api, stream) : byName(exposed);
  const unacked = exposed.flatMap((before) => {
    const after = afterAcks.get(before.name);
    const isPersisted = after !== undefined && answered.has(before.name) && hasReceivedAcks(before, after);
    return isPersisted ? [] : [after ?? before];
  });

  const pulled = await persistByPulls(api, stream, unacked.filter(wasCreatedReplicated), shouldStop);
  const remaining = unacked.filter(({ name }) => !pulled.has(name));

  const idle = remaining.filter((consumer) => !hasLogEntries(consumer));
  const steppedDown = mayStepDown && !shouldStop() ? await stepDown(context, api, stream, idle) : [];
  const { verified, faults } = await verifyPositions(context, api, stream, steppedDown);
  const pulledLater = await persistByPulls(api, stream, verified, shouldStop);

  const awaitingSnapshot = [
    ...remaining.filter(hasLogEntries),
    ...verified.filter(({ name }) => !pulledLater.has(name)),
  ];
  const needingStepDown = [...unready.filter(isSelected), ...idle.filter((consumer) => !verified.includes(consumer))];
  return { awaitingSnapshot, needingStepDown, faults };
}

/** Returns the consumers that have a snapshot now. Their leaders must have been elected by their Raft groups. */
async function persistByPulls(
  api: JetStreamApi,
  stream: string,
  consumers: readonly ConsumerInfo[],
  shouldStop: () => boolean,
): Promise<ReadonlySet<string>> {
  if (!consumers.some(takesVoidPulls)) return new Set();
  const before = await listByName(api, stream);
  const eligible = consumers.flatMap(({ name }) => before.get(name) ?? []).filter(takesVoidPulls);
  const pulled = await sendVoidPulls(api, stream, namesOf(eligible), shouldStop);
  const after = await listByName(api, stream);
  // A new leader may have missed some of the pulls.
  return new Set([...pulled].filter((name) => after.get(name)?.cluster?.leader === before.get(name)?.cluster?.leader));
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
