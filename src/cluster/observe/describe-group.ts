import type { Known } from "../state/known.ts";
import type { ObservedPeer } from "../state/observed-server.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { hasQuorumBehindIt } from "../state/quorum.ts";
import type { GroupAnswer, PeerAnswer } from "./server-answers.ts";

/** What one member reports of its Raft group. */
export interface MemberReport {
  readonly server: string;
  readonly group: Pick<GroupAnswer, "leader" | "replicas">;
  /** The quorum, if it is not the majority of the listed members. */
  readonly quorum?: number | undefined;
}

export interface ObservedGroup {
  readonly leader: string | null;
  readonly claimants: readonly string[];
  readonly peers: Known<readonly ObservedPeer[]>;
}

/** The text that a server gives as the name of a peer that it has not heard since its start. */
const ghostName = /^Server name unknown/;

/**
 * Puts a Raft group together from the reports of its members. Only a leader knows the condition of the others, so what
 * followers report of them is left out. A server that claims to lead without a quorum does not count as leader.
 */
export function describeGroup(reports: readonly MemberReport[]): ObservedGroup {
  const claims = reports.filter(({ server, group }) => group.leader === server);
  const claimants = [...new Set(claims.map(({ server }) => server))].sort();
  const claimedGroups = claims.map(({ server, group, quorum }) => {
    return { server, quorum, peers: peersOfLeader(server, group.replicas ?? []) };
  });
  const groupsWithQuorum = claimedGroups.filter(({ server, peers, quorum }) =>
    hasQuorumBehindIt(server, peers, quorum),
  );
  // A claimant without a quorum is not the leader, but still has the best information on the peers.
  const [chosen] = groupsWithQuorum.length > 0 ? groupsWithQuorum : claimedGroups;
  const leader = groupsWithQuorum.length === 1 ? (chosen?.server ?? null) : null;
  if (chosen) return { leader, claimants, peers: chosen.peers };
  return { leader, claimants, peers: peersOfFollowers(reports) };
}

function peersOfLeader(leader: string, replicas: readonly PeerAnswer[]): readonly ObservedPeer[] {
  const itself: ObservedPeer = {
    name: leader,
    peer: peerIdOf(leader),
    standing: { current: true, offline: false, activeMs: null, lag: 0 },
  };
  const others = replicas
    .filter(({ name }) => name !== leader)
    .map((replica): ObservedPeer => {
      const { current = false, offline = false, active = 0, lag = 0 } = replica;
      return {
        ...identity(replica),
        standing: { current, offline, activeMs: active > 0 ? Math.round(active / 1e6) : null, lag },
      };
    });
  return byName([itself, ...others]);
}

/** Only names: every member that is listed, and those that reported, because a member may not list itself. */
function peersOfFollowers(reports: readonly MemberReport[]): Known<readonly ObservedPeer[]> {
  const peers = new Map<string, ObservedPeer>();
  const add = (member: Pick<ObservedPeer, "name" | "peer">): void => {
    peers.set(member.peer, { ...member, standing: { unseen: "not-told", detail: "the Raft group has no leader" } });
  };
  for (const { server, group } of reports) {
    add({ name: server, peer: peerIdOf(server) });
    for (const replica of group.replicas ?? []) add(identity(replica));
  }
  if (peers.size === 0) return { unseen: "no-answer" };
  return byName([...peers.values()]);
}

/** The name and id of a peer. The name is null if the server has not heard it. */
export function identity({ name, peer }: PeerAnswer): Pick<ObservedPeer, "name" | "peer"> {
  if (ghostName.test(name)) return { name: null, peer: peer ?? /peerID: (\w+)/.exec(name)?.[1] ?? "" };
  return { name, peer: peer ?? peerIdOf(name) };
}

/** Ghosts, which have no name, come last. */
function byName(peers: readonly ObservedPeer[]): readonly ObservedPeer[] {
  const rank = ({ name, peer }: ObservedPeer): string => (name === null ? `1${peer}` : `0${name}`);
  return [...peers].sort((a, b) => rank(a).localeCompare(rank(b)));
}
