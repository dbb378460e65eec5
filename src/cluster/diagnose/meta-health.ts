import { nameList } from "../../text/text.ts";
import { allStreams, type ClusterState, type ObservedMeta, type Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { streamKey } from "../state/ledger.ts";
import { quorumOf } from "../state/quorum.ts";
import type { ServerHealth } from "./server-health.ts";

/** The state of the meta group in both probes. */
export interface MetaHealth {
  readonly kind: /** Relight sees too little to tell. */
    | "unknown"
    /** More than one server may lead: there is a partition, or there was one. */
    | "two-leaders"
    /** The leader changed between the probes. */
    | "electing"
    /** Neither probe shows a leader. */
    | "down"
    | "led";
  /** For a person: why it is not led. */
  readonly why: string;
  readonly leader: string | null;
  readonly size: number;
  readonly quorum: number;
  /** Names of the members that answer. */
  readonly living: readonly string[];
  /** A meta rescue has temporarily lowered the quorum. */
  readonly rescue: boolean;
  /** Membership changes are under way. */
  readonly changing: boolean;
}

export function metaHealth(clusterState: ClusterState, servers: ReadonlyMap<string, ServerHealth>): MetaHealth {
  const later = isKnown(clusterState.later.meta) ? clusterState.later.meta : null;
  const earlier =
    clusterState.earlier !== null && isKnown(clusterState.earlier.meta) ? clusterState.earlier.meta : null;
  const all = [...servers.values()];
  const responding = all.filter(({ kind }) => kind === "alive" || kind === "starting");
  // Only a leader lists the members. Without one, all servers that answer count as members.
  const living = later !== null && isKnown(later.peers) ? responding.filter(({ member }) => member) : responding;
  const size = later?.size ?? 0;
  const verdict = (kind: MetaHealth["kind"], why: string): MetaHealth => ({
    kind,
    why,
    leader: later?.leader ?? null,
    size,
    quorum: quorumOf(size),
    living: living.map(({ name }) => name),
    rescue: later?.rescue ?? false,
    // A healthy group also has a pending request now and then. Only if both probes show one, a change is under way.
    changing: [earlier, later].every((meta) => meta !== null && knownOr(meta.pending, 0) > 0),
  });
  if (later === null || earlier === null)
    return verdict("unknown", "the meta group state was missing from one of the two probes");
  for (const [meta, probe] of [
    [earlier, clusterState.earlier],
    [later, clusterState.later],
  ] as const) {
    const rivals = claimants(meta);
    if (rivals.length > 1) {
      return verdict("two-leaders", `${rivals.join(" and ")} each claimed to be the meta leader at ${probe?.takenAt}`);
    }
  }
  if (sizesDiffer(later, clusterState.later)) {
    return verdict("two-leaders", "servers report different meta group sizes (possible split brain)");
  }
  if (later.leader === null && earlier.leader === null) {
    return verdict("down", later.whyNoLeader ?? "there is no meta leader");
  }
  if (later.leader !== earlier.leader) {
    return verdict("electing", `the meta leader changed from ${earlier.leader ?? "none"} to ${later.leader ?? "none"}`);
  }
  // If other servers name another leader, there may be two.
  const otherLeaders = [...new Set(later.claims.map(({ leader }) => leader))].filter(
    (named) => named !== null && named !== later.leader,
  );
  if (otherLeaders.length > 0) {
    return verdict(
      "two-leaders",
      `${later.leader} is the meta leader, but other servers report ${otherLeaders.join(", ")} as the leader`,
    );
  }
  return verdict("led", "");
}

/** Servers that claim to lead the meta group. */
export function claimants(meta: ObservedMeta): readonly string[] {
  return meta.claims.filter(({ server, leader }) => server === leader).map(({ server }) => server);
}

/**
 * Whether servers disagree on the size. Empty servers do not count: after the loss of a disk they report their
 * configured size.
 */
function sizesDiffer(meta: ObservedMeta, { servers }: Probe): boolean {
  const isEmpty = (name: string): boolean => {
    const jetstream = servers.find((server) => server.name === name)?.jetstream;
    return jetstream !== undefined && isKnown(jetstream) && jetstream.streams === 0;
  };
  const reliableClaims = meta.claims.filter(({ server }) => !isEmpty(server));
  // With a leader, a follower may just be a moment behind.
  return meta.leader === null && new Set(reliableClaims.map(({ size }) => size)).size > 1;
}

/** Signs of a network partition or split brain. While there are any, Relight must not change the cluster. */
export function holdReasons(
  clusterState: ClusterState,
  meta: MetaHealth,
  servers: ReadonlyMap<string, ServerHealth>,
): readonly string[] {
  const reasons: string[] = [];
  if (meta.kind === "two-leaders") reasons.push(meta.why);
  for (const { name, kind } of servers.values()) {
    if (kind === "contradicted") {
      reasons.push(
        `${name} is unreachable from Relight but still in contact with the meta leader (possible network partition)`,
      );
    }
  }
  reasons.push(...(clusterState.earlier === null ? [] : rivalLeaders(clusterState.earlier, clusterState.later)));
  return reasons;
}

/**
 * Streams that two servers claim to lead, or whose replicas name different leaders in both probes: there is a
 * partition, or two groups have the same name. Different names in only one probe mean an election.
 */
function rivalLeaders(earlier: Probe, later: Probe): readonly string[] {
  const rivals = new Map<string, readonly string[]>();
  for (const { account, name, claimants: servers } of [...allStreams(earlier), ...allStreams(later)]) {
    if (servers.length > 1) rivals.set(streamKey(account, name), servers);
  }
  const disputedEarlier = disputedLeaders(earlier);
  for (const [key, servers] of disputedLeaders(later)) {
    if (disputedEarlier.has(key) && !rivals.has(key)) rivals.set(key, servers);
  }
  return [...rivals]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, servers]) => `${key} may have multiple leaders: ${nameList(servers)}`);
}

/** By stream key: the leaders that its replicas follow, if there are several. */
function disputedLeaders(probe: Probe): ReadonlyMap<string, readonly string[]> {
  const disputed = new Map<string, readonly string[]>();
  for (const { account, name, replicas } of allStreams(probe)) {
    const leaders = new Set(knownOr(replicas, []).flatMap(({ leader }) => leader ?? []));
    if (leaders.size > 1) disputed.set(streamKey(account, name), [...leaders].sort());
  }
  return disputed;
}
