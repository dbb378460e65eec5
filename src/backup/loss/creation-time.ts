// A standalone server before 2.14 can change the creation time of a stream that nobody has recreated. An update writes
// the start time of the server process to disk as the creation time, and the next process reports it. Applications
// update their streams at each start, so two restarts are enough.
//
// A surviving message of the last backup identifies such a stream. These rules decide if none has survived.

import type { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { filtersOf } from "../../jetstream/consumer-filters.ts";
import { parseHostVersion } from "../../jetstream/host-versions.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { lacksMessages, leavesNoTrace } from "./lacks-messages.ts";

/** The process that serves the stream now, as far as it is known. */
interface CurrentServer {
  readonly id?: string | undefined;
  readonly isClustered?: boolean;
}

/** A stream that reports another creation time than its last backup. */
export interface StreamEvidence {
  readonly info: StreamInfo;
  readonly server?: CurrentServer | undefined;
  /** Undefined if the server does not list them. */
  readonly live: SequenceRanges | undefined;
  readonly consumers?: readonly ConsumerInfo[] | undefined;
  /** RFC 3339. */
  readonly at: string;
}

/** Whether the stream's creation time fits the record. Pure. */
export function hasSameCreation({ created, serverTime, state, cluster }: StreamRecord, info: StreamInfo): boolean {
  if (info.created === created) return true;
  const reportedMs = Date.parse(info.created);
  // The stream was seen after the reported time, so it cannot have been recreated then.
  if (Date.parse(created) < reportedMs) return reportedMs < Date.parse(serverTime ?? state.last_ts);
  // After a restore in a cluster, one replica may report the time in the archive. An old disk has an earlier time too,
  // but its messages do not follow those of the backup.
  const { first_seq: firstSequence, first_ts: firstTime } = info.state;
  const followsBackup = firstSequence > state.last_seq && Date.parse(firstTime) >= Date.parse(state.last_ts);
  return cluster !== undefined && followsBackup;
}

/** Whether restarts since the backup can have changed the creation time. A recreation is still possible. Pure. */
export function mayHaveResetCreation(record: StreamRecord, info: StreamInfo, server: CurrentServer = {}): boolean {
  // The version of the backup counts: after an upgrade, the new server reports the time that the old one wrote.
  const version = parseHostVersion(record.serverVersion);
  if (version === undefined || !versionRules(version).resetsCreationTime) return false;
  // A cluster takes the time from its meta group, and a memory stream does not survive a restart.
  if (server.isClustered || Number(record.config.num_replicas) > 1 || info.config.storage === "memory") return false;
  const isSameProcess = server.id !== undefined && server.id === record.serverId;
  const sequencesContinue = info.state.last_seq >= Math.max(record.state.last_seq, record.live.last);
  return !isSameProcess && sequencesContinue && Date.parse(info.created) > Date.parse(record.created);
}

/**
 * Whether a new creation time is only the effect of restarts. That needs evidence that the stream has continued, or
 * that its limits would have removed every missing message anyway. Pure.
 *
 * A message that is older than the reported time is not enough, because a recreated stream gets a wrong time in the
 * same way. So a queue that has turned over can look exactly like a recreated one. It then counts as recreated.
 */
export function hasResetCreation(record: StreamRecord, stream: StreamEvidence): boolean {
  if (!mayHaveResetCreation(record, stream.info, stream.server) || reusesSequences(record, stream.info)) return false;
  return (
    hasMessageFromBackup(record, stream.info) ||
    hasConsumerFromBackup(record, stream) ||
    limitsExplainRemovals(record, stream)
  );
}

/** Whether the first message is newer than the backup, although the backup has passed its sequence. */
function reusesSequences({ state: before }: StreamRecord, { state }: StreamInfo): boolean {
  const lastMessageMs = Date.parse(before.last_ts);
  const isNewer = lastMessageMs > 0 && Date.parse(state.first_ts) > lastMessageMs;
  return state.messages > 0 && state.first_seq <= before.last_seq && isNewer;
}

function limitsExplainRemovals(record: StreamRecord, { info, live, at }: StreamEvidence): boolean {
  if (live === undefined || [record.config, info.config].some(leavesNoTrace)) return false;
  return !lacksMessages(record, { stream: { info, live }, times: { now: () => at }, evenSmall: true });
}

/** A drained stream still reports the time of its last message, unless it reports a zero time. */
function hasMessageFromBackup(record: StreamRecord, { config, state }: StreamInfo): boolean {
  // A recreated mirror gets the timestamps of its origin again.
  if (config.mirror) return false;
  const timesMs = [state.first_ts, state.last_ts].map((time) => Date.parse(time));
  return timesMs.some((timeMs) => timeMs > 0 && timeMs <= Date.parse(record.state.last_ts));
}

/** No consumer survives the deletion of its stream. */
function hasConsumerFromBackup(record: StreamRecord, { info, consumers = [] }: StreamEvidence): boolean {
  return record.consumers.some((before) => {
    const current = consumers.find(({ name }) => name === before.name);
    if (!current) return false;
    // Updates and restarts change a consumer's creation time too, so its counters are the fallback.
    return current.created === before.created || (!info.config.first_seq && keepsOffset(before, current));
  });
}

/**
 * A consumer of all messages starts with as many deliveries as sequences. Redeliveries and purges then shift one
 * counter against the other, and a recreated consumer would not repeat that offset. Filters and other deliver policies
 * cause an offset by themselves.
 */
function keepsOffset(before: ConsumerInfo, current: ConsumerInfo): boolean {
  const readsAll = ({ config }: ConsumerInfo): boolean =>
    (config.deliver_policy ?? "all") === "all" && filtersOf(config).length === 0;
  const offsetOf = ({ delivered }: ConsumerInfo): number => delivered.consumer_seq - delivered.stream_seq;
  return [before, current].every(readsAll) && offsetOf(before) !== 0 && offsetOf(current) === offsetOf(before);
}
