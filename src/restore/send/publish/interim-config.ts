import type { StreamConfig } from "../../../jetstream/api-types.ts";
import { interimNames } from "../../../jetstream/restore-leftovers.ts";
import { isAtLeast, type ServerVersion } from "../../../jetstream/server-version.ts";
import { shortestDuplicateWindowNs } from "./message-publisher.ts";

/** The temporary configuration of a stream while its messages are published, and the subjects to publish to. */
export interface Interim {
  readonly config: StreamConfig;
  /** The subject to publish to, so that the message is stored with `subject`. */
  readonly publishTo: (subject: string) => string;
  /** Messages that fill gaps are published to `gapTo` and stored with the subject `gapStored`. */
  readonly gapTo: string;
  readonly gapStored: string;
}

/**
 * The configuration of a stream while its messages are published. It has no limits that could delete or refuse
 * messages. From 2.10 on it has secret subjects, and the server stores the messages with the original ones. So no other
 * messages get in between, and subscribers do not receive old messages again. 2.9 cannot do that, so there the stream
 * has its own subjects.
 *
 * Settings that no update can change are final: storage, replicas, placement, the number of consumers, work queues.
 */
export function interimConfig(config: StreamConfig, version: ServerVersion, id: string): Interim {
  const prefix = `_RELIGHT.${id}`;
  const canTransformSubjects = isAtLeast(version, 2, 10);
  const gap = `_RELIGHT.GAP.${id}`;
  const subjects = canTransformSubjects ? [`${prefix}.>`] : [...(config.subjects ?? [config.name]), gap];
  return {
    config: {
      ...fixedSettings(config, id),
      subjects,
      ...(canTransformSubjects ? { subject_transform: { src: `${prefix}.>`, dest: ">" } } : {}),
      duplicate_window: shortestDuplicateWindowNs,
      allow_rollup_hdrs: true,
      ...(config.allow_msg_ttl ? { allow_msg_ttl: true } : {}),
    },
    publishTo: canTransformSubjects ? (subject) => `${prefix}.${subject}` : (subject) => subject,
    gapTo: canTransformSubjects ? `${prefix}.${gap}` : gap,
    gapStored: gap,
  };
}

/**
 * The configuration of a copied stream while the gap after its last message is filled. It uses no subject transform,
 * because a replica that learns of it too late would store another subject than the leader.
 */
export function gapConfig({ config, gapStored }: Interim): StreamConfig {
  const { subject_transform: _, ...plain } = config;
  return { ...plain, subjects: [gapStored] };
}

/** The configuration of a stream while it mirrors the file stream. */
export function mirrorConfig(config: StreamConfig, id: string, origin: string): StreamConfig {
  return {
    ...fixedSettings(config, id),
    mirror: { name: origin },
    allow_rollup_hdrs: true,
    ...(config.allow_msg_ttl ? { allow_msg_ttl: true } : {}),
  };
}

/** Settings that no update can change. */
function fixedSettings(config: StreamConfig, id: string): StreamConfig {
  return {
    name: config.name,
    description: interimNames.description(id),
    storage: config.storage ?? "memory",
    retention: config.retention === "workqueue" ? "workqueue" : "limits",
    num_replicas: config.num_replicas ?? 1,
    ...(config.placement ? { placement: config.placement } : {}),
    // Consumers are created before the final update, and some servers then refuse a change of their limits.
    ...(config.consumer_limits ? { consumer_limits: config.consumer_limits } : {}),
    max_consumers: Number(config.max_consumers ?? -1),
  };
}
