import { countText } from "../../text/text.ts";
import type { ObservedReplica, ObservedStream } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";

/** What is wrong with one replica of a stream, by the servers' own counters. */
export interface ReplicaDifference {
  readonly kind: /** Its own server reports lost messages. */
    | "lost"
    /** It has later messages than its leader, which may have been elected with an empty store. */
    | "further"
    /** It ends where its leader ends, but this counter differs. */
    | "messages"
    | "firstSeq"
    | "bytes";
  readonly replica: ObservedReplica;
  /** null: there is no leader, or its server did not report its replica. */
  readonly leader: ObservedReplica | null;
}

const counters = ["messages", "firstSeq", "bytes"] as const;

/**
 * How the replicas of a stream differ. The servers' "current" flag is ignored, because they set it even on a full
 * replica whose leader is empty.
 *
 * Servers answer one after the other while messages arrive, so a difference counts only if two probes under the same
 * leader show it. Lost messages count at once. Equal counters do not prove equal content. Pure.
 */
export function replicaDifferences(
  earlier: ObservedStream | null | undefined,
  later: ObservedStream,
): readonly ReplicaDifference[] {
  const leader = leaderOf(later);
  const before = earlier && leader?.server === knownOr(earlier.leader, null) ? earlier : null;
  return knownOr(later.replicas, []).flatMap((replica): ReplicaDifference[] => {
    const lost: ReplicaDifference[] = replica.lost > 0 ? [{ kind: "lost", replica, leader }] : [];
    const kind = leader && before ? lastingDifference(replica, leader, before) : null;
    return kind === null ? lost : [...lost, { kind, replica, leader }];
  });
}

/** Whether a replica has the same counters as its leader in this probe, or is only behind. */
export function isLikeLeader(replica: ObservedReplica, leader: ObservedReplica): boolean {
  const { state: replicaState } = replica;
  const { state: leaderState } = leader;
  if (replicaState.lastSeq !== leaderState.lastSeq) return replicaState.lastSeq < leaderState.lastSeq;
  return expiresLate(replica, leader) || counters.every((name) => replicaState[name] === leaderState[name]);
}

/** Whether the replica still has expired messages that its leader has removed. Each server runs its own timer. */
const expiresLate = ({ hasExpired, state }: ObservedReplica, leader: ObservedReplica): boolean =>
  hasExpired === true && state.firstSeq < leader.state.firstSeq && state.messages > leader.state.messages;

/** "is at sequence 12, ahead of leader n1 at 10". */
export function differenceText({ kind, replica, leader }: ReplicaDifference): string {
  const { state } = replica;
  const leaderState = leader?.state ?? state;
  switch (kind) {
    case "lost":
      return `reports ${countText(replica.lost, "lost message")}`;
    case "further":
      return `is at sequence ${state.lastSeq}, ahead of leader ${leader?.server} at ${leaderState.lastSeq}`;
    case "firstSeq":
      return `starts at sequence ${state.firstSeq}, but the leader starts at ${leaderState.firstSeq}`;
    default:
      return `has ${state[kind]} ${kind}, but the leader has ${leaderState[kind]}`;
  }
}

/** How a replica differs from its leader in both probes; null: it does not, or only transiently. */
function lastingDifference(
  replica: ObservedReplica,
  leader: ObservedReplica,
  before: ObservedStream,
): Exclude<ReplicaDifference["kind"], "lost"> | null {
  const replicaBefore = replicaOn(before, replica.server)?.state;
  const leaderBefore = replicaOn(before, leader.server)?.state;
  if (!replicaBefore || !leaderBefore || replica.server === leader.server) return null;
  const replicaNow = replica.state;
  const leaderNow = leader.state;
  if (Math.min(replicaBefore.lastSeq, replicaNow.lastSeq) > leaderNow.lastSeq) return "further";
  const isCaughtUpTwice = replicaNow.lastSeq === leaderNow.lastSeq && replicaBefore.lastSeq === leaderBefore.lastSeq;
  if (!isCaughtUpTwice || expiresLate(replica, leader)) return null;
  // A busy queue can replace all its messages between the probes. An equal gap is then a coincidence.
  const hasNewMessages = replicaNow.lastSeq > replicaBefore.lastSeq;
  const areOldMessagesGone = Math.min(replicaNow.firstSeq, leaderNow.firstSeq) > replicaBefore.lastSeq;
  if (hasNewMessages && areOldMessagesGone) return null;
  // So is it if one side was only late in removing the oldest messages, and has removed them since.
  const extraBefore = replicaBefore.messages - leaderBefore.messages;
  const wereExtrasOldest = extraBefore !== 0 && (leaderBefore.firstSeq - replicaBefore.firstSeq) / extraBefore >= 1;
  const areExtrasGone =
    Math.min(replicaNow.firstSeq, leaderNow.firstSeq) >= Math.max(replicaBefore.firstSeq, leaderBefore.firstSeq);
  if (wereExtrasOldest && areExtrasGone) return null;
  // A gap that changes is only replication in flight.
  const hasConstantGap = (counter: (typeof counters)[number]): boolean => {
    const gap = replicaNow[counter] - leaderNow[counter];
    return gap !== 0 && gap === replicaBefore[counter] - leaderBefore[counter];
  };
  return counters.find(hasConstantGap) ?? null;
}

export function replicaOn(stream: ObservedStream, server: string): ObservedReplica | undefined {
  return knownOr(stream.replicas, []).find((replica) => replica.server === server);
}

/** The leader's own replica; null: there is no leader, or its server did not report it. */
export function leaderOf(stream: ObservedStream): ObservedReplica | null {
  return replicaOn(stream, knownOr(stream.leader, null) ?? "") ?? null;
}
