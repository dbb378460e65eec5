import { nuid } from "@nats-io/nats-core";
import { asRelightError, ignoring, isRelightError, RelightError } from "../../errors.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";
import type { ConsumerInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { isLeaderResponse } from "../../jetstream/leader-response.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { holderOf } from "../../jetstream/name-holder.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { retryUntilFound } from "../../jetstream/retry-until-found.ts";
import type { Session } from "../../jetstream/session.ts";
import { timings } from "../../jetstream/timings.ts";
import { mayStraddle215, versionRules } from "../../jetstream/version-rules.ts";
import { type Context, uncancelled } from "../../system/context.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { nameList } from "../../text/text.ts";
import { limitRefusals } from "../plan/account-limits.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { lateConsumers } from "../plan/interest-last.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { awaitQuorum, mergeWait } from "../plan/replicas-behind.ts";
import { awaitConsumers } from "./await-consumers.ts";

const concurrency = 16;

/**
 * Returns the configuration with one replica. Returns `config` itself if that gains nothing or is not allowed.
 *
 * Followers have the empty stream while the archive arrives, so applications can create their consumers there. Such a
 * consumer repeats or skips messages: 2.15 drops its restored position, and older servers leave it two leaders.
 * A single replica has no stream until it has the archive. Source: nats-server `server/jetstream_cluster.go`.
 */
export function withOneReplica(
  { facts, target: { account, version } }: PreparedRestore,
  config: StreamConfig,
): StreamConfig {
  if ((config.num_replicas ?? 1) === 1 || facts.consumers.length === 0) return config;
  // The new replicas of a queue wait 10 s for its consumers on 2.15. Older servers stop answering updates.
  if (removesAcknowledged(config)) return config;
  // Adding the replicas could stop a mirror or a source.
  if (versionRules(version).scaleUpStopsCopies && configuredOrigins(config).length > 0) return config;
  // The stream might stay at one replica.
  if (mayStraddle215(version)) return config;
  const single = { ...config, num_replicas: 1 };
  if (account.tiers && limitRefusals(single, facts, account, undefined).length > 0) return config;
  // After a kill, something must tell that the stream is incomplete.
  return holderOf({ config }).stage ? single : { ...single, description: interimNames.description(nuid.next()) };
}

/** Returns the plan's changes of consumers. No consumer keeps more replicas than `sent` has. Pure. */
export function consumerChanges({ plan, facts }: PreparedRestore, sent: StreamConfig): readonly ConsumerChange[] {
  const changes = new Map(plan.consumerEdit.change.map((one) => [one.name, one]));
  for (const { name, config } of facts.consumers) {
    const change = changes.get(name);
    if (Number(config.num_replicas) > (sent.num_replicas ?? 1))
      changes.set(name, { ...change, name, fields: { ...change?.fields, num_replicas: 0 } });
  }
  return [...changes.values()];
}

/**
 * Gives a stream of {@link withOneReplica} and its consumers their replicas. Throws what the API throws, with `isScaleUp`
 * in the context if one of them did not get them.
 */
export async function scaleUp(
  session: Session,
  prepared: PreparedRestore,
  config: StreamConfig,
  context: Context = {},
): Promise<void> {
  const { api } = session;
  const { plan, facts } = prepared;
  const late = lateConsumers(prepared);
  const durables = facts.consumers.filter(
    (one) => one.config.durable_name && plan.expected.consumers.includes(one.name) && !late.includes(one),
  );
  // The cluster scales only consumers that it has assigned.
  await awaitConsumers(uncancelled(context), api, {
    stream: config.name,
    names: namesOf(durables),
    withinMs: timings.assignment.withinMs,
    isReady: async ({ name, cluster, config: own }, waitedMs) => {
      // An application has created it before the stream was there. An update starts it, at the restored position.
      if (!cluster?.leader && waitedMs > 40) await updateConsumer(api, config.name, name, own).catch(() => {});
      return Boolean(cluster?.leader);
    },
  });
  await addReplicas(session, config, facts.decodedBytes, context).catch((thrown: unknown) => {
    const { code, message, context: details, hint } = asRelightError(thrown);
    throw new RelightError(code, message, { cause: thrown, context: { ...details, isScaleUp: true }, hint });
  });
  const explicit = durables.filter((one) => Number(one.config.num_replicas) > 1);
  await inParallel(explicit, concurrency, (one) =>
    updateConsumer(api, config.name, one.name, one.config).catch(ignoring("PERMISSION_DENIED")),
  );
  if (versionRules(api.hostVersion).electsEmptyConsumers)
    await requireReplicas(uncancelled(context), api, config, namesOf(durables));
}

const namesOf = (consumers: readonly { readonly name: string }[]): string[] => consumers.map(({ name }) => name);

/**
 * Waits until each consumer has its replicas and a leader. Returns the consumers that are late. A new replica can win that
 * election without the consumer's position, so positions are compared only afterwards.
 */
export function awaitReplicas(
  context: Context,
  api: JetStreamApi,
  config: StreamConfig,
  names: readonly string[],
): Promise<string[]> {
  const isReady = (info: ConsumerInfo): boolean => hasReplicas(info, config);
  return awaitConsumers(context, api, { stream: config.name, names, withinMs: timings.election.withinMs, isReady });
}

async function requireReplicas(
  context: Context,
  api: JetStreamApi,
  config: StreamConfig,
  names: readonly string[],
): Promise<void> {
  const stream = config.name;
  const late = await awaitReplicas(context, api, config, names);
  if (late.length === 0) return;
  throw new RelightError(
    "RESTORE_FAILED",
    `timed out waiting for the cluster to add replicas for ${nameList(late)} in stream "${stream}"`,
    {
      context: { stream, isScaleUp: true },
    },
  );
}

/** Whether the consumer's leader says that it has as many replicas as it should. Pure. */
export function hasReplicas(info: Pick<ConsumerInfo, "cluster" | "config">, stream: StreamConfig): boolean {
  const wanted = Number(info.config.num_replicas) || (stream.num_replicas ?? 1);
  return Boolean(info.cluster) && isLeaderResponse(info) && 1 + (info.cluster?.replicas?.length ?? 0) >= wanted;
}

/** Updates a stream of so many bytes to more replicas, and waits for a quorum. Throws what the API throws. */
export async function addReplicas(
  session: Session,
  config: StreamConfig,
  bytes: number,
  context: Context = {},
): Promise<void> {
  const { api } = session;
  await retryUntilFound(session.api, () => api.updateStream(config), context).catch(async (error: unknown) => {
    const info = isRelightError(error, "TIMEOUT") ? await api.findStream(config.name) : undefined;
    if (info?.config.num_replicas !== config.num_replicas) throw error;
  });
  await awaitQuorum(api, config.name, mergeWait(bytes), context);
}

async function updateConsumer(api: JetStreamApi, stream: string, name: string, config: object): Promise<void> {
  await api.request(`CONSUMER.CREATE.${stream}.${name}`, { stream_name: stream, config });
}
