import { Flag } from "../../hints/flag.ts";
import { durationWords } from "../../time/duration.ts";
import { isMeant } from "../state/peer-id.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { verifications, waitStep } from "./make-step.ts";
import { askOperatorStep } from "./simple-steps.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * Waits for servers that are silent but may come back, and says until when. A restart is no reason to remove a server.
 */
export function planSilent(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  const { thresholds } = view.request;
  for (const server of serversOfKind(view, "silent")) {
    const { name, peer, silentSince, goneAt, member, removedAt } = server;
    const affected = view.streams.filter(({ dead }) => dead.includes(name));
    if (removedAt !== null) continue;
    // A non-member is worth waiting for only if its disk may have the last replica of a stream.
    const mayHaveLastReplica = affected.some(({ kind }) => kind === "lost");
    if (!member && !mayHaveLastReplica) continue;
    const unavailableKeys = affected
      .filter(({ kind }) => kind === "lost" || kind === "below-quorum")
      .map(({ key }) => key);
    const since = silentSince === null ? "for an unknown time" : `since ${silentSince}`;
    const deadlineText =
      goneAt === null
        ? `Pass ${Flag.gone} if it is permanently lost`
        : `After ${durationWords(thresholds.goneAfterMs)} (at ${goneAt}), ${name} will be treated as ` +
          `permanently lost if the cluster has marked it offline. Pass ${Flag.gone} to skip the wait`;
    steps.push(
      waitStep({
        id: ["server", name],
        target: { server: name, peer },
        why: `${name} has been unreachable ${since} and may still rejoin. ${deadlineText}`,
        risk:
          unavailableKeys.length > 0
            ? `these streams are unavailable while waiting: ${unavailableKeys.join(", ")}`
            : "another failure while waiting may cause a loss of quorum",
        verify: verifications.memberCurrent,
        waiting: true,
        until: goneAt,
        evidence: affected.map(({ key, alive, group }) => `${key}: ${alive.length} of ${group?.length} peers online`),
      }),
    );
  }
  return [...steps, ...planGoneButOnline(view)];
}

/** Asks the operator about servers that were passed to --gone but still respond. */
function planGoneButOnline(view: View): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const nameOrPeerId of view.request.words.gone) {
    const server = [...view.servers.values()].find((candidate) => isMeant(nameOrPeerId, candidate));
    // `checkNames` has refused unknown names. A server that was known only by its id is unknown after its removal.
    if (server === undefined) continue;
    // `planFaults` handles a server that was removed and came back.
    if (server.removedAt !== null && !server.member) continue;
    if (server.kind === "alive" || server.kind === "starting" || server.kind === "disabled") {
      const hint =
        "Drain or stop the server first. Removing a running server loses any data that is stored only on that server.";
      steps.push(
        askOperatorStep(
          `answers:${server.name}`,
          `${server.name} was specified with ${Flag.gone} but is still online`,
          hint,
          {
            target: {
              server: server.name,
              peer: server.peer,
            },
          },
        ),
      );
    }
  }
  return steps;
}
