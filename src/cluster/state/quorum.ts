import { isKnown } from "./known.ts";
import type { ObservedPeer } from "./observed-server.ts";

/** How many members a Raft group needs to elect a leader and store messages: more than half, counting the dead ones. */
export function quorumOf(size: number): number {
  return Math.floor(size / 2) + 1;
}

/** How many members a group can lose and still go on. */
export function slackOf(size: number, alive: number): number {
  return alive - quorumOf(size);
}

/** After this time without contact a leader stops counting on a member; nats-server uses the same figure. */
const contactLostMs = 10_000;

/** Whether the leader has heard from a member lately, even if it is behind; undefined: not known. */
export function inContact({ standing }: ObservedPeer): boolean | undefined {
  if (!isKnown(standing)) return undefined;
  if (standing.offline) return false;
  // A member that is behind is not "current" but still votes. A new leader has not heard every member yet.
  return standing.current || (standing.activeMs !== null && standing.activeMs < contactLostMs);
}

/** Whether a server that claims to lead has a quorum: itself and the members that it has heard lately. */
export function hasQuorumBehindIt(
  leader: string,
  peers: readonly ObservedPeer[],
  quorum = quorumOf(peers.length),
): boolean {
  const followers = peers.filter((peer) => peer.name !== leader && inContact(peer) === true).length;
  return followers + 1 >= quorum;
}
