import type {
  ClusterState,
  ObservedPeer,
  ObservedReplica,
  ObservedStream,
  Probe,
  StreamCounters,
  StreamSettings,
} from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { type Ledger, type LedgerStream, streamKey } from "../state/ledger.ts";
import { isBehind } from "../state/observed-stream.ts";
import { quorumOf } from "../state/quorum.ts";
import type { ClusterRules } from "../state/version-hazards.ts";
import { differenceText, replicaDifferences } from "./replica-differences.ts";
import type { ServerHealth } from "./server-health.ts";
import { type StreamCondition, streamCondition, votersOf } from "./stream-condition.ts";

/** The condition of a stream, from both probes and the ledger. Servers are named as in `ServerHealth`. */
export interface StreamHealth {
  readonly key: string;
  readonly account: string;
  readonly name: string;
  /** The wanted number of replicas, if necessary from the ledger; null: not known. */
  readonly wanted: number | null;
  /** The servers of its group, if necessary as last seen; null: nobody knows where it is. */
  readonly group: readonly string[] | null;
  /** Servers that had it when it was last seen, but not any more: it was moved or created again since. */
  readonly movedFrom: readonly string[];
  readonly alive: readonly string[];
  readonly dead: readonly string[];
  /** The number of members that it needs to go on: more than half. */
  readonly quorum: number;
  /** The leader, if both probes show the same one, or if the stream is new; otherwise null. */
  readonly leader: string | null;
  readonly kind: StreamCondition;
  /** It has more members than wanted, or the cluster reports a change. */
  readonly moving: boolean;
  /** How its replicas differ; empty: no difference was seen. */
  readonly divergence: readonly string[];
  /** Replicas that living servers reported; the one that reaches furthest comes first. */
  readonly replicas: readonly ObservedReplica[];
  readonly state: StreamCounters | null;
  readonly settings: StreamSettings | null;
  readonly peers: readonly ObservedPeer[];
  readonly seen: ObservedStream | null;
  readonly remembered: LedgerStream | null;
}

/** A stream in both probes and in the ledger. */
interface KnownStream {
  readonly key: string;
  readonly account: string;
  readonly name: string;
  readonly earlier: ObservedStream | null;
  readonly later: ObservedStream | null;
  readonly remembered: LedgerStream | null;
}

interface Surroundings {
  readonly servers: ReadonlyMap<string, ServerHealth>;
  /** Servers that listed their streams in every probe. */
  readonly listing: ReadonlySet<string>;
  /** A stream without a leader since this time will not elect one. null: empty replicas vote, too, so it may. */
  readonly overdue: string | null;
}

export function healthOfStreams(
  { clusterState, ledger }: { readonly clusterState: ClusterState; readonly ledger: Ledger },
  servers: ReadonlyMap<string, ServerHealth>,
  { emptyReplicasOutvote }: Pick<ClusterRules, "emptyReplicasOutvote">,
  electionMs: number,
): readonly StreamHealth[] {
  const overdue = emptyReplicasOutvote
    ? null
    : new Date(Date.parse(clusterState.later.takenAt) - electionMs).toISOString();
  const memory = new Map(ledger.streams.map((stream) => [streamKey(stream.account, stream.name), stream]));
  const now = byKey(clusterState.later);
  const then = clusterState.earlier === null ? new Map<string, ObservedStream>() : byKey(clusterState.earlier);
  const surroundings = { servers, listing: serversThatList(clusterState, servers), overdue };
  const complete = new Set(
    clusterState.later.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name),
  );
  const keys = new Map<string, { readonly account: string; readonly name: string }>([...memory, ...now]);
  return [...keys.entries()]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, { account, name }]) => {
      const later = now.get(key) ?? null;
      // If a complete list lacks the stream, it does not exist any more, and `regressions` reports it. If nobody lists
      // the account, all its streams may have been on dead servers.
      if ((later === null || later.answer.kind === "not-found") && complete.has(account)) return [];
      const earlier = then.get(key) ?? null;
      return [judge({ key, account, name, earlier, later, remembered: memory.get(key) ?? null }, surroundings)];
    });
}

