import { subjectsOverlap } from "../formats/subjects/subject-pattern.ts";
import type { AccountLimits, StreamConfig } from "./api-types.ts";
import { filterConsumerConfig } from "./config-fields.ts";
import { isNewerThanKnown } from "./known-servers.ts";
import { removesAcknowledged } from "./limit-of.ts";
import { isAtLeast, type ServerVersion } from "./server-version.ts";

type Fields = { readonly [key: string]: unknown };

/** Where a consumer is to be created. */
export interface ConsumerHome {
  /** Configuration that its stream will have. */
  readonly stream: StreamConfig;
  readonly version: ServerVersion;
  readonly limits?: AccountLimits | undefined;
}

/** A consumer's configuration, adapted so that the server accepts it. */
export interface AdaptedConsumer {
  /** Changed fields; null removes a field. */
  readonly fields: Readonly<Record<string, unknown>>;
  /** What the changes mean, as parts of a sentence. */
  readonly notes: readonly string[];
  /** Why servers of this version reject the consumer whatever is changed; undefined if they accept it. */
  readonly refusal: string | undefined;
}

interface ConsumerRule {
  readonly broken: (config: Fields, home: ConsumerHome) => boolean;
  readonly text: (config: Fields, home: ConsumerHome) => string;
  /** Absent if no accepted value means the same. */
  readonly instead?: (config: Fields, home: ConsumerHome) => Fields;
}

const number = (value: unknown): number => Number(value ?? 0);
const list = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);
const isSet = (value: unknown): boolean => value !== undefined && value !== null && value !== "" && value !== "none";
const before = ({ version }: ConsumerHome, minor: number, patch = 0): boolean => !isAtLeast(version, 2, minor, patch);
const unlimited = 2 ** 31 - 1;
/** Source: nats-server server/client.go (`isReservedDestination`). */
const reserved = /^(_R_\.|_GR_\.|\$JS\.(API|ACK|FC|SNAPSHOT|EVENT|[^.]+\.API)(\.|$))/;

/** The policies that known servers have. Source: nats-server server/consumer.go. */
const policies: Readonly<Record<string, readonly string[]>> = {
  deliver_policy: ["all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject", "undefined"],
  ack_policy: ["all", "explicit", "flow_control"],
  replay_policy: ["instant", "original"],
  priority_policy: ["overflow", "pinned_client", "prioritized"],
};

/** Maximum number of deliveries; -1 means unlimited. */
const deliveries = ({ max_deliver }: Fields): number => (number(max_deliver) > 0 ? number(max_deliver) : -1);

const lowestLimit = ({ stream, limits }: ConsumerHome): number => {
  const own = (stream.consumer_limits ?? {}) as Fields;
  const all = [own.max_ack_pending, limits?.max_ack_pending].map(number).filter((limit) => limit > 0);
  return Math.min(...all);
};

/**
 * Values that some versions accept and others reject, from nats-server's `checkConsumerCfg` (server/consumer.go), by
 * tag.
 */
