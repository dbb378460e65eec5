import { nuid } from "@nats-io/nats-core";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { isMarked } from "../../jetstream/held-consumer.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { EventContext } from "../../system/context.ts";
import type { PreparedRestore } from "./prepare-restore.ts";
import { mergeWait, replicasBehind } from "./replicas-behind.ts";
import type { StreamRestoreEvent } from "./restore-plan.ts";
import { consumersSentOnDisk, isSentAsV1 } from "./sent-format.ts";

/** How long to wait for replicas before the retention changes. Offline servers are not waited for. */
const timeoutMs = 10 * 60_000;

/** 2.9 cannot change the retention, and no server changes a sealed stream. */
const canChangeRetention = (config: StreamConfig, version: ServerVersion): boolean =>
  versionRules(version).readsDeletes && config.sealed !== true;

/**
 * Consumers that are left out of the archive, and created by request once the stream is there. Pure.
 *
 * - A server refuses a v2 archive with a consumer that has no position. Source: nats-server server/stream_backup.go.
 * - A v1 archive leaves a configuration file on disk even for a consumer with `mem_storage`, and no update rewrites it.
 *   If it has the hold of a swap, the next restart of a single server revives the consumer with that hold, and all pulls
 *   fail. A cluster takes the configuration from its assignment instead. Such a consumer gets no position from the
 *   archive either way: see `resetToFloors`.
 */
export function lateConsumers({ plan, facts, target }: PreparedRestore): readonly ConsumerFacts[] {
  const restored = facts.consumers.filter(({ name }) => plan.expected.consumers.includes(name));
  if (!isSentAsV1(plan)) return plan.route === "as-is" ? restored.filter(({ state }) => !state) : [];
  // An interest stream drops its messages if it has to start without its consumers.
  const needsConsumers = plan.config.retention === "interest" && !canChangeRetention(plan.config, target.version);
  if (target.clustered || needsConsumers) return [];
  const sentOnDisk = new Set(consumersSentOnDisk(plan));
  return restored
    .filter(({ name, config }) => config.mem_storage === true && isMarked(config) && !sentOnDisk.has(name))
    .map((consumer) => ({ ...consumer, state: undefined }));
}

/**
 * Returns the configuration to restore with. In a cluster, an interest stream has retention `limits` until {@link
 * setInterestRetention}, and its description marks it as incomplete. Otherwise a replica that knows only some consumers
 * deletes messages that the others still need (seen on 2.14 and 2.15). `max_bytes` may have to wait in the same way.
 */
export function configToSend({ api }: Session, prepared: PreparedRestore): StreamConfig {
  const { plan, facts } = prepared;
  const { config } = plan;
  // A single server has the same trouble with consumers that are created after the restore, and with that of a copy.
  const hasCopy = facts.consumers.length > 1 && facts.consumers.some((one) => one.config.ack_policy === "flow_control");
  const inSteps = mayBeClustered(api) || lateConsumers(prepared).length > 0 || hasCopy;
  const changeable = canChangeRetention(config, api.hostVersion);
  const isInterestLast = inSteps && changeable && config.retention === "interest" && facts.consumers.length > 0;
  if (!isInterestLast && prepared.firstMaxBytes === undefined) return config;
  // 2.10 restores a missing max_consumers as 0, which no update can change.
  const max_consumers = Number(config.max_consumers ?? 0) || -1;
  return {
    ...config,
    max_consumers,
    description: interimNames.description(nuid.next()),
    ...(isInterestLast ? { retention: "limits" } : {}),
    ...(prepared.firstMaxBytes === undefined ? {} : { max_bytes: prepared.firstMaxBytes }),
  };
}

/** Sets the final configuration, once all replicas have all messages and consumers. */
export async function setInterestRetention(
  { api }: Session,
  { plan, facts }: PreparedRestore,
  context: EventContext<StreamRestoreEvent>,
): Promise<void> {
  await replicasBehind(
    api,
    plan.stream,
    plan.action === "merge" ? mergeWait(facts.decodedBytes) : { leftMs: timeoutMs },
    {
      signal: context.signal,
      clock: context.clock,
      onWait: () => context.onEvent?.({ kind: "replicating", stream: plan.stream }),
    },
  );
  context.signal?.throwIfAborted();
  await api.updateStream(plan.config);
}
