import type { StreamConfig, StreamInfo, StreamSource } from "../../jetstream/api-types.ts";
import { currentDate } from "../../system/context.ts";
import { isUnknown, type Known, type Unknown } from "../state/known.ts";
import type {
  DesiredGroup,
  ObservedConsumer,
  ObservedReplica,
  ObservedStream,
  StreamAnswer,
  StreamCounters,
  StreamOrigin,
  StreamSettings,
} from "../state/observed-stream.ts";
import { describeGroup, identity, type MemberReport } from "./describe-group.ts";
import type { GroupAnswer, ReplicaState, StreamDetail } from "./server-answers.ts";

/** Everything that was reported of one stream. */
export interface StreamEvidence {
  readonly account: string;
  readonly name: string;
  readonly answer: StreamAnswer;
  /** What STREAM.INFO answered. */
  readonly info?: StreamInfo | undefined;
  /** What each server reports of its own replica; unknown without a system credential. */
  readonly replicas: Known<readonly StreamReplica[]>;
  readonly consumers: Known<readonly ObservedConsumer[]>;
}

export interface StreamReplica {
  readonly server: string;
  readonly detail: StreamDetail;
}

/** Puts a stream together from its account's answer and its servers' own. */
export function describeStream(evidence: StreamEvidence): ObservedStream {
  const { account, name, answer, info } = evidence;
  const details = isUnknown(evidence.replicas) ? [] : evidence.replicas;
  const group = describeGroup(memberReports(info, details));
  const isReported = info !== undefined || details.length > 0;
  const leaderReplica = details.find(({ server }) => server === group.leader);
  const groups = [
    info?.cluster as GroupAnswer | undefined,
    ...details.map(({ detail }) => detail.cluster ?? undefined),
  ];
  const unreported: Unknown =
    answer.kind === "not-asked" ? { unseen: "no-account-credential" } : { unseen: "no-answer" };
  const config = info?.config ?? details.find(({ detail }) => detail.config)?.detail.config;
  // Only the leader's counters are reliable. STREAM.INFO is newer, so it wins if the leader sent it.
  const state = info?.cluster?.leader === group.leader ? info?.state : (leaderReplica?.detail.state ?? info?.state);
  const raftGroup = groups.find((report) => report?.raft_group)?.raft_group ?? leaderReplica?.detail.stream_raft_group;
  const unknownState: Unknown = isReported ? { unseen: "not-told", detail: noLeader } : unreported;
  return {
    account,
    name,
    answer,
    config: config ? toStreamSettings(config) : unreported,
    created: createdOf(info, group.leader, leaderReplica, details) ?? unreported,
    raftGroup: isReported ? (raftGroup ?? null) : unreported,
    leader: isReported ? group.leader : unreported,
    claimants: group.claimants,
    peers: isReported ? group.peers : unreported,
    state: group.leader !== null && state ? countersOf(state) : unknownState,
    replicas: isUnknown(evidence.replicas)
      ? evidence.replicas
      : evidence.replicas.map((replica) => replicaOf(replica, config?.max_age)),
    desired: desiredOf(groups),
    consumers: evidence.consumers,
  };
}

/**
 * The creation time, preferably the leader's, because a rejoining server may first report an older stream of this name.
 * The fallbacks are STREAM.INFO from any member, then the time on which all replicas agree.
 */
function createdOf(
  info: StreamInfo | undefined,
  leader: string | null,
  leaderReplica: StreamReplica | undefined,
  details: readonly StreamReplica[],
): string | undefined {
  if (info !== undefined && info.cluster?.leader === leader) return info.created;
  const created = leaderReplica?.detail.created ?? info?.created;
  if (created !== undefined) return created;
  const reportedTimes = new Set(details.map(({ detail }) => detail.created));
  return reportedTimes.size === 1 ? [...reportedTimes][0] : undefined;
}

const noLeader = "the stream has no leader";

/**
 * The reports on the group: from the servers with a replica, and from the server that answered INFO. That is the
 * leader, or, without one, a member that does not give its name but lists itself among the others.
 */
function memberReports(info: StreamInfo | undefined, details: readonly StreamReplica[]): readonly MemberReport[] {
  const serverReports = details.map(
    ({ server, detail }): MemberReport => ({ server, group: detail.cluster ?? { leader: server } }),
  );
  const cluster = info?.cluster as GroupAnswer | undefined;
  if (!cluster) return serverReports;
  if (cluster.leader) {
    // INFO came later than the servers' answers. If another server claimed to lead then, both claims count.
    return [
      { server: cluster.leader, group: cluster },
      ...serverReports.filter(({ server }) => server !== cluster.leader),
    ];
  }
  const [member] = cluster.replicas ?? [];
  return serverReports.length > 0 || !member ? serverReports : [{ server: member.name, group: cluster }];
}

export function toStreamSettings(config: StreamConfig): StreamSettings {
  return {
    replicas: config.num_replicas || 1,
    storage: config.storage ?? "file",
    retention: config.retention ?? "limits",
    placement: config.placement ?? null,
    maxBytes: config.max_bytes ?? -1,
    allowDirect: config.allow_direct ?? false,
    sealed: config.sealed ?? false,
    mirror: config.mirror ? originOf(config.mirror) : null,
    sources: (config.sources ?? []).map(originOf),
  };
}

function originOf({ name, external }: StreamSource): StreamOrigin {
  return { name, external: external?.api ?? null };
}

function countersOf(state: ReplicaState): StreamCounters {
  const { messages, bytes, first_seq, last_seq, num_deleted } = state;
  return {
    messages,
    bytes,
    firstSeq: first_seq,
    lastSeq: last_seq,
    deleted: num_deleted ?? 0,
    firstTime: timeOf(state.first_ts),
    lastTime: timeOf(state.last_ts),
  };
}

/** The server reports the year 1 for "none". */
const timeOf = (time: string | undefined): string | null =>
  time === undefined || time.startsWith("0001-") ? null : time;

function replicaOf({ server, detail }: StreamReplica, maxAgeNs = 0): ObservedReplica {
  const { state, cluster, created } = detail;
  const ageMs = currentDate().getTime() - Date.parse(timeOf(state.first_ts) ?? "");
  return {
    server,
    state: countersOf(state),
    lost: state.lost?.msgs?.length ?? 0,
    leader: cluster?.leader ? identity({ name: cluster.leader }).name : null,
    ...(created === undefined ? {} : { created }),
    ...(maxAgeNs > 0 && state.messages > 0 && ageMs * 1e6 > maxAgeNs && { hasExpired: true }),
  };
}

/** The target of a peer change that is in progress. Servers report it from 2.15 on. */
function desiredOf(groups: readonly (GroupAnswer | undefined)[]): DesiredGroup | null {
  const desired = groups.find((group) => group?.desired)?.desired;
  if (!desired) return null;
  const { type = "", description = "", err } = desired.status ?? {};
  return {
    peers: (desired.replicas ?? []).map(({ name }) => name),
    type,
    description: err ? `${description}: ${err}` : description,
  };
}
