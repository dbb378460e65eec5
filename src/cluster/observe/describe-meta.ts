import { isKnown, type Known } from "../state/known.ts";
import type { MetaClaim, ObservedMeta, ObservedPeer } from "../state/observed-server.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { quorumOf } from "../state/quorum.ts";
import { describeGroup, identity, type MemberReport } from "./describe-group.ts";
import type { MetaAnswer } from "./server-answers.ts";
import type { ServerView } from "./system-view.ts";

/** Puts the meta group together from the reports of all servers. Unknown: no server that answers belongs to one. */
export function describeMeta(servers: readonly ServerView[]): Known<ObservedMeta> {
  const answers = servers.flatMap(({ ping, jsz }) => {
    const meta = (isKnown(jsz) ? jsz.meta_cluster : undefined) ?? ping.statsz?.jetstream?.meta;
    return meta ? [{ server: ping.server.name, meta, hasStreams: isKnown(jsz) && (jsz.streams ?? 0) > 0 }] : [];
  });
  if (answers.length === 0) return { unseen: "not-told", detail: "no reachable server is in a meta group" };
  const reports = answers.map(({ server, meta }): MemberReport => {
    const { leader, replicas = null } = meta;
    return { server, group: { replicas, leader: leader || undefined }, quorum: requiredQuorum(meta) };
  });
  const { leader, claimants, peers } = describeGroup(reports);
  // `claims` has the leader and group size as each server sees them. `claimants` are the servers that name themselves.
  const claims = answers.map(({ server, meta }): MetaClaim => {
    // A server may know its leader only by the peer id.
    const reportedLeader = meta.leader ? identity({ name: meta.leader }) : null;
    const nameFromPeerId = answers.find((other) => peerIdOf(other.server) === reportedLeader?.peer)?.server;
    return { server, leader: reportedLeader?.name ?? nameFromPeerId ?? null, size: meta.cluster_size ?? 0 };
  });
  const leaderReport = answers.find(({ server }) => server === leader)?.meta;
  // A server that came back with an emptied disk reports only its configured size.
  const serversWithStreams = answers.filter(({ hasStreams }) => hasStreams);
  const sizes = (serversWithStreams.length > 0 ? serversWithStreams : answers).map(
    ({ meta }) => meta.cluster_size ?? 0,
  );
  const size = leaderReport?.cluster_size ?? Math.max(...sizes);
  const areAllMembersListed = isKnown(peers) && peers.length >= size;
  return {
    leader,
    whyNoLeader: leader === null ? whyNoLeader(claims, claimants, peers, size) : null,
    claims,
    size,
    quorumNeeded: leaderReport?.quorum_needed ?? quorumOf(size),
    // Without a leader old servers report only the size, and those that answer may not be all members.
    peers: areAllMembersListed ? peers : { unseen: "not-told", detail: "only the meta leader can list all members" },
    rescue: answers.some(({ meta }) => meta.rescue === true),
    pending: pendingOf(leaderReport),
  };
}

/**
 * The quorum, or undefined if it is simply the majority of the listed members. It is lower during a meta rescue. It can
 * be higher after servers were renamed, because their old names still count but are not listed.
 */
function requiredQuorum({ rescue, quorum_needed, cluster_size = 0, replicas }: MetaAnswer): number | undefined {
  if (rescue) return quorum_needed;
  const listedMembers = (replicas?.length ?? 0) + 1;
  return cluster_size > listedMembers ? quorumOf(cluster_size) : undefined;
}

function pendingOf(meta: MetaAnswer | undefined): ObservedMeta["pending"] {
  if (meta === undefined) return { unseen: "not-told", detail: "there is no meta leader" };
  // On older servers "pending" means the JetStream API requests of that server.
  return meta.pending_requests === undefined ? { unseen: "not-told" } : (meta.pending ?? 0) + meta.pending_requests;
}

function whyNoLeader(
  claims: readonly MetaClaim[],
  claimants: readonly string[],
  peers: Known<readonly ObservedPeer[]>,
  size: number,
): string {
  const [claimant] = claimants;
  if (claimants.length > 1) return `${claimants.join(" and ")} each claim leadership`;
  if (claimant !== undefined) {
    const members = isKnown(peers) ? Math.max(peers.length, size) : size;
    return `${claimant} claims leadership but has not reached a quorum of ${members} members in the last 10 s`;
  }
  const reportedLeaders = [...new Set(claims.flatMap(({ leader }) => (leader === null ? [] : [leader])))];
  const silent = reportedLeaders.filter((name) => !claims.some(({ server }) => server === name));
  if (silent.length > 0) return `the reported leader (${silent.join(" or ")}) is unreachable`;
  if (reportedLeaders.length > 0)
    return `the reported leader (${reportedLeaders.join(" or ")}) does not claim leadership`;
  return "no reachable server reports a leader";
}
