import { Flag } from "../../hints/flag.ts";
import { isMeant } from "../state/peer-id.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { verifications, waitStep } from "./make-step.ts";
import { ask } from "./simple-steps.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * Waits for servers that are silent but may come back, and says until when. A restart is no reason to remove a server.
 */
export function planSilent(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  const { words, thresholds } = view.request;
  for (const server of serversOfKind(view, "silent")) {
    const { name, peer, silentSince, goneAt, member, removedAt } = server;
    const affected = view.streams.filter(({ dead }) => dead.includes(name));
    // A removed server does not come back, but its disk may still have streams that were never replaced.
    if (removedAt !== null || (!member && !affected.some(({ kind }) => kind === "lost"))) continue;
    const down = affected.filter(({ kind }) => kind === "lost" || kind === "below-quorum").map(({ key }) => key);
    const since = silentSince === null ? "for an unknown time" : `since ${silentSince}`;
    const last =
      goneAt === null
        ? `pass ${Flag.gone} if it will not`
        : `it counts as gone on ${goneAt} if the cluster calls it offline by then (${thresholds.goneAfterMs / 1000} s), or at once with ${Flag.gone}`;
    steps.push(
      waitStep({
        id: `server:${name}`,
        target: { server: name, peer },
        why: `${name} has been silent ${since} and may come back; ${last}`,
        risk:
          down.length > 0
            ? `until then these do not work: ${down.join(", ")}`
            : "until then one more failure may cost a quorum",
        verify: verifications.memberCurrent,
        waiting: true,
        until: goneAt,
        evidence: affected.map(({ key, alive, group }) => `${key}: ${alive.length} of ${group?.length} peers answer`),
      }),
    );
  }
  for (const word of words.gone) {
    const server = [...view.servers.values()].find((one) => isMeant(word, one));
    // `checkNames` has refused unknown names. A server that was known only by its id is unknown after its removal.
    if (server === undefined) continue;
    if (server.removedAt !== null && !server.member) {
      // It was removed already. If it is back, another step deals with it.
    } else if (server.kind === "alive" || server.kind === "starting" || server.kind === "disabled") {
      const hint = "Empty it first, or stop it. Removing a running server loses what only this server has.";
      steps.push(
        ask(`answers:${server.name}`, `${Flag.gone} names ${server.name}, but that server answers`, hint, {
          target: {
            server: server.name,
            peer: server.peer,
          },
        }),
      );
    }
  }
  return steps;
}
