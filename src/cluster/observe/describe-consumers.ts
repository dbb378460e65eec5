import { canLosePosition } from "../../backup/loss/consumer-state-loss.ts";
import { progressOf } from "../../backup/loss/former-consumers.ts";
import type { ConsumerConfig, ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { isKnown, isUnknown, type Known, type Unknown } from "../state/known.ts";
import type { ObservedConsumer, StreamSettings } from "../state/observed-stream.ts";
import { askConsumer, fetchConsumerNames } from "./account-view.ts";
import { describeGroup, type MemberReport } from "./describe-group.ts";
import type { StreamReplica } from "./describe-stream.ts";
import type { ConsumerDetail, GroupAnswer } from "./server-answers.ts";

/** Consumers asked at a time. Those on a dead server are waited for together. */
const concurrency = 128;

const notFound: Unknown = { unseen: "refused", detail: "consumer not found" };

/** What one server, or the account, reports of a consumer. */
export interface ConsumerReport {
  /** Empty: the server that answered did not give its name. */
  readonly server: string;
  readonly detail: ConsumerDetail;
}

export interface ConsumerQuery {
  readonly stream: string;
  readonly settings: Known<StreamSettings>;
  readonly replicas: Known<readonly StreamReplica[]>;
  /** The leader of the stream. A standalone server names no leader for consumers, so this one is used. */
  readonly streamLeader: string | undefined;
  /** Undefined: there is no credential of this account. */
  readonly api: JetStreamApi | undefined;
  /** False: the stream reports no consumers, so their names need not be asked for. */
  readonly mayHaveConsumers: boolean;
  readonly timeoutMs: number;
}

/**
 * The consumers of a stream: their names from its account, and their state from the servers with its replicas. If those
 * do not know a consumer's leader, the consumer itself is asked. Consumers on dead servers are included as unknown.
 */
export async function describeConsumers(query: ConsumerQuery): Promise<Known<readonly ObservedConsumer[]>> {
  const { stream, replicas, api, mayHaveConsumers, timeoutMs } = query;
  const reportsByName = groupReportsByName(isKnown(replicas) ? replicas : []);
  const reportedNames = [...reportsByName.keys()];
  if (!mayHaveConsumers && reportedNames.length === 0) return [];
  const names = api ? await fetchConsumerNames(api, stream, timeoutMs) : { unseen: "no-account-credential" as const };
  if (isUnknown(names) && reportedNames.length === 0) return names;
  const allNames = [...new Set([...(isKnown(names) ? names : []), ...reportedNames])].sort();
  const byName = new Map<string, ObservedConsumer>();
  await inParallel(allNames, concurrency, async (name) => {
    const observed = await describeOrAsk(query, name, reportsByName.get(name) ?? []);
    if (observed) byName.set(name, observed);
  });
  return allNames.flatMap((name) => byName.get(name) ?? []);
}

/** Undefined: the consumer was deleted in the meantime. */
async function describeOrAsk(
  { stream, settings, replicas, streamLeader, api, timeoutMs }: ConsumerQuery,
  name: string,
  reports: readonly ConsumerReport[],
): Promise<ObservedConsumer | undefined> {
  const streamConfig = isKnown(replicas) ? replicas.find(({ detail }) => detail.config)?.detail.config : undefined;
  const observed = toObservedConsumer(name, settings, reports, { unseen: "no-answer" }, streamConfig);
  if (!api || (isKnown(observed.leader) && observed.leader !== null)) return observed;
  const info = await askConsumer(api, stream, name, timeoutMs);
  if (info === "deleted") return undefined;
  if ((info === "not-found" || isUnknown(info)) && reports.length > 0) return observed;
  if (info === "not-found") return { ...toObservedConsumer(name, settings, [], notFound), isNotFound: true };
  if (isUnknown(info)) return toObservedConsumer(name, settings, [], info);
  return toObservedConsumer(
    name,
    settings,
    [reportFromInfo(info, streamLeader), ...reports],
    { unseen: "no-answer" },
    streamConfig,
  );
}

function groupReportsByName(replicas: readonly StreamReplica[]): Map<string, ConsumerReport[]> {
  const reportsByName = new Map<string, ConsumerReport[]>();
  for (const { server, detail } of replicas) {
    for (const consumer of detail.consumer_detail ?? []) {
      const reports = reportsByName.get(consumer.name) ?? [];
      reports.push({ server, detail: consumer });
      reportsByName.set(consumer.name, reports);
    }
  }
  return reportsByName;
}

/** Only a standalone server answers without a cluster section, and it has all consumers itself. */
function reportFromInfo(info: ConsumerInfo, streamLeader = ""): ConsumerReport {
  if (!info.cluster) return { server: streamLeader, detail: { ...info, cluster: null } };
  const cluster = info.cluster as GroupAnswer;
  return { server: cluster.leader ?? cluster.replicas?.[0]?.name ?? "", detail: { ...info, cluster } };
}

/** Puts a consumer together from the reports of it. `unreported`: used for what nobody reported. */
export function toObservedConsumer(
  name: string,
  settings: Known<StreamSettings>,
  reports: readonly ConsumerReport[],
  unreported: Unknown,
  streamConfig?: StreamConfig | null,
): ObservedConsumer {
  const groupReports = reports
    .filter(({ server }) => server !== "")
    .map(({ server, detail }): MemberReport => ({ server, group: detail.cluster ?? { leader: server } }));
  const group = describeGroup(groupReports);
  const isReported = reports.length > 0;
  const config = reports.find(({ detail }) => detail.config)?.detail.config;
  // Only the leader knows the position of a consumer. A follower may still report 0.
  const leader = reports.find(({ server }) => server === group.leader)?.detail;
  const unknownPosition: Unknown = isReported
    ? { unseen: "not-told", detail: "the consumer has no leader" }
    : unreported;
  // A response without a server name says neither who leads nor that nobody does.
  const unknownLeader: Unknown = isReported ? { unseen: "not-told" } : unreported;
  return {
    name,
    durable: config ? Boolean(config.durable_name) : unreported,
    replicas: config ? (effectiveReplicas(config, settings) ?? unreported) : unreported,
    ...(Number(config?.num_replicas ?? 0) > 0 && { setsReplicas: true }),
    storage: config ? effectiveStorage(config, settings) : unreported,
    ackPolicy: config ? String(config.ack_policy ?? "none") : unreported,
    leader: groupReports.length > 0 ? group.leader : unknownLeader,
    peers: isReported ? group.peers : unreported,
    delivered: leader?.delivered?.stream_seq ?? unknownPosition,
    ackFloor: leader?.ack_floor?.stream_seq ?? unknownPosition,
    ackPending: leader?.num_ack_pending ?? unknownPosition,
    ...(leader && streamConfig && describeProgress(leader, streamConfig)),
  };
}

function describeProgress(detail: ConsumerDetail, stream: StreamConfig): Pick<ObservedConsumer, "progress"> {
  const { config, created, delivered, ack_floor, num_ack_pending = 0 } = detail;
  if (!config || !created || !delivered || !ack_floor || !canLosePosition(config, stream)) return {};
  return { progress: progressOf({ config, created, delivered, ack_floor, num_ack_pending }, stream) };
}

/** A consumer without a replica count inherits that of its stream. */
function effectiveReplicas(config: ConsumerConfig, stream: Known<StreamSettings>): number | undefined {
  const configured = Number(config.num_replicas ?? 0);
  if (configured > 0) return configured;
  return isKnown(stream) ? stream.replicas : undefined;
}

function effectiveStorage(config: ConsumerConfig, stream: Known<StreamSettings>): "file" | "memory" {
  const isStreamInMemory = isKnown(stream) && stream.storage === "memory";
  return config.mem_storage || isStreamInMemory ? "memory" : "file";
}