function judge(stream: KnownStream, { servers, listing, overdue }: Surroundings): StreamHealth {
  const { key, account, name, earlier, later, remembered } = stream;
  const settings = later !== null && isKnown(later.config) ? later.config : null;
  const peers = later === null ? [] : knownOr(later.peers, []);
  const leads = later === null ? null : knownOr(later.leader, null);
  const led = earlier === null ? null : knownOr(earlier.leader, null);
  // A stream that is new since the first probe cannot have had another leader.
  const leader = leads !== null && (leads === led || earlier === null) ? leads : null;
  const replicas = [...(later === null ? [] : knownOr(later.replicas, []))].sort(
    (a, b) => b.state.lastSeq - a.state.lastSeq || b.state.messages - a.state.messages,
  );
  const wanted = settings?.replicas ?? remembered?.replicas ?? null;
  const movedFrom = peers.length > 0 || leads !== null ? [] : serversLeft(remembered, [earlier, later], listing);
  const group =
    movedFrom.length > 0 ? null : findGroup({ peers, leader: leads, replicas, remembered, wanted }, servers);
  // A server whose JetStream is off serves no replica, even if it answers.
  const isOff = (server: string): boolean => !["alive", "starting"].includes(servers.get(server)?.kind ?? "silent");
  // A removed server that is back, but no member, gives no stream a leader.
  const isOut = (server: string): boolean => servers.get(server)?.removedAt != null && !servers.get(server)?.member;
  const hasMembers = [...servers.values()].some(({ member }) => member);
  const isDead = (server: string): boolean => isOff(server) || (leads === null && hasMembers && isOut(server));
  const alive = (group ?? []).filter((server) => !isDead(server));
  const dead = (group ?? []).filter(isDead);
  const quorum = quorumOf(group?.length ?? 0);
  const moving =
    later !== null && (later.desired !== null || (wanted !== null && peers.length > wanted && settings !== null));
  // If the stream has no messages, nobody can tell which replica was emptied.
  const isOverdue = overdue !== null && remembered?.leaderlessSince != null && remembered.leaderlessSince <= overdue;
  const kind = streamCondition({
    size: group?.length ?? null,
    alive: alive.length,
    voters: leads !== null || overdue === null ? alive.length : isOverdue ? 0 : votersOf(alive, replicas),
    led: leader !== null,
    behind: peers.some(isBehind),
    wanted,
  });
  const differences = later === null ? [] : replicaDifferences(earlier, later);
  return {
    key,
    account,
    name,
    wanted,
    group,
    movedFrom,
    alive,
    dead,
    quorum,
    leader,
    kind,
    moving,
    divergence: differences.map((one) => `${one.replica.server} ${differenceText(one)}`),
    replicas,
    state: later === null ? null : knownOr(later.state, null),
    settings,
    peers,
    seen: later,
    remembered,
  };
}

/**
 * The members that servers report. For an R1 stream that is its leader; for a dead stream only the ledger knows them.
 */
function findGroup(
  {
    peers,
    leader,
    replicas,
    remembered,
    wanted,
  }: Pick<StreamHealth, "peers" | "leader" | "replicas" | "remembered" | "wanted">,
  servers: ReadonlyMap<string, ServerHealth>,
): readonly string[] | null {
  const named = new Map([...servers.values()].map(({ name, peer }) => [peer, name]));
  if (peers.length > 0) return [...new Set(peers.map(({ name, peer }) => name ?? named.get(peer) ?? peer))];
  if (leader !== null) return [leader];
  if (remembered !== null && remembered.servers.length > 0) {
    // Replicas on living servers count even if the ledger does not know them.
    return [...new Set([...remembered.servers, ...replicas.map(({ server }) => server)])];
  }
  // If the ledger does not know the stream, the replicas that answer are the whole group only if none is missing.
  if (wanted !== null && replicas.length >= wanted) return replicas.map(({ server }) => server);
  return null;
}

/** Servers that listed their streams in every probe. */
function serversThatList(
  { earlier, later }: ClusterState,
  servers: ReadonlyMap<string, ServerHealth>,
): ReadonlySet<string> {
  const probes = earlier === null ? [later] : [earlier, later];
  const lists = (probe: Probe, name: string): boolean => {
    const jetstream = probe.servers.find((one) => one.name === name)?.jetstream;
    return jetstream !== undefined && isKnown(jetstream) && jetstream.enabled && isKnown(jetstream.streams);
  };
  const alive = [...servers.values()].filter(({ kind }) => kind === "alive").map(({ name }) => name);
  return new Set(alive.filter((name) => probes.every((probe) => lists(probe, name))));
}

/**
 * Servers that had the stream when it was last seen, but not any more. It has moved, maybe to a dead server that nobody
 * remembers. Streams that Relight has deleted or is restoring do not count.
 */
function serversLeft(
  remembered: LedgerStream | null,
  seen: readonly (ObservedStream | null)[],
  listing: ReadonlySet<string>,
): readonly string[] {
  if (remembered === null || remembered.deletedAt !== null || remembered.restoringAt !== null) return [];
  const holds = (server: string): boolean =>
    seen.some((stream) => stream !== null && knownOr(stream.replicas, []).some((replica) => replica.server === server));
  return remembered.servers.filter((server) => listing.has(server) && !holds(server));
}

function byKey(probe: Probe): ReadonlyMap<string, ObservedStream> {
  return new Map(
    probe.accounts.flatMap((account) =>
      account.streams.map((stream) => [streamKey(account.name, stream.name), stream]),
    ),
  );
}
