import type { ConsumerInfo } from "../jetstream/api-types.ts";
import { isAtLeast, type ServerVersion } from "../jetstream/server-version.ts";

type Fields = Readonly<Record<string, unknown>>;
type Release = readonly [minor: number, patch: number];

interface FixedSetting {
  readonly field: string;
  /** Whether the server refuses this change. Default: it refuses every change. */
  readonly refuses?: (live: unknown, wanted: unknown) => boolean;
  /** The first release that allows it. */
  readonly until?: Release;
}

const isSet = (live: unknown): boolean => live !== undefined;
const isWanted = (_: unknown, wanted: unknown): boolean => wanted !== undefined;
const workQueue = (live: unknown, wanted: unknown): boolean => live === "workqueue" || wanted === "workqueue";

/** The rules of nats-server's `configUpdateCheck` (server/stream.go), from the code of each release. */
const ofStreams: readonly FixedSetting[] = [
  { field: "storage" },
  { field: "retention", until: [10, 0] },
  { field: "retention", refuses: workQueue },
  { field: "max_consumers", until: [12, 5] },
  { field: "sealed", refuses: isSet },
  { field: "deny_delete", refuses: isSet },
  { field: "deny_purge", refuses: isSet },
  { field: "mirror", until: [12, 0] },
  { field: "mirror", refuses: isWanted },
  { field: "republish", until: [10, 0] },
  { field: "allow_msg_ttl", until: [11, 2] },
  { field: "allow_msg_ttl", refuses: isSet },
  { field: "allow_msg_counter" },
  { field: "allow_msg_schedules", refuses: isSet },
  { field: "persist_mode" },
];

/**
 * The rules of `checkNewConsumerConfig` (server/consumer.go). Before 2.14.6 servers accept a change of a consumer's
 * storage, but the consumer is a different one after a restart.
 */
const ofConsumers: readonly FixedSetting[] = [
  ..."deliver_policy opt_start_seq opt_start_time ack_policy replay_policy idle_heartbeat flow_control max_waiting mem_storage direct sourcing"
    .split(" ")
    .map((field) => ({ field })),
  // Changing between pull and push is refused. A new subject is allowed while the old one has no subscriber.
  { field: "deliver_subject", refuses: (live, wanted) => live === undefined || wanted === undefined },
];

const applies = (version: ServerVersion, { until }: FixedSetting): boolean =>
  until === undefined || !isAtLeast(version, 2, ...until);

const refusedFields = (settings: readonly FixedSetting[], version: ServerVersion, live: Fields, wanted: Fields) => {
  const stands = ({ field, refuses = () => true }: FixedSetting): boolean =>
    JSON.stringify(live[field]) !== JSON.stringify(wanted[field]) && refuses(live[field], wanted[field]);
  return [...new Set(settings.filter((one) => applies(version, one) && stands(one)).map(({ field }) => field))];
};

/** Changed fields of a stream that a server of this version refuses to update. Pure. */
export function fixedStreamFields(live: Fields, wanted: Fields, version: ServerVersion): string[] {
  return refusedFields(ofStreams, version, live, wanted);
}

/** The same for a consumer. `info`: its current state. */
export function fixedConsumerFields(
  live: Fields,
  wanted: Fields,
  version: ServerVersion,
  info: ConsumerInfo,
): string[] {
  const fixed = refusedFields(ofConsumers, version, live, wanted);
  // 2.9 treats every start time as changed.
  if (!isAtLeast(version, 2, 10) && wanted.opt_start_time !== undefined && !fixed.includes("opt_start_time")) {
    fixed.push("opt_start_time");
  }
  if (
    info.push_bound === true &&
    live.deliver_subject !== wanted.deliver_subject &&
    !fixed.includes("deliver_subject")
  ) {
    fixed.push("deliver_subject");
  }
  return fixed;
}
