import { shellCommand } from "../../shell-command.ts";
import { nameList } from "../../text.ts";
import { condition, makeStep, oneMetaLeader, verifications } from "../plan/make-step.ts";
import { consumersOn } from "../plan/plan-consumers.ts";
import { serversOfKind } from "../plan/view.ts";
import { quorumOf } from "../state/quorum.ts";
import { keepingUp, memberOf, type PlanVerb, placesOf, possibleServers, requireCandidate } from "./group-facts.ts";

/**
 * Removes a server from a stream's group, so that another one gets a replica. This must lose neither data nor the
 * quorum.
 */
export const planPeerRemove: PlanVerb<"peer-remove"> = (view, stream, change, block) => {
  const { key, group, leader, account, name } = stream;
  const { server, peer } = memberOf(view, stream, change.server);
  const others = keepingUp(view, stream).filter((one) => one !== server);
  const size = group?.length ?? 0;
  if (size <= 1) {
    const hint = `Move it with its data: ${shellCommand`relight stream cluster move ${name} --from ${server}`}`;
    block("last-copy", `${server} has the only replica: the cluster would create an empty one elsewhere`, hint);
  } else if (others.length < quorumOf(size)) {
    const text = `${others.length === 0 ? "none" : others.length} of the other replicas ${others.length === 1 ? "has" : "have"} everything that the leader has, but ${quorumOf(size)} are needed for a quorum`;
    block("below-quorum", text, "Bring the others back first. New, empty replicas could outvote the one that is left.");
  }
  const silent = serversOfKind(view, "silent", "gone").filter((one) => !(group ?? []).includes(one.name));
  const drops =
    view.rules.mayPickOfflinePeer && silent.length > 0
      ? `; this server version would choose one that does not answer (${nameList(silent.map((one) => one.name))})`
      : view.rules.streamPeerRemoveDropsAnyway
        ? "; this server version then answers with an error, but still drops the peer"
        : "";
  if (size > 1) requireCandidate(view, stream, block, drops);
  return makeStep({
    kind: "peer-remove",
    id: `${key} ${server}`,
    target: { server, peer, account, stream: name },
    why: `${server} leaves ${key}; ${possibleServers(view, stream)} takes its place`,
    risk:
      `the replica on ${server} is deleted` +
      (server === leader ? "; some seconds without a leader" : "") +
      (view.rules.resetsSmallerConsumers ? "; consumers with fewer replicas than the stream may be reset" : ""),
    precondition: [
      oneMetaLeader,
      condition("streams-at-quorum", "enough other replicas have everything that the leader has"),
      condition("candidates", "a living server can take the replica"),
      condition("no-change-in-flight", "it is not moving"),
    ],
    verify: verifications.replicasCurrent,
    evidence: [
      placesOf(stream),
      ...consumersOn(view, stream, server).map(
        ({ name: one, ackFloor }) => `consumer ${one} is on ${server} only, acknowledged up to ${ackFloor ?? "?"}`,
      ),
    ],
    arguments: { lastSeq: stream.state?.lastSeq ?? null },
  });
};
