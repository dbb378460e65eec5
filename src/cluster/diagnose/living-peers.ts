import { keepsUp } from "../../jetstream/keeps-up.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { ObservedPeer } from "../state/observed-server.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import { inContact } from "../state/quorum.ts";

export interface LivingPeers {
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
  const lives = (peer: ObservedPeer): boolean => {
    const { name } = peer;
    if (name === null) return false;
    if (replicas.some(({ server }) => server === name)) return true;
    const own = answers.get(name);
    if (own !== undefined && isKnown(own)) return own;
    if (name === knownOr(stream.leader, null)) return true;
    return inContact(peer) ?? false;
  };
  if (!isKnown(stream.peers)) return { alive: replicas.map(({ server }) => server), down: [], behind: [] };
  const label = ({ name, peer }: ObservedPeer): string => name ?? `an unknown peer (${peer})`;
  const alive = stream.peers.filter(lives);
  // Only a leader knows which followers are behind.
  const led = knownOr(stream.leader, null) !== null;
  const behind = led ? alive.filter(({ standing }) => isKnown(standing) && !keepsUp(standing)) : [];
  return {
    alive: alive.map(label),
    down: stream.peers.filter((peer) => !lives(peer)).map(label),
    behind: behind.map(label),
  };
}
