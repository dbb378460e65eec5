import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { candidates } from "./candidates.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import type { MissingServers } from "./missing-servers.ts";
import { ask, consumerRisk, replicaRisk } from "./simple-steps.ts";
import type { View } from "./view.ts";

/**
 * Empties living servers, so that they can be replaced without losing their R1 streams. One server at a time, and only
 * while nothing else is wrong.
 */
export function planDrains(view: View, missingServers: MissingServers): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  let previous: readonly string[] = [];
  for (const word of view.request.words.drain) {
    const server = [...view.servers.values()].find(({ name, peer }) => name === word || peer === word);
    if (server?.kind !== "alive" || !server.member) {
      const why = `${Flag.drain} names ${word}, which is not a running member of the cluster`;
      steps.push(ask(`drain:${word}`, why, "Only a running server can give its replicas to others."));
      continue;
    }
    const { name, peer } = server;
    const target = { server: name, peer };
    const on = view.streams.filter(({ group }) => group?.includes(name));
    const precondition = [
      oneMetaLeader,
      condition("server-answers", `${name} answers`),
      condition("no-change-in-flight", "no stream is moving"),
      condition("candidates", "living servers can take all that is on it"),
    ];
    const needs = on.flatMap((stream) => missingServers.before(stream, stream.group ?? [], 1, false));
    if (on.length > 0 && view.rules.evacuate) {
      steps.push(
        makeStep({
          kind: "evacuate",
          id: name,
          target,
          why: `${name} is to be replaced: everything on it moves to other servers, R1 streams with their messages`,
          risk: "load, and some seconds without a leader for the streams that it leads",
          precondition,
          after: [...previous, ...needs],
          verify: verifications.serverEmpty,
          undo: "cancel the moves that still run",
        }),
      );
      previous = [`evacuate:${name}`];
    }
    for (const stream of view.rules.evacuate ? [] : on) {
      const [preferred = null] = candidates(view, stream, stream.group ?? []).names;
      const step = makeStep({
        kind: "move",
        id: `${stream.key} off ${name}`,
        target: { ...target, account: stream.account, stream: stream.name },
        why: `${name} is to be replaced, and ${stream.key} is on it`,
        // The server ends a move as soon as a quorum of the new group has everything. The old members are a quorum
        // already.
        risk: `load${replicaRisk(stream.wanted)}; one stream is moved at a time${consumerRisk(view, stream.wanted)}`,
        precondition,
        after: [...previous, ...missingServers.before(stream, stream.group ?? [], 1, false)],
        verify: verifications.replicasCurrent,
        undo: "cancel the move while it runs",
        arguments: { preferred },
      });
      steps.push(step);
      previous = [step.id];
    }
    const wait = waitStep({
      id: `empty:${name}`,
      target,
      why: `${name} must be empty before it is stopped`,
      after: [...previous],
      verify: verifications.serverEmpty,
    });
    if (on.length > 0) steps.push(wait);
    // This step is also shown while the steps before it are blocked, or not yet done.
    const when =
      on.length > 0 ? `${name} still has replicas, so keep it running. Once it is empty,` : `${name} is empty:`;
    const stop = makeStep({
      kind: "ask",
      id: `stop:${name}`,
      target,
      by: "operator",
      why: `${when} stop it for good, then pass ${shellCommand`--gone ${name}`} to remove it from the meta group`,
      risk: "it must not come back under its name, nor with its old store directory",
      after: on.length > 0 ? [wait.id] : [...previous],
      verify: verifications.person,
    });
    steps.push(stop);
    previous = [stop.id];
  }
  return steps;
}
