import { shellCommand } from "../../shell-command.ts";
import { condition, makeStep, verifications } from "../plan/make-step.ts";
import { consumerRisk, replicaRisk } from "../plan/move-risk.ts";
import { isKnown } from "../state/known.ts";
import { block, memberOf, noCandidate, type PlanVerb, placesOf, possibleServers } from "./group-facts.ts";

/** Moves a replica with its data to another server. Its present server must answer. */
export const planMove: PlanVerb<"move"> = (view, stream, change, blockers) => {
  const { key, group, account, name, alive, wanted } = stream;
  const { server, peer } = memberOf(view, stream, change.server);
  if (!alive.includes(server) && isKnown(view.request.clusterState.later.sight.system)) {
    const hint = `A silent server cannot hand over its data. To replace the replica: ${shellCommand`relight stream cluster peer-remove ${name} ${server}`}`;
    blockers.push(
      block("silent", `${server} does not answer`, (group?.length ?? 0) > 1 ? hint : "Bring it back with its disk."),
    );
  }
  blockers.push(...noCandidate(view, stream));
  return makeStep({
    kind: "move",
    id: `${key} off ${server}`,
    target: { server, peer, account, stream: name },
    why: `${key} moves off ${server} with its data; ${possibleServers(view, stream)} takes it`,
    risk: `load, and some seconds without a leader${replicaRisk(wanted)}${consumerRisk(view, wanted)}`,
    precondition: [
      condition("one-meta-leader", "one server leads the meta group"),
      condition("server-answers", `${server} answers`),
      condition("no-change-in-flight", "it is not moving"),
      condition("candidates", "a living server can take it"),
    ],
    verify: {
      ...verifications.replicasCurrent,
      text: `${server} has no replica of it any more; ${verifications.replicasCurrent.text}`,
    },
    undo: "cancel the move while it runs",
    evidence: [placesOf(stream)],
    arguments: { lastSeq: stream.state?.lastSeq ?? null },
  });
};
