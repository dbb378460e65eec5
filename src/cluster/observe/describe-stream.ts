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

/** Combines two sources: the account's STREAM.INFO response, and each server's report on its own replica. */
export function describeStream(evidence: StreamEvidence): ObservedStream {
  const { account, name, answer, info } = evidence;
  const replicas = isUnknown(evidence.replicas) ? [] : evidence.replicas;
  const { leader, claimants, peers } = describeGroup(memberReports(info, replicas));
  const leaderDetail = replicas.find(({ server }) => server === leader)?.detail;
  const reports: StreamReports = { info, replicas, leader, leaderDetail };
  const config = info?.config ?? replicas.find(({ detail }) => detail.config)?.detail.config;
  const isReported = info !== undefined || replicas.length > 0;
  const unreported: Unknown =
    answer.kind === "not-asked" ? { unseen: "no-account-credential" } : { unseen: "no-answer" };
  return {
    account,
    name,
    answer,
    config: config ? toStreamSettings(config) : unreported,
    created: creationTime(reports) ?? unreported,
    raftGroup: isReported ? raftGroupName(reports) : unreported,
    leader: isReported ? leader : unreported,
    claimants,
    peers: isReported ? peers : unreported,
    state: isReported ? leaderCounters(reports) : unreported,
    replicas: isUnknown(evidence.replicas)
      ? evidence.replicas
      : evidence.replicas.map((replica) => replicaOf(replica, config?.max_age)),
    desired: pendingPeerChange(reports),
    consumers: evidence.consumers,
  };
}

interface StreamReports {
  readonly info: StreamInfo | undefined;
  readonly replicas: readonly StreamReplica[];
  readonly leader: string | null;
  /** The leader's report on its own replica. */
  readonly leaderDetail: StreamDetail | undefined;
}

/** Only the leader's counters are reliable. STREAM.INFO is newer, so it wins if the leader sent it. */
function leaderCounters({ info, leader, leaderDetail }: StreamReports): Known<StreamCounters> {
  const isInfoFromLeader = info?.cluster?.leader === leader;
  const state = isInfoFromLeader ? info?.state : (leaderDetail?.state ?? info?.state);
  if (leader === null || !state) return { unseen: "not-told", detail: "the stream has no leader" };
  return countersOf(state);
}

/** The `cluster` section of every report, which describes the stream's Raft group. */
const clusterSections = ({ info, replicas }: StreamReports): readonly GroupAnswer[] =>
  [info?.cluster as GroupAnswer | undefined, ...replicas.map(({ detail }) => detail.cluster)].filter(
    (section) => section != null,
  );

function raftGroupName(reports: StreamReports): string | null {
  const section = clusterSections(reports).find(({ raft_group }) => raft_group);
  return section?.raft_group ?? reports.leaderDetail?.stream_raft_group ?? null;
}

/**
 * The creation time, preferably the leader's, because a rejoining server may first report an older stream of this name.
 * The fallbacks are STREAM.INFO from any member, then the time on which all replicas agree.
 */
function creationTime({ info, replicas, leader, leaderDetail }: StreamReports): string | undefined {
  if (info !== undefined && info.cluster?.leader === leader) return info.created;
  const created = leaderDetail?.created ?? info?.created;
  if (created !== undefined) return created;
  const reportedTimes = new Set(replicas.map(({ detail }) => detail.created));
  return reportedTimes.size === 1 ? [...reportedTimes][0] : undefined;
}

/**
 * Each member's view of the Raft group. A server that reports no group has the only replica, and so is the leader.
 */
function memberReports(info: StreamInfo | undefined, replicas: readonly StreamReplica[]): readonly MemberReport[] {
  const serverReports = replicas.map(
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
  if (serverReports.length > 0) return serverReports;
  // Without a leader, INFO comes from a member that does not identify itself. Attribute it to the first one listed.
  const [member] = cluster.replicas ?? [];
  return member ? [{ server: member.name, group: cluster }] : [];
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
  const firstMessageAgeMs = currentDate().getTime() - Date.parse(timeOf(state.first_ts) ?? "");
  return {
    server,
    state: countersOf(state),
    lost: state.lost?.msgs?.length ?? 0,
    leader: cluster?.leader ? identity({ name: cluster.leader }).name : null,
    ...(created === undefined ? {} : { created }),
    ...(maxAgeNs > 0 && state.messages > 0 && firstMessageAgeMs * 1e6 > maxAgeNs && { hasExpired: true }),
  };
}

/** The target of a peer change that is in progress. Servers report it from 2.15 on. */
function pendingPeerChange(reports: StreamReports): DesiredGroup | null {
  const desired = clusterSections(reports).find((section) => section.desired)?.desired;
  if (!desired) return null;
  const { type = "", description = "", err } = desired.status ?? {};
  return {
    peers: (desired.replicas ?? []).map(({ name }) => name),
    type,
    description: err ? `${description}: ${err}` : description,
  };
}
