/**
 * Checks whether a stream without a leader can safely continue from its survivors, the replicas on running servers.
 *
 * The baseline is the stream's last intact state in the ledger. A stream is `covered` if its backup reaches the
 * baseline, `unsure` if there is no reliable baseline to compare with, and `released` if the operator accepts data loss.
 */
import { Flag } from "../../hints/flag.ts";
import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isKnown } from "../state/known.ts";
import type { Blocker } from "./cluster-plan.ts";
import { coverageOf } from "./coverage.ts";
import type { View } from "./view.ts";

/** The replicas on living peers; the one that reaches furthest comes first. */
export function survivors(stream: StreamHealth): StreamHealth["replicas"] {
  return stream.replicas.filter(({ server }) => stream.alive.includes(server));
}

/** The survivors that came back with an emptied disk while another one has the data. */
export function emptied(stream: StreamHealth): StreamHealth["replicas"] {
  const [furthest, ...others] = survivors(stream);
  return (furthest?.state.lastSeq ?? 0) === 0 ? [] : others.filter(({ state }) => state.lastSeq === 0);
}

/**
 * Why the stream must not go on from its surviving replicas; null: it may. `leaving`: replicas that will leave the group
 * first.
 */
export function survivorBlocker(
  view: View,
  stream: StreamHealth,
  leaving: StreamHealth["replicas"] = [],
): Blocker | null {
  const coverage = coverageOf(view, stream.account, stream.name);
  if (coverage.released) return null;
  const hint =
    `Restart a lost server with its disk, specify a more recent backup, or pass ${Flag.allowLoss} ACCOUNT/STREAM ` +
    "to accept the data loss.";
  const block = (code: string, text: string): Blocker => ({ code, text: `${stream.key}: ${text}`, hint });
  const remaining = survivors(stream).filter((replica) => !leaving.includes(replica));
  const highestSeq = remaining[0]?.state.lastSeq;
  if (highestSeq === undefined)
    return block("survivor-unseen", `no replica state was reported by ${stream.alive.join(", ")}`);
  const baselineSeq = coverage.baseline?.lastSeq ?? null;
  const isRestorable = coverage.backup !== null && (coverage.covered || coverage.unsure);
  if (highestSeq === 0 && baselineSeq !== 0) {
    // Empty survivors have nothing to lose, provided that a backup is restored afterwards.
    if (isRestorable) return null;
    return block("survivor-empty", `no surviving replica contains any messages (${stream.alive.join(", ")})`);
  }
  if (baselineSeq !== null && highestSeq < baselineSeq && !coverage.covered) {
    return block(
      "survivor-behind",
      `the surviving replicas end at sequence ${highestSeq}, but the stream's last known sequence is ${baselineSeq}`,
    );
  }
  // The server chooses which replica stays. Another one may have more than the ledger remembers, and more than its
  // backup.
  const lowestSeq = remaining.at(-1)?.state.lastSeq ?? highestSeq;
  const isBackedUp = isRestorable && (coverage.backup?.lastSeq ?? 0) >= highestSeq;
  if (lowestSeq < highestSeq && !isBackedUp)
    return block(
      "survivors-differ",
      `the surviving replicas have different last sequences (${lowestSeq} and ${highestSeq})`,
    );
  return null;
}

/** The meta leader or the stream's leader calls this peer offline. */
export function isOffline(view: View, stream: StreamHealth, server: string): boolean {
  const health = view.servers.get(server);
  const peer = stream.peers.find((member) => member.name === server || member.peer === health?.peer);
  return (health?.offline ?? false) || (peer !== undefined && isKnown(peer.standing) && peer.standing.offline);
}

/** A proven backup has everything that living peers hold. */
export function areSurvivorsBackedUp(view: View, stream: StreamHealth): boolean {
  const furthest = survivors(stream)[0]?.state.lastSeq;
  const { backup } = coverageOf(view, stream.account, stream.name);
  return backup !== null && furthest !== undefined && backup.lastSeq >= furthest;
}

/**
 * Whether the stream's peer change is only the eviction of dead peers (2.15). It starts when one of their servers is
 * removed, and cannot finish until the others are removed too. A removal that waited for it would deadlock.
 */
export function isEvicting(view: View, { kind, moving, dead, seen }: StreamHealth): boolean {
  if (!view.rules.evictsDeadPeers || !moving || seen?.desired == null) return false;
  const isGone = (name: string): boolean => view.servers.get(name)?.kind === "gone";
  // The meta leader may choose another dead server for the replica.
  const targetsLostServer = seen.desired.peers.some((name) => isGone(name) && view.servers.get(name)?.member);
  return (kind === "below-quorum" || targetsLostServer) && dead.every(isGone);
}

/** A stream without a leader and without messages has nothing to move. Its change need not end before a removal. */
export function isMovingNothing({ leader, replicas, dead }: StreamHealth): boolean {
  return (
    leader === null && dead.length === 0 && replicas.length > 0 && replicas.every(({ state }) => state.lastSeq === 0)
  );
}
