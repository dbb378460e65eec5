import { canLosePosition } from "../../backup/loss/consumer-state-loss.ts";
import { progressOf } from "../../backup/loss/former-consumers.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { isKnown, isUnknown, type Known, type Unknown } from "../state/known.ts";
import type { ObservedConsumer, StreamSettings } from "../state/observed-stream.ts";
import { askConsumer, fetchConsumerNames } from "./account-view.ts";
import { describeGroup, type Testimony } from "./describe-group.ts";
import type { StreamReplica } from "./describe-stream.ts";
import type { ConsumerDetail, GroupAnswer } from "./server-answers.ts";

/** Consumers asked at a time. Those on a dead server are waited for together. */
const concurrency = 128;

/** What one server, or the account, reports of a consumer. */
export interface ConsumerTestimony {
  /** Empty: the server that answered did not give its name. */
  readonly server: string;
  readonly detail: ConsumerDetail;
}

export interface ConsumersQuestion {
  readonly stream: string;
  readonly settings: Known<StreamSettings>;
  readonly replicas: Known<readonly StreamReplica[]>;
  /** The leader of the stream. A standalone server names no leader for consumers, so this one is used. */
  readonly home: string | undefined;
  /** Undefined: there is no credential of this account. */
  readonly api: JetStreamApi | undefined;
  /** False: the stream reports no consumers, so their names need not be asked for. */
  readonly mayHaveSome: boolean;
  readonly timeoutMs: number;
}

/**
 * The consumers of a stream: their names from its account, and their state from the servers with its replicas. If those
 * do not know a consumer's leader, the consumer itself is asked. Consumers on dead servers are included as unknown.
 */
export async function describeConsumers(question: ConsumersQuestion): Promise<Known<readonly ObservedConsumer[]>> {
  const { stream, replicas, api, mayHaveSome, timeoutMs } = question;
  const told = testimoniesByName(isKnown(replicas) ? replicas : []);
  const local = [...told.keys()];
  if (!mayHaveSome && local.length === 0) return [];
  const names = api ? await fetchConsumerNames(api, stream, timeoutMs) : { unseen: "no-account-credential" as const };
  if (isUnknown(names) && local.length === 0) return names;
  const all = [...new Set([...(isKnown(names) ? names : []), ...local])].sort();
  const byName = new Map<string, ObservedConsumer>();
  await inParallel(all, concurrency, async (name) => {
    const observed = await describeOrAsk(question, name, told.get(name) ?? []);
    if (observed) byName.set(name, observed);
  });
  return all.flatMap((name) => byName.get(name) ?? []);
}

/** Undefined: the consumer was deleted in the meantime. */
async function describeOrAsk(
  { stream, settings, replicas, home, api, timeoutMs }: ConsumersQuestion,
  name: string,
  own: readonly ConsumerTestimony[],
): Promise<ObservedConsumer | undefined> {
  const streamConfig = isKnown(replicas) ? replicas.find(({ detail }) => detail.config)?.detail.config : undefined;
  const observed = toObservedConsumer(name, settings, own, { unseen: "no-answer" }, streamConfig);
  if (!api || (isKnown(observed.leader) && observed.leader !== null)) return observed;
  const info = await askConsumer(api, stream, name, timeoutMs);
  if (info === undefined) return undefined;
  if (isUnknown(info)) return own.length > 0 ? observed : toObservedConsumer(name, settings, [], info);
  return toObservedConsumer(name, settings, [testimonyOf(info, home), ...own], { unseen: "no-answer" }, streamConfig);
}

function testimoniesByName(replicas: readonly StreamReplica[]): Map<string, ConsumerTestimony[]> {
  const told = new Map<string, ConsumerTestimony[]>();
  for (const { server, detail } of replicas) {
    for (const consumer of detail.consumer_detail ?? []) {
      const own = told.get(consumer.name) ?? [];
      own.push({ server, detail: consumer });
      told.set(consumer.name, own);
    }
  }
  return told;
}

/** Only a standalone server answers without a cluster section, and it has all consumers itself. */
function testimonyOf(info: ConsumerInfo, home = ""): ConsumerTestimony {
  if (!info.cluster) return { server: home, detail: { ...info, cluster: null } };
  const cluster = info.cluster as GroupAnswer;
  return { server: cluster.leader ?? cluster.replicas?.[0]?.name ?? "", detail: { ...info, cluster } };
}

/** Puts a consumer together from the reports of it. `why`: used for what nobody reported. */
export function toObservedConsumer(
  name: string,
  settings: Known<StreamSettings>,
  told: readonly ConsumerTestimony[],
  why: Unknown,
  streamConfig?: StreamConfig | null,
): ObservedConsumer {
  const testimonies = told
    .filter(({ server }) => server !== "")
    .map(({ server, detail }): Testimony => ({ server, group: detail.cluster ?? { leader: server } }));
  const group = describeGroup(testimonies);
  const spoken = told.length > 0;
  const config = told.find(({ detail }) => detail.config)?.detail.config;
  // Only the leader knows the position of a consumer. A follower may still report 0.
  const leader = told.find(({ server }) => server === group.leader)?.detail;
  const notTold: Unknown = spoken ? { unseen: "not-told", detail: "the consumer has no leader" } : why;
  const ownReplicas = Number(config?.num_replicas ?? 0);
  return {
    name,
    durable: config ? Boolean(config.durable_name) : why,
    replicas: config && ownReplicas > 0 ? ownReplicas : isKnown(settings) && config ? settings.replicas : why,
    storage: config
      ? config.mem_storage || (isKnown(settings) && settings.storage === "memory")
        ? "memory"
        : "file"
      : why,
    ackPolicy: config ? String(config.ack_policy ?? "none") : why,
    // An answer without a server name tells neither who leads nor that nobody does.
    leader: testimonies.length > 0 ? group.leader : spoken ? { unseen: "not-told" } : why,
    peers: spoken ? group.peers : why,
    delivered: leader?.delivered?.stream_seq ?? notTold,
    ackFloor: leader?.ack_floor?.stream_seq ?? notTold,
    ackPending: leader?.num_ack_pending ?? notTold,
    ...(leader && streamConfig && describeProgress(leader, streamConfig)),
  };
}

function describeProgress(detail: ConsumerDetail, stream: StreamConfig): Pick<ObservedConsumer, "progress"> {
  const { config, created, delivered, ack_floor, num_ack_pending = 0 } = detail;
  if (!config || !created || !delivered || !ack_floor || !canLosePosition(config, stream)) return {};
  return { progress: progressOf({ config, created, delivered, ack_floor, num_ack_pending }, stream) };
}
