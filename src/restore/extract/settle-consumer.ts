import { adaptConsumer, withFields } from "../../jetstream/adapt-consumer.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";

export interface SettledConsumer {
  readonly config: { readonly [key: string]: unknown };
  /** Changes to the configuration, as sentences. Metadata of the server is removed without one. */
  readonly changes: readonly string[];
}

/**
 * Adapts a consumer's configuration to a standalone server. At its start, the server drops consumers that have more
 * replicas than their stream, or unknown fields. Pure.
 */
export function settleConsumer(
  given: { readonly [key: string]: unknown },
  version: ServerVersion | undefined,
): SettledConsumer {
  const config: Record<string, unknown> = { ...given };
  const changes: string[] = [];
  if (Number(config.num_replicas ?? 0) > 1) {
    changes.push(`num_replicas is 1 instead of ${config.num_replicas}`);
    config.num_replicas = 1;
  }
  if (config.metadata && typeof config.metadata === "object") {
    const kept = Object.entries(config.metadata).filter(([key]) => !key.startsWith("_nats."));
    if (kept.length > 0) config.metadata = Object.fromEntries(kept);
    else delete config.metadata;
  }
  if (version === undefined) return { config, changes };
  const { fields, notes } = adaptConsumer(config, { stream: { name: "", num_replicas: 1 }, version });
  return { config: withFields(config, fields), changes: [...changes, ...notes] };
}
