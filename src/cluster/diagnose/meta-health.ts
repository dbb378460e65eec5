import { nameList } from "../../text/text.ts";
import type { ClusterState, ObservedMeta, Probe } from "../state/cluster-state.ts";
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
  readonly rescue: boolean;
  /** Membership changes are under way. */
  readonly changing: boolean;
}

export function metaHealth(clusterState: ClusterState, servers: ReadonlyMap<string, ServerHealth>): MetaHealth {
  const later = isKnown(clusterState.later.meta) ? clusterState.later.meta : null;
  const earlier =
    clusterState.earlier !== null && isKnown(clusterState.earlier.meta) ? clusterState.earlier.meta : null;
  const all = [...servers.values()];
  const answers = all.filter(({ kind }) => kind === "alive" || kind === "starting");
  // Only a leader lists the members. Without one, all servers that answer count as members.
  const living = later !== null && isKnown(later.peers) ? answers.filter(({ member }) => member) : answers;
  const size = later?.size ?? 0;
  const judged = (kind: MetaHealth["kind"], why: string): MetaHealth => ({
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
    return judged("unknown", "the meta group state was missing from one of the two probes");
  for (const [meta, probe] of [
    [earlier, clusterState.earlier],
    [later, clusterState.later],
  ] as const) {
    const rivals = claimants(meta);
    if (rivals.length > 1) {
      return judged("two-leaders", `${rivals.join(" and ")} each claimed to be the meta leader at ${probe?.takenAt}`);
    }
  }
  if (sizesDiffer(later, clusterState.later)) {
    return judged("two-leaders", "servers report different meta group sizes (possible split brain)");
  }
  if (later.leader === null && earlier.leader === null) {
    return judged("down", later.whyNoLeader ?? "there is no meta leader");
  }
  if (later.leader !== earlier.leader) {
    return judged("electing", `the meta leader changed from ${earlier.leader ?? "none"} to ${later.leader ?? "none"}`);
  }
  // If other servers name another leader, there may be two.
  const others = [...new Set(later.claims.map(({ leader }) => leader))].filter(
    (named) => named !== null && named !== later.leader,
  );
  if (others.length > 0) {
    return judged(
      "two-leaders",
      `${later.leader} is the meta leader, but other servers report ${others.join(", ")} as the leader`,
    );
  }
  return judged("led", "");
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
    return jetstream !== undefined && isKnown(jetstream) && knownOr(jetstream.streams, 1) === 0;
  };
  const told = meta.claims.filter(({ server }) => !isEmpty(server));
  // With a leader, a follower may just be a moment behind.
  return meta.leader === null && new Set(told.map(({ size }) => size)).size > 1;
}

/** Reasons why Relight must not do anything. */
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
  const claimed = (probe: Probe, both: boolean): ReadonlyMap<string, readonly string[]> => {
    const found = new Map<string, readonly string[]>();
    for (const account of probe.accounts) {
      for (const stream of account.streams) {
        const told = knownOr(stream.replicas, []).flatMap(({ leader }) => (leader === null ? [] : [leader]));
        const named = [...new Set(told)].sort();
        const key = streamKey(account.name, stream.name);
        if (stream.claimants.length > 1) found.set(key, stream.claimants);
        else if (both && named.length > 1) found.set(key, named);
      }
    }
    return found;
  };
  const sure = new Map([...claimed(earlier, false), ...claimed(later, false)]);
  const before = claimed(earlier, true);
  for (const [key, servers] of claimed(later, true)) if (before.has(key) && !sure.has(key)) sure.set(key, servers);
  return [...sure.entries()]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, servers]) => `${key} may have multiple leaders: ${nameList(servers)}`);
}
