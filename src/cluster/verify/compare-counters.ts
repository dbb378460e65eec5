import { isReplicaCaughtUp } from "../../jetstream/replica-lag.ts";
import {
  differenceText,
  isLikeLeader,
  leaderOf,
  replicaDifferences,
  replicaOn,
} from "../diagnose/replica-differences.ts";
import { type ClusterState, type ObservedStream, type Probe, streamIn } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { type VerifiedReplica, type VerifiedStream, worstOf } from "./verified-stream.ts";

/**
 * Compares the replicas of a stream by their counters, in two probes, because messages in flight make them differ for a
 * moment. Equal counters do not prove equal content, but a lasting difference means a loss. Pure.
 */
export function compareCounters(clusterState: ClusterState, seen: ObservedStream): VerifiedStream {
  const stream = withOnlyReplica(seen);
  const { account, name } = stream;
  const before = streamIn(clusterState.earlier, account, name);
  const leader = knownOr(stream.leader, null);
  const servers = [
    ...new Set([...peersOf(stream), ...knownOr(stream.replicas, []).map(({ server }) => server)]),
  ].sort();
  const replicas = servers.map((server) => judgeReplica(server, stream, before, clusterState.later));
  const result = { account, stream: name, leader, content: null, replicas };
  const faults = replicas.flatMap(({ server, counters }) => counters.map((text) => `${server} ${text}`));
  const verdict = worstOf(replicas.map((replica) => replica.verdict));
  if (verdict === "damaged") return { ...result, verdict, reason: faults.join("; ") };
  const why = whyUnproven(stream, replicas);
  if (why !== null) return { ...result, verdict: "unproven", reason: why };
  const reason = replicas.length === 1 ? "single replica, nothing to compare" : "counters match on all replicas";
  return { ...result, verdict: "proven", reason };
}

/**
 * Adds the replica of an R1 stream from the account's answer, which has everything that the system account would see.
 */
function withOnlyReplica(stream: ObservedStream): ObservedStream {
  const { peers, leader, state, replicas } = stream;
  if (isKnown(replicas) || !isKnown(peers) || peers.length !== 1 || !isKnown(state)) return stream;
  if (!isKnown(leader) || leader === null) return stream;
  return { ...stream, replicas: [{ server: leader, state, lost: 0, leader }] };
}

function whyUnproven(stream: ObservedStream, replicas: readonly VerifiedReplica[]): string | null {
  if (stream.claimants.length > 1) return `multiple servers claim to be the leader (${stream.claimants.join(", ")})`;
  if (knownOr(stream.leader, null) === null) return "the stream has no leader";
  if (!isKnown(stream.replicas)) return "comparing replica counters requires system account credentials";
  const mute = replicas.filter(({ counted }) => counted === null).map(({ server }) => server);
  if (mute.length > 0) return `no replica state received from ${mute.join(", ")}`;
  const unsettled = replicas.filter(({ verdict }) => verdict === "unproven").map(({ server }) => server);
  return unsettled.length > 0 ? `${unsettled.join(", ")} did not catch up with the leader` : null;
}

function judgeReplica(
  server: string,
  stream: ObservedStream,
  before: ObservedStream | undefined,
  probe: Probe,
): VerifiedReplica {
  const own = replicaOn(stream, server);
  const leader = leaderOf(stream);
  const differences = replicaDifferences(before, stream).filter(({ replica }) => replica === own);
  const counters = differences.map(differenceText);
  // The server of a new replica may hold nothing of it for a moment, so both probes must show that it is missing.
  if (!own && leader && answers(probe, server) && before && !replicaOn(before, server)) {
    counters.push("is online but has no replica of the stream");
  }
  const settled = isAbreast(stream, server) && (!own || !leader || isLikeLeader(own, leader));
  const verdictIfUndamaged = own && settled ? "proven" : "unproven";
  const counted = own
    ? { messages: own.state.messages, firstSeq: own.state.firstSeq, lastSeq: own.state.lastSeq }
    : null;
  return {
    server,
    verdict: counters.length > 0 ? "damaged" : verdictIfUndamaged,
    counted,
    read: null,
    unreadable: [],
    missing: [],
    unlike: [],
    counters,
    notRead: null,
  };
}

function peersOf({ peers, leader }: ObservedStream): readonly string[] {
  const named = knownOr(peers, []).flatMap(({ name, peer }) => [name ?? `unknown peer ${peer}`]);
  const led = knownOr(leader, null);
  return named.length > 0 || led === null ? named : [led];
}

function answers(probe: Probe, server: string): boolean {
  return probe.servers.some(({ name, answers }) => name === server && answers === true);
}

/** Whether a follower has everything that its leader has, except messages in flight. True if that is not known. */
function isAbreast({ peers }: ObservedStream, server: string): boolean {
  const health = knownOr(peers, []).find(({ name }) => name === server)?.standing;
  return health === undefined || !isKnown(health) || isReplicaCaughtUp(health);
}
