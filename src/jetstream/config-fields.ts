import type { StreamConfig } from "./api-types.ts";
import { isNewerThanKnown, newestKnown } from "./known-servers.ts";
import { isAtLeast, type ServerVersion } from "./server-version.ts";

/** Which StreamConfig fields each server version knows (nats-server `server/stream.go`, by tag). */
const fieldsAddedIn: readonly (readonly [minor: number, patch: number, fields: readonly string[]])[] = [
  [
    9,
    0,
    "name description subjects retention max_consumers max_msgs max_bytes max_age max_msgs_per_subject max_msg_size discard storage num_replicas no_ack duplicate_window placement mirror sources republish allow_direct mirror_direct discard_new_per_subject sealed deny_delete deny_purge allow_rollup_hdrs".split(
      " ",
    ),
  ],
  [10, 0, ["compression", "first_seq", "subject_transform", "consumer_limits", "metadata"]],
  [11, 0, ["allow_msg_ttl", "subject_delete_marker_ttl"]],
  [12, 0, ["allow_msg_counter", "allow_atomic", "allow_msg_schedules", "persist_mode"]],
  [14, 0, ["allow_batched"]],
];

const origin: typeof fieldsAddedIn = [
  [9, 0, ["name", "opt_start_seq", "opt_start_time", "filter_subject", "external"]],
  [10, 0, ["subject_transforms"]],
  [14, 0, ["consumer"]],
];
const transform: typeof fieldsAddedIn = [[9, 0, ["src", "dest"]]];

/** The same for the objects inside a configuration, by the name of the field that has one or a list of them. */
const innerFieldsAddedIn: ReadonlyMap<string, typeof fieldsAddedIn> = new Map([
  ["mirror", origin],
  ["sources", origin],
  ["external", [[9, 0, ["api", "deliver"]]]],
  ["consumer", [[9, 0, ["name", "deliver_subject"]]]],
  ["subject_transform", transform],
  ["subject_transforms", transform],
  ["placement", [[9, 0, ["cluster", "tags", "preferred"]]]],
  ["republish", [[9, 0, ["src", "dest", "headers_only"]]]],
  ["consumer_limits", [[9, 0, ["inactive_threshold", "max_ack_pending"]]]],
]);

/** The same for a consumer's configuration (nats-server `server/consumer.go`, by tag). */
const consumerFieldsAddedIn: typeof fieldsAddedIn = [
  [
    9,
    0,
    "durable_name name description deliver_policy opt_start_seq opt_start_time ack_policy ack_wait max_deliver backoff filter_subject replay_policy rate_limit_bps sample_freq max_waiting max_ack_pending idle_heartbeat flow_control headers_only max_batch max_expires max_bytes deliver_subject deliver_group inactive_threshold num_replicas mem_storage direct".split(
      " ",
    ),
  ],
  [10, 0, ["filter_subjects", "metadata"]],
  [11, 0, ["pause_until", "priority_groups", "priority_policy", "priority_timeout"]],
  [14, 0, ["sourcing"]],
];

/** Servers dropped this field together with stream templates. */
const retiredField = "template_owner";

type Fields = { readonly [key: string]: unknown };

export interface FilteredConfig {
  readonly config: StreamConfig;
  /** Names of the removed fields that had a meaningful value. */
  readonly dropped: readonly string[];
}

/** Go's text for a time that is not set. */
export const noTime = "0001-01-01T00:00:00Z";

const isEmpty = (value: unknown): boolean =>
  value === undefined ||
  value === null ||
  value === false ||
  value === 0 ||
  value === "" ||
  value === "none" ||
  value === "default" ||
  value === noTime ||
  (Array.isArray(value) && value.length === 0) ||
  (typeof value === "object" && value !== null && Object.keys(value).length === 0);

/**
 * Removes the fields that a server of `version` does not know. Servers from 2.12 on reject unknown fields, and an
 * unknown field in a v1 archive takes a stream offline after a restart. Fields that no known version has are kept for
 * servers newer than this table. Metadata that the server writes (`_nats.*`) is removed.
 */
export function filterStreamConfig(config: StreamConfig, version: ServerVersion): FilteredConfig {
  const dropped = new Set<string>();
  const filter = (value: unknown, addedIn: typeof fieldsAddedIn | undefined, path: string): unknown => {
    if (addedIn === undefined || typeof value !== "object" || value === null) return value;
    if (Array.isArray(value)) return value.map((one) => filter(one, addedIn, path));
    const kept: Record<string, unknown> = {};
    for (const [field, inner] of Object.entries(value)) {
      if (knows(version, addedIn, field))
        kept[field] = filter(inner, innerFieldsAddedIn.get(field), `${path}${field}.`);
      else if (!isEmpty(inner)) dropped.add(path + field);
    }
    return kept;
  };
  const filtered = filter(withoutServersMetadata(config), fieldsAddedIn, "") as StreamConfig;
  return { config: filtered, dropped: [...dropped] };
}

export interface FilteredConsumer {
  /** Changed fields; null removes a field. */
  readonly fields: Fields;
  /** Names of the removed fields that had a meaningful value. */
  readonly dropped: readonly string[];
}

/**
 * The same for a consumer, as changes to its configuration. A server keeps a restored consumer offline if it has a
 * field of a newer server, even an empty one, or if its metadata asks for a newer API level.
 */
export function filterConsumerConfig(config: Fields, version: ServerVersion): FilteredConsumer {
  const own = withoutServersMetadata(config);
  const unknown = Object.keys(own).filter((field) => !knows(version, consumerFieldsAddedIn, field));
  const dropped = unknown.filter((field) => !isEmpty(own[field]));
  const removed = unknown.filter((field) => dropped.includes(field) || !entryOf(consumerFieldsAddedIn, field));
  const level = Number((config.metadata as Fields | null | undefined)?.["_nats.req.level"] ?? 0);
  const asksForMore = level > newestKnown.apiLevel ? !isNewerThanKnown(version) : level > 0 && dropped.length > 0;
  const metadata = asksForMore ? { metadata: own.metadata ?? null } : {};
  return { fields: { ...metadata, ...Object.fromEntries(removed.map((field) => [field, null])) }, dropped };
}

function withoutServersMetadata(config: Fields): Fields {
  const { metadata, ...rest } = config;
  if (!metadata || typeof metadata !== "object") return rest;
  const kept = Object.entries(metadata).filter(([key]) => !key.startsWith("_nats."));
  return kept.length > 0 ? { ...rest, metadata: Object.fromEntries(kept) } : rest;
}

const entryOf = (addedIn: typeof fieldsAddedIn, field: string): (typeof fieldsAddedIn)[number] | undefined =>
  addedIn.find(([, , fields]) => fields.includes(field));

/** A field that is in no table is from a newer server, so only a newer server may know it. */
function knows(version: ServerVersion, addedIn: typeof fieldsAddedIn, field: string): boolean {
  const entry = entryOf(addedIn, field);
  return entry ? isAtLeast(version, 2, entry[0], entry[1]) : isNewerThanKnown(version) && field !== retiredField;
}
