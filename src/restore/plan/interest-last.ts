import { nuid } from "@nats-io/nats-core";
import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { EventContext } from "../../system/context.ts";
import type { PreparedRestore } from "./prepare-restore.ts";
import { mergeWait, replicasBehind } from "./replicas-behind.ts";
import type { StreamRestoreEvent } from "./restore-plan.ts";

/** How long to wait for replicas before the retention changes. Offline servers are not waited for. */
const timeoutMs = 10 * 60_000;

/**
 * Consumers that are created by request once the stream is there. They have no position, and a server refuses a v2
 * archive with such a consumer. Source: nats-server server/stream_backup.go. Pure.
 */
export function lateConsumers({ plan, facts }: PreparedRestore): readonly ConsumerFacts[] {
  if (plan.route !== "as-is" || plan.format !== "v2") return [];
  return facts.consumers.filter(({ name, state }) => !state && plan.expected.consumers.includes(name));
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
  // 2.9 cannot change the retention, and no server changes a sealed stream.
  const changeable = versionRules(api.hostVersion).readsDeletes && config.sealed !== true;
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
