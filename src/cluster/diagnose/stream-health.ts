/**
 * Classifies each stream for the planner. The main task is to find its group, the servers that host its replicas. A
 * dead stream reports none, so the ledger's last record is used, unless a running server contradicts it.
 */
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
  /** The stream in the latest probe; null: only the ledger knows it. */
  readonly seen: ObservedStream | null;
  /** Its ledger entry, if it has one. */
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

interface ClusterContext {
  readonly servers: ReadonlyMap<string, ServerHealth>;
  /** Servers that listed their streams in every probe. */
  readonly listingServers: ReadonlySet<string>;
  /**
   * A stream that has been leaderless since this time or longer has failed its election. null up to 2.11, where even
   * empty replicas vote, so that every online replica counts as a voter.
   */
  readonly electionCutoff: string | null;
}

export function healthOfStreams(
  { clusterState, ledger }: { readonly clusterState: ClusterState; readonly ledger: Ledger },
  servers: ReadonlyMap<string, ServerHealth>,
  { emptyReplicasOutvote }: Pick<ClusterRules, "emptyReplicasOutvote">,
  electionMs: number,
): readonly StreamHealth[] {
  const electionCutoff = emptyReplicasOutvote
    ? null
    : new Date(Date.parse(clusterState.later.takenAt) - electionMs).toISOString();
  const context = { servers, listingServers: serversThatList(clusterState, servers), electionCutoff };
  const listedAccounts = new Set(
    clusterState.later.accounts.filter(({ inventory }) => isKnown(inventory)).map(({ name }) => name),
  );
  return joinProbesAndLedger(clusterState, ledger)
    .filter((stream) => mayStillExist(stream, listedAccounts))
    .map((stream) => assessStream(stream, context));
}

/** Every stream in the latest probe or the ledger, sorted by key. */
function joinProbesAndLedger({ earlier, later }: ClusterState, ledger: Ledger): readonly KnownStream[] {
  const ledgerEntries = new Map(ledger.streams.map((stream) => [streamKey(stream.account, stream.name), stream]));
  const laterStreams = byKey(later);
  const earlierStreams = earlier && byKey(earlier);
  const allStreams = new Map<string, LedgerStream | ObservedStream>([...ledgerEntries, ...laterStreams]);
  return [...allStreams]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, { account, name }]) => ({
      key,
      account,
      name,
      earlier: earlierStreams?.get(key) ?? null,
      later: laterStreams.get(key) ?? null,
      remembered: ledgerEntries.get(key) ?? null,
    }));
}

/** Only its account's complete list proves that a stream is gone. Without one, the stream may be on dead servers. */
function mayStillExist({ account, later }: KnownStream, listedAccounts: ReadonlySet<string>): boolean {
  const wasFound = later !== null && later.answer.kind !== "not-found";
  return wasFound || !listedAccounts.has(account);
}

