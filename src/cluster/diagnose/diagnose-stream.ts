import { nameList } from "../../text/text.ts";
import type { ClusterState, Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown, knownOr, type UnknownReason } from "../state/known.ts";
import type { ObservedPeer } from "../state/observed-server.ts";
import { isBehind, type ObservedConsumer, type ObservedStream } from "../state/observed-stream.ts";
import { inContact, quorumOf, slackOf } from "../state/quorum.ts";
import { type GroupFacts, streamCondition, votersOf } from "./stream-condition.ts";

export type StreamState =
  /** All wanted replicas are up and current. */
  | "healthy"
  /** It works, but lacks a replica, or has one that is behind. */
  | "short"
  /** Enough replicas are up, but none leads: an election, or a stuck group. Nothing can be written. */
  | "no-leader"
  /** Too few replicas are up to elect a leader, but their data is still there. Nothing can be written. */
  | "no-quorum"
  /** No living server holds any of it. Only its servers' disks or a backup can bring it back. */
  | "gone"
  /** The state is not known; the reason says why. */
  | "unknown";

export interface StreamVerdict {
  readonly account: string;
  readonly stream: string;
  readonly state: StreamState;
  /** One sentence for a person. */
  readonly reason: string;
  /** Peers that are down: they did not answer, or, if servers could not be asked, their leader says so. */
  readonly down: readonly string[];
  /** Peers that are up and behind. */
  readonly behind: readonly string[];
  /** Whether the earlier probe shows the same state; null: there was none. Act only on settled states. */
  readonly settled: boolean | null;
}

/** The state of every stream in the later probe, in its order. */
export function diagnoseStreams(clusterState: ClusterState): readonly StreamVerdict[] {
  const { earlier, later } = clusterState;
  return later.accounts.flatMap(({ name, streams }) => {
    const before = earlier?.accounts.find((account) => account.name === name)?.streams ?? [];
    return streams.map((stream): StreamVerdict => {
      const verdict = diagnoseStream(stream, later);
      const old = before.find((candidate) => candidate.name === stream.name);
      const settled =
        earlier === null ? null : old !== undefined && diagnoseStream(old, earlier).state === verdict.state;
      return { ...verdict, settled };
    });
  });
}

type Verdict = Omit<StreamVerdict, "settled">;

/** The state of one stream in one probe. */
export function diagnoseStream(stream: ObservedStream, probe: Probe): Verdict {
  const peers = livingPeers(stream, probe);
  const { down, behind } = peers;
  const verdict = (state: StreamState, reason: string): Verdict => {
    return { account: stream.account, stream: stream.name, state, reason, down, behind };
  };
  if (stream.claimants.length > 1) {
    return verdict("unknown", `${nameList(stream.claimants)} each claim leadership (possible network partition)`);
  }
  const group = summarizeGroup(stream, peers);
  const onlineText = `${group.alive} of ${group.size} replicas online`;
  const downText = down.length > 0 ? `; down: ${nameList(down)}` : "";
  switch (streamCondition(group)) {
    case "lost":
    case "unplaced":
      return verdict(...describeWithoutReplicas(stream, probe));
    case "below-quorum": {
      const quorum = quorumOf(group.size ?? 0);
      // If enough replicas are online, the quorum fails because those that restarted empty cannot vote.
      const emptyText = group.alive < quorum ? "" : `, but ${group.alive - group.voters} restarted empty`;
      return verdict("no-quorum", `${onlineText}${emptyText} (quorum: ${quorum})${downText}`);
    }
    case "leaderless":
      return verdict("no-leader", `${onlineText}, but no leader is elected${downText}`);
    default:
      return verdict(...describeWithLeader(stream, peers));
  }
}

/**
 * Counts the members of a stream's Raft group. For example, an R3 stream that is moving to a fourth server has `wanted`
 * 3 and `size` 4. With one server down, `alive` is 3. If one of those three restarted empty, `voters` is 2.
 */
function summarizeGroup(stream: ObservedStream, { alive, behind }: LivingPeers): GroupFacts {
  const hasLeader = knownOr(stream.leader, null) !== null;
  const facts = {
    wanted: isKnown(stream.config) ? stream.config.replicas : null,
    alive: alive.length,
    voters: votersOf(alive, knownOr(stream.replicas, [])),
    led: hasLeader,
    behind: behind.length > 0,
  };
  if (isKnown(stream.peers)) return { ...facts, size: stream.peers.length };
  // No server listed the members, so the size is an estimate.
  if (hasLeader) {
    // At least the leader itself is online.
    const onlineCount = Math.max(alive.length, 1);
    return { ...facts, alive: onlineCount, size: onlineCount };
  }
  return { ...facts, size: alive.length > 0 ? facts.wanted : null };
}

