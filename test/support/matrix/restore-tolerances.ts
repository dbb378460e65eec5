import { isDeepStrictEqual } from "node:util";
import type { Tolerances } from "../compare-streams.ts";
import type { Difference } from "../difference.ts";
import type { ConsumerFacts } from "../read-consumers.ts";
import type { StreamContents } from "../read-stream.ts";
import { versionAtLeast } from "../stream-info.ts";
import { unknownConsumerFields, unknownStreamFields } from "./fields-by-version.ts";

export interface RestorePair {
  /** The server version of the backup, and the version of the restore's target. */
  readonly from: string;
  readonly to: string;
  /** Both are clusters. */
  readonly clustered?: boolean;
  /** The target's store is encrypted. */
  readonly encrypted?: boolean;
  /** Sent unchanged by another tool, or restored before. Creation times are not compared. */
  readonly asItIs?: boolean;
  /** The server was restarted after the restore. */
  readonly relaunched?: boolean;
}

/** Between 2.15 servers, a compressed stream above 2 MiB is sent as a v2 archive (V1-83). */
const staysCompressedAsV2 = ({ info: { config, state } }: StreamContents, { from, to }: RestorePair): boolean =>
  [from, to].every((version) => versionAtLeast(version, "2.15.0")) &&
  config.compression === "s2" &&
  state.bytes > 2 * 1024 * 1024;

/** On these versions a snapshot could make the replicas of a queue diverge, and only a snapshot has pending messages. */
function isReadWithoutSnapshot({ info: { config } }: StreamContents, { from }: RestorePair): boolean {
  const blocksAcks = !versionAtLeast(from, from.startsWith("2.12.") ? "2.12.3" : "2.11.12");
  return blocksAcks && config.retention !== "limits" && Number(config.num_replicas) > 1;
}

/** Lists all permitted differences between a stream and its copy on another server. */
export function restoreTolerances(before: StreamContents, pair: RestorePair): Tolerances {
  const { from, to, clustered = false, encrypted = false, relaunched = false } = pair;
  const createdLater = relaunched && (encrypted || !versionAtLeast(to, "2.14.0"));
  const v2 = versionAtLeast(from, "2.15.0");
  const inMemory = before.info.config.storage === "memory";
  // Before 2.12, their messages are published again.
  const anew = inMemory && !versionAtLeast(to, "2.12.0");
  return {
    // On 2.10, first_seq would empty the stream, so a restore leaves it out.
    ...(anew ? { messageTimes: true, streamState: ["first_ts", "last_ts"] } : {}),
    streamConfig: [...unknownStreamFields(to), ...(to.startsWith("2.10.") ? ["first_seq"] : [])],
    consumerConfig: unknownConsumerFields(to),
    consumerState: versionAtLeast(to, "2.11.0") ? [] : ["paused"],
    // A v1 archive lacks consumers in memory, and consumers with a single replica on another node. The manifest says
    // so.
    missingConsumers: ({ config }) =>
      !v2 && (config.mem_storage === true || (clustered && config.durable_name === undefined)),
    rolledBackToAckFloor: (v2 && clustered) || isReadWithoutSnapshot(before, pair),
    // Clusters give a restored stream a new creation time. Other servers keep the old one in memory, but some write the
    // time of the restore to the stream's file, which is visible after a restart. Versions before 2.14 do so when they
    // change the configuration, and all versions when they encrypt it.
    created: !clustered && !inMemory && !createdLater && !pair.asItIs && !staysCompressedAsV2(before, pair),
  };
}

/** True for differences that the servers cause or make necessary, although the archive's checksums are correct. */
export function isServersOwn(
  difference: Difference,
  before: StreamContents,
  after: StreamContents,
  pair: RestorePair,
): boolean {
  if (difference.kind === "stream-state") return isOwnState(difference.field, before, pair);
  if (difference.kind === "stream-config") {
    // Servers before 2.14 give every stream a duplicate window. Later ones do not if the stream sources others.
    return difference.field === "duplicate_window" && difference.before === undefined;
  }
  if (difference.kind !== "consumer-state" && difference.kind !== "consumer-config") return false;
  const consumer = before.consumers.find((one) => one.name === difference.consumer);
  if (!consumer) return false;
  if (difference.kind === "consumer-config") {
    // A new leader before 2.12.8 would skip messages under that policy. The restore reports the change.
    const isReplicated = pair.clustered === true && Number(after.info.config.num_replicas) > 1;
    const losesPolicy = consumer.config.deliver_policy === "last_per_subject" && !versionAtLeast(pair.to, "2.12.8");
    return isReplicated && losesPolicy && ["deliver_policy", "opt_start_seq"].includes(difference.field);
  }
  if (difference.field === "num_pending" && isFilterLost(consumer, pair)) return true;
  // For a consumer that has not begun, a new leader reports a position based on the stream's first sequence.
  const now = after.consumers.find((one) => one.name === difference.consumer);
  const neverBegan = consumer.delivered.consumer_seq === 0 && now?.delivered.consumer_seq === 0;
  const position = ["delivered.stream_seq", "ack_floor.stream_seq"].includes(difference.field);
  if ((pair.clustered || pair.asItIs) && neverBegan && position) return true;
  if (now && keepsStart(consumer, now, pair) && countedFields.includes(difference.field)) return true;
  // If a consumer with the policy "last" has not begun, 2.10 writes "nothing delivered" to the snapshot, and the
  // restored consumer begins with the first message. The manifest reports that it is behind.
  const notBegun = consumer.config.deliver_policy === "last" && consumer.delivered.consumer_seq === 0;
  const standing = ["delivered.stream_seq", "num_pending"].includes(difference.field);
  return pair.from.startsWith("2.10.") && notBegun && standing;
}

const countedFields = ["delivered.consumer_seq", "ack_floor.consumer_seq", "ack_floor.stream_seq"];

/**
 * A cluster before 2.15 would move the start of a consumer that has had no delivery. So a restore counts one, which is
 * acknowledged. The consumer's position and what is pending must still be the same.
 */
function keepsStart(before: ConsumerFacts, { delivered, ack_floor }: ConsumerFacts, pair: RestorePair): boolean {
  const isCounted = delivered.consumer_seq === 1 && isDeepStrictEqual(ack_floor, delivered);
  return (
    pair.clustered === true && !versionAtLeast(pair.to, "2.15.0") && before.delivered.consumer_seq === 0 && isCounted
  );
}

function isOwnState(field: string, before: StreamContents, pair: RestorePair): boolean {
  const { from, to, clustered = false, asItIs = false } = pair;
  const { state } = before.info;
  if (field !== "last_ts") return false;
  // For a stream without messages, servers report the year 1, 1754 or 1970.
  if (state.messages === 0) return true;
  // The time of an erased message is lost. 2.9 stores it nowhere else. 2.10 and later store it in the index, which
  // older servers cannot read and followers do not get. v2 archives never have it.
  const lastLive = before.messages.sequenceAt(before.messages.length - 1);
  const isSentAsV2 = (asItIs && versionAtLeast(from, "2.15.0")) || staysCompressedAsV2(before, pair);
  const indexLost = from.startsWith("2.9.") || !versionAtLeast(to, from) || clustered || isSentAsV2;
  return indexLost && lastLive < state.last_seq;
}

/** 2.9 does not support consumers with several filters, so it delivers everything. The plan warns of this. */
function isFilterLost({ config }: ConsumerFacts, { to }: RestorePair): boolean {
  return config.filter_subjects !== undefined && !versionAtLeast(to, "2.10.0");
}