function assessStream(stream: KnownStream, context: ClusterContext): StreamHealth {
  const { servers, electionCutoff } = context;
  const { key, account, name, earlier, later, remembered } = stream;
  const settings = later && knownOr(later.config, null);
  const peers = later === null ? [] : knownOr(later.peers, []);
  const replicas = replicasFurthestFirst(later);
  const wanted = settings?.replicas ?? remembered?.replicas ?? null;
  const currentLeader = later && knownOr(later.leader, null);
  // A stream that is new since the first probe cannot have had another leader.
  const isLeaderStable = earlier === null || earlier.leader === currentLeader;
  const stableLeader = isLeaderStable ? currentLeader : null;

  const reportedGroup = findReportedGroup(peers, currentLeader, servers);
  const { group, movedFrom } = reportedGroup
    ? { group: reportedGroup, movedFrom: [] }
    : inferGroup(stream, wanted, context);
  const { alive = [], dead = [] } = Object.groupBy(group ?? [], (server) =>
    canServeReplica(servers, server, currentLeader !== null) ? "alive" : "dead",
  );
  const kind = streamCondition({
    size: group?.length ?? null,
    alive: alive.length,
    voters: currentLeader === null ? countVoters({ alive, replicas, remembered }, electionCutoff) : alive.length,
    led: stableLeader !== null,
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
    quorum: quorumOf(group?.length ?? 0),
    leader: stableLeader,
    kind,
    moving: later !== null && isMoving(later),
    divergence: differences.map((difference) => `${difference.replica.server} ${differenceText(difference)}`),
    replicas,
    state: later === null ? null : knownOr(later.state, null),
    settings,
    peers,
    seen: later,
    remembered,
  };
}

function replicasFurthestFirst(stream: ObservedStream | null): readonly ObservedReplica[] {
  const replicas = stream === null ? [] : knownOr(stream.replicas, []);
  return replicas.toSorted((a, b) => b.state.lastSeq - a.state.lastSeq || b.state.messages - a.state.messages);
}

function canServeReplica(servers: ReadonlyMap<string, ServerHealth>, name: string, hasLeader: boolean): boolean {
  const server = servers.get(name);
  // A server with JetStream disabled responds, but serves no replica.
  if (server?.kind !== "alive" && server?.kind !== "starting") return false;
  if (hasLeader) return true;
  // A removed server that runs outside the meta group cannot help to elect a leader.
  const isMembershipKnown = [...servers.values()].some(({ member }) => member);
  const isOutsider = isMembershipKnown && server.removedAt !== null && !server.member;
  return !isOutsider;
}

/** How many replicas of a leaderless stream can take part in an election. */
function countVoters(
  { alive, replicas, remembered }: Pick<StreamHealth, "alive" | "replicas" | "remembered">,
  electionCutoff: string | null,
): number {
  if (electionCutoff === null) return alive.length;
  // A replica that lost its disk cannot vote. If the stream has no messages, its counters look like all the others, and
  // only a failed election shows that votes are missing.
  const hasElectionFailed = remembered?.leaderlessSince != null && remembered.leaderlessSince <= electionCutoff;
  return hasElectionFailed ? 0 : votersOf(alive, replicas);
}

/** Servers before 2.15 do not report a move, but show more peers than replicas. */
const isMoving = ({ desired, config, peers }: ObservedStream): boolean =>
  desired !== null || (isKnown(config) && knownOr(peers, []).length > config.replicas);

/** The members that servers report. For an R1 stream that is its leader. Null if they report none. */
function findReportedGroup(
  peers: readonly ObservedPeer[],
  leader: string | null,
  servers: ReadonlyMap<string, ServerHealth>,
): readonly string[] | null {
  if (peers.length === 0) return leader === null ? null : [leader];
  const namesByPeerId = new Map([...servers.values()].map(({ name, peer }) => [peer, name]));
  return [...new Set(peers.map(({ name, peer: peerId }) => name ?? namesByPeerId.get(peerId) ?? peerId))];
}

/** Derives an unreported group from the ledger and the replicas that still respond. */
function inferGroup(
  { earlier, later, remembered }: KnownStream,
  wantedReplicas: number | null,
  { listingServers }: ClusterContext,
): Pick<StreamHealth, "group" | "movedFrom"> {
  const movedFrom = formerHosts(remembered, [earlier, later], listingServers);
  const isLedgerStale = movedFrom.length > 0;
  if (isLedgerStale) return { group: null, movedFrom };

  const recordedHosts = remembered?.servers ?? [];
  const respondingHosts = replicasFurthestFirst(later).map(({ server }) => server);
  if (recordedHosts.length > 0) return { group: [...new Set([...recordedHosts, ...respondingHosts])], movedFrom };
  const haveAllResponded = wantedReplicas !== null && respondingHosts.length >= wantedReplicas;
  return { group: haveAllResponded ? respondingHosts : null, movedFrom };
}

/** Servers that listed their streams in every probe. */
function serversThatList(
  { earlier, later }: ClusterState,
  servers: ReadonlyMap<string, ServerHealth>,
): ReadonlySet<string> {
  const probes = earlier === null ? [later] : [earlier, later];
  const lists = (probe: Probe, name: string): boolean => {
    const jetstream = probe.servers.find((server) => server.name === name)?.jetstream;
    return jetstream !== undefined && isKnown(jetstream) && jetstream.enabled && isKnown(jetstream.streams);
  };
  const alive = [...servers.values()].filter(({ kind }) => kind === "alive").map(({ name }) => name);
  return new Set(alive.filter((name) => probes.every((probe) => lists(probe, name))));
}

/**
 * Servers that had the stream when it was last seen, but not any more. It has moved, maybe to a dead server that nobody
 * remembers. Streams that Relight has deleted or is restoring do not count.
 */
function formerHosts(
  remembered: LedgerStream | null,
  observations: readonly (ObservedStream | null)[],
  listingServers: ReadonlySet<string>,
): readonly string[] {
  if (remembered === null || remembered.deletedAt !== null || remembered.restoringAt !== null) return [];
  const holds = (server: string): boolean =>
    observations.some(
      (stream) => stream !== null && knownOr(stream.replicas, []).some((replica) => replica.server === server),
    );
  return remembered.servers.filter((server) => listingServers.has(server) && !holds(server));
}

function byKey(probe: Probe): ReadonlyMap<string, ObservedStream> {
  return new Map(
    probe.accounts.flatMap((account) =>
      account.streams.map((stream) => [streamKey(account.name, stream.name), stream]),
    ),
  );
}