const rules: readonly ConsumerRule[] = [
  ...Object.entries(policies).map(
    ([field, known]): ConsumerRule => ({
      broken: (config, { version }) =>
        !isNewerThanKnown(version) && isSet(config[field]) && !known.includes(String(config[field])),
      text: (config, { version }) => `nats-server ${version.text} does not support ${field} "${config[field]}"`,
    }),
  ),
  {
    broken: ({ backoff }, home) => !before(home, 12) && list(backoff).some((step) => number(step) < 0),
    text: (_, { version }) => `negative backoff intervals are removed (not supported by nats-server ${version.text})`,
    instead: ({ backoff }) => {
      const steps = list(backoff).filter((step) => number(step) >= 0);
      return { backoff: steps.length > 0 ? steps : null };
    },
  },
  {
    broken: ({ ack_wait }, home) => !before(home, 12) && number(ack_wait) < 0,
    text: (_, { version }) => `ack_wait is reset to the default (nats-server ${version.text} rejects negative values)`,
    instead: () => ({ ack_wait: null }),
  },
  {
    broken: ({ deliver_policy, filter_subject }, home) =>
      before(home, 10) && deliver_policy === "last_per_subject" && !filter_subject,
    text: (_, { version }) =>
      `filter_subject is set to ">" (nats-server ${version.text} requires a filter for last_per_subject)`,
    instead: () => ({ filter_subject: ">" }),
  },
  {
    broken: ({ deliver_subject }, home) => !before(home, 15, 3) && reserved.test(String(deliver_subject)),
    text: ({ deliver_subject }, { version }) =>
      `deliver subject "${deliver_subject}" is reserved in nats-server ${version.text}`,
  },
  {
    broken: (config, home) => {
      const steps = list(config.backoff).length;
      return before(home, 10, 23) && steps > 0 && deliveries(config) !== -1 && deliveries(config) <= steps;
    },
    text: (_, { version }) =>
      `backoff is shortened, and its last interval repeats (nats-server ${version.text} requires fewer intervals than max_deliver)`,
    instead: (config) => {
      const steps = list(config.backoff).slice(0, deliveries(config) - 1);
      return steps.length > 0 ? { backoff: steps } : { backoff: null, ack_wait: list(config.backoff)[0] };
    },
  },
  {
    broken: (config, home) => before(home, 10, 14) && list(config.backoff).length > 0 && deliveries(config) === -1,
    text: (_, { version }) =>
      `max_deliver is set to ${unlimited} (nats-server ${version.text} requires a limit when backoff is set)`,
    instead: () => ({ max_deliver: unlimited }),
  },
  {
    broken: ({ priority_policy }, home) => priority_policy === "prioritized" && !before(home, 11) && before(home, 12),
    text: (_, { version }) =>
      `priority settings are removed (nats-server ${version.text} does not support the "prioritized" policy)`,
    instead: () => ({ priority_policy: null, priority_groups: null, priority_timeout: null }),
  },
  {
    broken: ({ priority_policy, priority_groups, priority_timeout }, home) =>
      !before(home, 12) &&
      !isSet(priority_policy) &&
      (list(priority_groups).length > 0 || number(priority_timeout) > 0),
    text: () => "priority groups are removed because no priority policy is set",
    instead: () => ({ priority_groups: null, priority_timeout: null }),
  },
  {
    broken: ({ ack_policy }, home) => ack_policy === "flow_control" && before(home, 14),
    text: (_, { version }) => `nats-server ${version.text} does not support the "flow_control" ack policy`,
  },
  {
    broken: ({ filter_subjects }, home) => {
      const filters = list(filter_subjects).map(String);
      const overlap = filters.some((one, at) => filters.slice(at + 1).some((other) => subjectsOverlap(one, other)));
      return !before(home, 10) && before(home, 12, 5) && overlap;
    },
    text: (_, { version }) => `nats-server ${version.text} does not allow overlapping subject filters`,
  },
  {
    broken: (config, home) => number(config.max_ack_pending) > lowestLimit(home),
    text: (config, home) =>
      `max_ack_pending is reduced from ${config.max_ack_pending} to the allowed maximum of ${lowestLimit(home)}`,
    instead: (_, home) => ({ max_ack_pending: lowestLimit(home) }),
  },
  {
    // The server would give it the stream's limit, and then refuse that.
    broken: ({ deliver_subject, ack_policy, max_ack_pending }, home) =>
      isSet(deliver_subject) &&
      !isSet(ack_policy) &&
      number(max_ack_pending) === 0 &&
      number((home.stream.consumer_limits as Fields | undefined)?.max_ack_pending) > 0,
    text: () =>
      "max_ack_pending is set to -1 (the stream's limit does not apply to consumers without acknowledgements)",
    instead: () => ({ max_ack_pending: -1 }),
  },
  {
    broken: ({ inactive_threshold }, { stream }) => {
      const most = number((stream.consumer_limits as Fields | undefined)?.inactive_threshold);
      return most > 0 && number(inactive_threshold) > most;
    },
    text: () => "inactive_threshold is reduced to the stream's limit",
    instead: (_, { stream }) => ({
      inactive_threshold: (stream.consumer_limits as Fields | undefined)?.inactive_threshold,
    }),
  },
  {
    broken: ({ num_replicas }, { stream }) => {
      const most = stream.num_replicas ?? 1;
      const asMany = removesAcknowledged(stream);
      return number(num_replicas) > most || (asMany && number(num_replicas) > 0 && number(num_replicas) !== most);
    },
    text: ({ num_replicas }, { stream }) =>
      `num_replicas is changed from ${num_replicas} to ${stream.num_replicas ?? 1} to match the stream`,
    instead: (_, { stream }) => ({ num_replicas: stream.num_replicas ?? 1 }),
  },
];

/** Adapts a consumer's configuration to its future server, stream and account. Pure. */
export function adaptConsumer(config: Fields, home: ConsumerHome): AdaptedConsumer {
  const filtered = filterConsumerConfig(config, home.version);
  const fields: Record<string, unknown> = { ...filtered.fields };
  const notes: string[] = [];
  for (const field of filtered.dropped) {
    const filters = list(config.filter_subjects);
    if (field === "filter_subjects" && filters.length === 1) {
      fields.filter_subject = filters[0];
      notes.push(`${field} is converted to filter_subject for nats-server ${home.version.text}`);
      continue;
    }
    const all = field === "filter_subjects" ? ", so the consumer will receive all subjects" : "";
    notes.push(`${field} is omitted (not supported by nats-server ${home.version.text})${all}`);
  }
  for (const { broken, text, instead } of rules) {
    const now = withFields(config, fields);
    if (!broken(now, home)) continue;
    if (instead === undefined) return { fields: {}, notes: [], refusal: text(now, home) };
    notes.push(text(now, home));
    Object.assign(fields, instead(now, home));
  }
  return { fields, notes, refusal: undefined };
}

/** Returns a configuration with some fields changed; null removes a field. */
export function withFields(config: Fields, fields: Fields): Fields {
  return Object.fromEntries(
    Object.entries({ ...config, ...fields }).filter(([field, value]) => !(value === null && field in fields)),
  );
}
