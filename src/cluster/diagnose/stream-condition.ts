import type { ObservedReplica } from "../state/cluster-state.ts";
import { quorumOf } from "../state/quorum.ts";

export type StreamCondition =
  /** It has a leader, and all wanted replicas are online and current. */
  | "whole"
  /** It has a leader and no dead peer, but a replica is behind. */
  | "behind"
  /** It has a leader and no dead peer, but fewer replicas than wanted. */
  | "short"
  /** Enough peers answer, but none leads. */
  | "leaderless"
  /** It has dead peers, but enough others to go on. */
  | "degraded"
  /** It has dead peers, and too few others to go on. */
  | "below-quorum"
  /** Every replica is on a dead peer. */
  | "lost"
  /** It does not answer, and nobody knows on which servers it is. */
  | "unplaced";

export interface GroupFacts {
  /** The number of members of the stream's group, with the dead ones; null: not known. */
  readonly size: number | null;
  /** The number of members that are online. */
  readonly alive: number;
  /** Those of `alive` that can elect a leader: see `votersOf`. */
  readonly voters: number;
  /** The group has a leader. */
  readonly led: boolean;
  /** A replica lacks more than the messages in flight. */
  readonly behind: boolean;
  /** The wanted number of replicas; null: not known. */
  readonly wanted: number | null;
}

/**
 * Classifies a stream's Raft group. Quorum is checked before leadership, because a leader that has lost its followers
 * keeps claiming to lead for some seconds. Pure.
 */
export function streamCondition({ size, alive, voters, led, behind, wanted }: GroupFacts): StreamCondition {
  if (size === null) return "unplaced";
  if (alive < size) {
    if (alive === 0) return "lost";
    if (alive < quorumOf(size) || (!led && voters < quorumOf(size))) return "below-quorum";
    return led ? "degraded" : "leaderless";
  }
  if (!led) return "leaderless";
  if (behind) return "behind";
  return wanted !== null && wanted > size ? "short" : "whole";
}

/**
 * How many living replicas can elect a leader. From 2.12 on a replica that came back empty has no vote while another
 * one has messages. On older versions it votes, and then there is a leader.
 */
export function votersOf(alive: readonly string[], replicas: readonly ObservedReplica[]): number {
  const onlineReplicas = replicas.filter(({ server }) => alive.includes(server));
  const empty = onlineReplicas.filter(({ state }) => state.lastSeq === 0);
  const hasReplicaWithData = empty.length < onlineReplicas.length;
  return hasReplicaWithData ? alive.length - empty.length : alive.length;
}
