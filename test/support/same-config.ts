import type { OpenConfig } from "./stream-info.ts";

/** Default values that a server adds if an older server or a request omitted the field. */
const defaults: Readonly<Record<string, unknown>> = {
  compression: "none",
  persist_mode: "default",
  replay_policy: "instant",
  deliver_policy: "all",
  ack_policy: "explicit",
  retention: "limits",
  discard: "old",
  storage: "file",
  max_consumers: -1,
  max_msgs: -1,
  max_bytes: -1,
  max_msgs_per_subject: -1,
  max_msg_size: -1,
  max_deliver: -1,
  num_replicas: 1,
};

/** A field that differs between two configurations, with both normalised values. */
export interface ConfigDifference {
  readonly field: string;
  readonly before: unknown;
  readonly after: unknown;
}

/**
 * Normalises a configuration for comparisons. Omits fields without meaning (absent, null, false, 0, "", empty, or the
 * server's default), and `_nats.*` metadata, which every server writes itself.
 */
export function normalConfig(config: OpenConfig): Record<string, unknown> {
  const normal: Record<string, unknown> = {};
  for (const field of Object.keys(config).sort()) {
    const value = normalValue(config[field]);
    if (value === undefined || value === defaults[field]) continue;
    normal[field] = value;
  }
  return normal;
}

/** The fields that differ between two configurations after normalisation, sorted by name. */
export function configDifferences(before: OpenConfig, after: OpenConfig): ConfigDifference[] {
  const a = normalConfig(before);
  const b = normalConfig(after);
  const fields = [...new Set([...Object.keys(a), ...Object.keys(b)])].sort();
  return fields
    .filter((field) => JSON.stringify(a[field]) !== JSON.stringify(b[field]))
    .map((field) => ({ field, before: a[field], after: b[field] }));
}

function normalValue(value: unknown): unknown {
  if (value === null || value === undefined || value === false || value === 0 || value === "") return undefined;
  if (Array.isArray(value)) {
    // Elements of a list count even if they are empty, unlike empty fields.
    return value.length === 0 ? undefined : value.map((item) => normalValue(item) ?? item);
  }
  if (typeof value !== "object") return value;
  const entries = Object.entries(value)
    .filter(([key]) => !key.startsWith("_nats."))
    .map(([key, inner]) => [key, normalValue(inner)] as const)
    .filter(([, inner]) => inner !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
