import type { PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import type { MissingServers } from "./missing-servers.ts";
import { askOperatorStep } from "./simple-steps.ts";
import type { View } from "./view.ts";

/**
 * Plans for peers that left the meta group but that a stream still counts. Each is removed from that stream alone, and
 * only if the stream has its quorum and another server can take the replica: older servers drop the peer even if they
 * answer that there is no replacement.
 */
export function planStalePeers(
  view: View,
  missingServers: MissingServers,
  before: readonly string[],
): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  let previousStepIds = before;
  for (const stream of view.streams) {
    if (stream.moving || stream.divergence.length > 0) continue;
    for (const name of stream.dead) {
      const server = view.servers.get(name);
      // Members are removed from the whole cluster instead, and a disabled server may still be repaired.
      if (server?.member || server?.kind === "disabled") continue;
      // A stream without another replica is restored by `planLosses`.
      if (stream.peers.length < 2 || stream.kind === "lost") continue;
      const { key, account } = stream;
      const hasLeaderAndQuorum = stream.leader !== null && stream.kind === "degraded";
      if (!hasLeaderAndQuorum) {
        const hint =
          "Save the stream's readable messages. Wait until the cluster marks the peer as offline. Then scale the " +
          "stream down to 1 replica, and up to its original replica count.";
        steps.push(
          askOperatorStep(
            `stale:${key}>${name}`,
            `${key} is waiting for peer ${name}, which was removed from the cluster`,
            hint,
          ),
        );
        continue;
      }
      const removal = makeStep({
        kind: "peer-remove",
        id: `${key}>${name}`,
        target: { server: name, peer: server?.peer ?? null, account, stream: stream.name },
        why: `${name} is no longer a cluster member but is still a peer of ${key}`,
        risk: "if no spare server is available, older nats-server versions return an error but still remove the peer",
        precondition: [
          oneMetaLeader,
          condition(
            "streams-at-quorum",
            `${stream.alive.length} of ${stream.group?.length} peers are online without ${name}`,
          ),
          condition("candidates", "a running server can host the replica"),
        ],
        after: [...previousStepIds, ...missingServers.requireHosts(stream, { count: 1, retained: stream.alive })],
        verify: verifications.replicasCurrent,
      });
      const wait = waitStep({
        id: ["healed", `${key}>${name}`],
        target: { account, stream: stream.name },
        why: `${key} must be healthy before the next change`,
        after: [removal.id],
        verify: verifications.replicasCurrent,
      });
      steps.push(removal, wait);
      previousStepIds = [wait.id];
    }
  }
  return steps;
}