/** Describes a stream with a leader, which can be read and written. */
function describeWithLeader(stream: ObservedStream, { down, behind }: LivingPeers): readonly [StreamState, string] {
  const wanted = isKnown(stream.config) ? stream.config.replicas : undefined;
  const size = isKnown(stream.peers) ? stream.peers.length : undefined;
  const faults: string[] = [];
  if (down.length > 0) {
    const toleranceNote =
      size !== undefined && slackOf(size, size - down.length) === 0 ? " (no fault tolerance left)" : "";
    faults.push(`${nameList(down)} ${down.length === 1 ? "is" : "are"} down${toleranceNote}`);
  }
  if (behind.length > 0) faults.push(`${nameList(behind)} ${behind.length === 1 ? "is" : "are"} lagging`);
  if (wanted !== undefined && size !== undefined && size < wanted) {
    faults.push(`only ${size} of ${wanted} replicas assigned`);
  }
  const { desired } = stream;
  if (desired) faults.push(`peer change in progress: ${desired.description || desired.type}`);
  else if (wanted !== undefined && size !== undefined && size > wanted) {
    faults.push(`move in progress (${size} replicas, ${wanted} configured)`);
  }
  if (faults.length > 0) return ["short", faults.join("; ")];
  if (isUnknown(stream.config)) return ["unknown", "leader elected, but the configured replica count is unknown"];
  if (stream.config.replicas === 1) return ["healthy", `1 replica on ${knownOr(stream.leader, "?")}`];
  if (isUnknown(stream.peers)) return ["unknown", "leader elected, but the replica state is unknown"];
  return ["healthy", `${stream.config.replicas} replicas, all current`];
}

/** Describes a stream without a leader that no living server is known to hold. */
function describeWithoutReplicas(stream: ObservedStream, { sight, servers }: Probe): readonly [StreamState, string] {
  const { answer, replicas } = stream;
  if (answer.kind === "offline") {
    return ["gone", "all replicas are on offline servers"];
  }
  const unlistedServers = servers.filter(({ answers, jetstream }) => {
    return answers === true && isKnown(jetstream) && jetstream.enabled && isUnknown(jetstream.streams);
  });
  if (unlistedServers.length > 0) {
    return [
      "unknown",
      `no response from the stream, and no stream list from ${nameList(unlistedServers.map(({ name }) => name))}`,
    ];
  }
  if (isKnown(replicas) && replicas.length === 0) {
    const silent = servers.filter(({ answers }) => answers === false).map(({ name }) => name);
    if (silent.length > 0 && isKnown(sight.system)) {
      const where =
        silent.length === 1 ? `unreachable server ${silent[0]}` : `an unreachable server (${silent.join(" or ")})`;
      return ["gone", `stored only on ${where}`];
    }
    return ["unknown", "listed in its account but not found on any server, although all servers responded"];
  }
  const why = {
    answered: "the stream responded but did not report its server",
    timeout: "the stream did not respond",
    refused: answer.kind === "refused" ? answer.detail : "",
    "not-found": "the stream is not listed in its account",
    "not-asked": "the stream's account was not queried",
  }[answer.kind];
  const credentialHint = isUnknown(sight.system) ? ". Pass system account credentials to locate the stream" : "";
  return ["unknown", `${why}${credentialHint}`];
}

/** A consumer that was asked and did not answer counts as dead. One that could not be asked does not. */
const unresponsiveReasons: readonly UnknownReason[] = ["no-answer", "refused"];

/**
 * Names of a stream's consumers that deliver nothing: they have no leader, or did not answer. The latter must also be
 * true in the earlier probe (`before`), if there is one, because a busy server may answer late once.
 */
export function silentConsumers({ consumers }: ObservedStream, before?: ObservedStream): readonly string[] {
  if (!isKnown(consumers)) return [];
  const wasUnresponsive = ({ name }: ObservedConsumer): boolean => {
    // With nothing to compare, the later probe decides alone.
    if (before === undefined || !isKnown(before.consumers)) return true;
    return before.consumers.some((previous) => previous.name === name && isUnresponsive(previous));
  };
  return consumers
    .filter((consumer) => {
      if (isKnown(consumer.leader)) return consumer.leader === null;
      return isUnresponsive(consumer) && wasUnresponsive(consumer);
    })
    .map(({ name }) => name);
}

function isUnresponsive({ leader }: ObservedConsumer): boolean {
  return isKnown(leader) ? leader === null : unresponsiveReasons.includes(leader.unseen);
}

interface LivingPeers {
  /** Names of the peers that are up. A peer without a known name is given by its id. */
  readonly alive: readonly string[];
  readonly down: readonly string[];
  /** Those of `alive` that do not keep up with their leader. */
  readonly behind: readonly string[];
}

/**
 * Which peers of a stream are up. A server's own answer counts more than what the stream's leader says: a leader
 * notices a missing follower only after 10 s, and calls it offline after minutes. If servers cannot be asked, the
 * leader's report decides.
 */
export function livingPeers(stream: ObservedStream, probe: Probe): LivingPeers {
  const replicas = knownOr(stream.replicas, []);
  const answers = new Map(probe.servers.map((server) => [server.name, server.answers]));
  const isOnline = (peer: ObservedPeer): boolean => {
    const { name } = peer;
    if (name === null) return false;
    if (replicas.some(({ server }) => server === name)) return true;
    const serverAnswers = answers.get(name);
    if (serverAnswers !== undefined && isKnown(serverAnswers)) return serverAnswers;
    if (name === knownOr(stream.leader, null)) return true;
    return inContact(peer) ?? false;
  };
  if (!isKnown(stream.peers)) return { alive: replicas.map(({ server }) => server), down: [], behind: [] };
  const label = ({ name, peer }: ObservedPeer): string => name ?? `an unknown peer (${peer})`;
  const alive = stream.peers.filter(isOnline);
  // Only a leader knows which followers are behind.
  const hasLeader = knownOr(stream.leader, null) !== null;
  const behind = hasLeader ? alive.filter(isBehind) : [];
  return {
    alive: alive.map(label),
    down: stream.peers.filter((peer) => !isOnline(peer)).map(label),
    behind: behind.map(label),
  };
}
