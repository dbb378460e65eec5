import { systemClock } from "../system/clock.ts";
import type { ConsumerConfig, StreamConfig } from "./api-types.ts";
import { noTime } from "./config-fields.ts";
import { withoutHold } from "./held-consumer.ts";

type Fields = Readonly<Record<string, unknown>>;

const unlimited = [0, -1];
/** Values that mean the same as a missing field. Source: nats-server `server/stream.go` (`checkStreamCfg`). */
const streamDefaults: Readonly<Record<string, readonly unknown[]>> = {
  retention: ["limits"],
  storage: ["file"],
  discard: ["old"],
  compression: ["none"],
  persist_mode: ["default"],
  num_replicas: [1],
  max_msgs: unlimited,
  max_bytes: unlimited,
  max_msgs_per_subject: unlimited,
  max_msg_size: unlimited,
  max_consumers: unlimited,
};
/** The same for consumers: `server/consumer.go` (`setConsumerConfigDefaults`). */
const consumerDefaults: typeof streamDefaults = {
  deliver_policy: ["all"],
  ack_policy: ["none"],
  replay_policy: ["instant"],
  priority_policy: ["none"],
  max_deliver: unlimited,
};
const longestDefaultWindowNs = 120e9;
const defaultAckWaitNs = 30e9;
const defaultAckPending = 1_000;
const defaultWaiting = 512;
const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d/;

/**
 * Returns a stream's configuration in a form that can be compared: without defaults and without what only servers write
 * (`_nats.*` metadata). If two results are equal, the configurations mean the same to a server. Pure.
 */
export function comparedStream(config: StreamConfig): Fields {
  const plain = withoutDefaults(config, streamDefaults);
  const { max_age: maxAge = Number.POSITIVE_INFINITY, mirror, sources } = plain;
  if (plain.duplicate_window === Math.min(longestDefaultWindowNs, Number(maxAge))) delete plain.duplicate_window;
  const copies = mirror !== undefined || sources !== undefined;
  const subjects = [...((plain.subjects as readonly string[] | undefined) ?? [])].sort();
  delete plain.subjects;
  if (subjects.length > 0 && (copies || subjects.length > 1 || subjects[0] !== config.name)) plain.subjects = subjects;
  // A mirror gets this value from its origin.
  if (mirror !== undefined) delete plain.mirror_direct;
  const { republish } = plain as { readonly republish?: Fields };
  if (republish) plain.republish = { src: ">", ...republish };
  return plain;
}

/** The same for a consumer. */
export function comparedConsumer(config: ConsumerConfig, stream: StreamConfig): Fields {
  const plain = withoutDefaults(withoutHold(config), consumerDefaults);
  const { durable_name: durable, name = durable, deliver_subject: push, backoff } = plain;
  plain.name = name;
  const limits = (stream.consumer_limits ?? {}) as Readonly<Record<string, number>>;
  if (plain.ack_policy === undefined) {
    for (const field of ["ack_wait", "max_ack_pending"]) delete plain[field];
  }
  const ackWait = Array.isArray(backoff) ? backoff[0] : defaultAckWaitNs;
  if (plain.ack_wait === ackWait) delete plain.ack_wait;
  if (plain.max_ack_pending === (limits.max_ack_pending || defaultAckPending)) delete plain.max_ack_pending;
  if (plain.inactive_threshold === limits.inactive_threshold) delete plain.inactive_threshold;
  if (push === undefined && plain.max_waiting === defaultWaiting) delete plain.max_waiting;
  // A pause that has ended has no effect.
  if (plain.pause_until !== undefined && Date.parse(String(plain.pause_until)) < systemClock.now())
    delete plain.pause_until;
  const filters = plain.filter_subjects as readonly string[] | undefined;
  if (filters) plain.filter_subjects = [...filters].sort();
  return plain;
}

/** The names of the fields in which two compared configurations differ. */
export function differingFields(before: Fields, after: Fields): string[] {
  const fields = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...fields].filter((field) => JSON.stringify(before[field]) !== JSON.stringify(after[field])).sort();
}

function withoutDefaults(config: object, defaults: typeof streamDefaults): Record<string, unknown> {
  const plain = meaningful(config) as Record<string, unknown> | undefined;
  const entries = Object.entries(plain ?? {}).filter(([field, value]) => !defaults[field]?.includes(value));
  return Object.fromEntries(entries);
}

/** Returns a value without its meaningless parts and with sorted keys; undefined if nothing is left. */
function meaningful(value: unknown): unknown {
  if (value === null || value === false || value === 0 || value === "") return undefined;
  if (typeof value === "string") return time.test(value) ? instant(value) : value;
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map((item) => meaningful(item) ?? item);
  if (typeof value !== "object") return value;
  return inOrder(
    Object.entries(value as Fields).map(([key, inner]) => [key, key === "metadata" ? own(inner) : meaningful(inner)]),
  );
}

/** Keeps metadata as it is, as it is free text, but removes what only servers write. */
const own = (metadata: unknown): unknown =>
  inOrder(Object.entries(metadata ?? {}).filter(([key]) => !key.startsWith("_nats.")));

function inOrder(entries: readonly (readonly [string, unknown])[]): Fields | undefined {
  const kept = entries.filter(([, value]) => value !== undefined).sort(([a], [b]) => (a < b ? -1 : 1));
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

/** Normalises a time, as servers write different zones and trailing zeros. */
function instant(text: string): string | undefined {
  if (text === noTime) return undefined;
  const ms = Date.parse(text);
  return Number.isNaN(ms) ? text : new Date(ms).toISOString();
}

const text = (value: unknown): string =>
  value === undefined ? "none" : JSON.stringify(value, (key, inner) => (key.startsWith("_nats.") ? undefined : inner));

/** Describes changed fields of a configuration: "max_age: 0 → 3600000000000". Pure. */
export function describeFields(fields: readonly string[], before: Fields, after: Fields): string[] {
  return fields.map((field) => `${field}: ${text(before[field])} → ${text(after[field])}`);
}
