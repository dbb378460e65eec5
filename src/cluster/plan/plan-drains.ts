import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { ServerHealth } from "../diagnose/server-health.ts";
import { candidates } from "./candidates.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { condition, makeStep, oneMetaLeader, verifications, waitStep } from "./make-step.ts";
import type { MissingServers } from "./missing-servers.ts";
import { findMoveBlocker } from "./plan-consumers.ts";
import { askOperatorStep, replicaRisk } from "./simple-steps.ts";
import type { View } from "./view.ts";

/**
 * Empties living servers, so that they can be replaced without losing their R1 streams. One server at a time, and only
 * while nothing else is wrong.
 */
export function planDrains(view: View, missingServers: MissingServers): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  let previousStepIds: readonly string[] = [];
  for (const nameOrPeerId of view.request.words.drain) {
    const server = [...view.servers.values()].find(({ name, peer }) => name === nameOrPeerId || peer === nameOrPeerId);
    if (server?.kind !== "alive" || !server.member) {
      const why = `${Flag.drain}: ${nameOrPeerId} is not a running member of the cluster`;
      steps.push(
        askOperatorStep(`drain:${nameOrPeerId}`, why, "Specify a running server. An offline server cannot be drained."),
      );
      continue;
    }
    steps.push(...drainServer(view, missingServers, server, previousStepIds));
    previousStepIds = [`ask:stop:${server.name}`];
  }
  return steps;
}

/** Moves all replicas off a server, then asks the operator to stop it. Before 2.15, streams move one at a time. */
function drainServer(
  view: View,
  missingServers: MissingServers,
  { name, peer }: ServerHealth,
  prerequisites: readonly string[],
): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  let previousStepIds = prerequisites;
  const target = { server: name, peer };
  const hostedStreams = view.streams.filter(({ group }) => group?.includes(name));
  const precondition = [
    oneMetaLeader,
    condition("server-answers", `${name} is online`),
    condition("no-change-in-flight", "no stream move is in progress"),
    condition("candidates", `other running servers can host all replicas from ${name}`),
  ];
  const newServerSteps = hostedStreams.flatMap((stream) =>
    missingServers.requireHosts(stream, { count: 1, retained: stream.group ?? [] }),
  );
  if (hostedStreams.length > 0 && view.rules.evacuate) {
    steps.push(
      makeStep({
        kind: "evacuate",
        id: name,
        target,
        why:
          `${name} is being drained, so all its replicas will move to other servers, including R1 streams and ` +
          "their messages",
        risk: "the move adds load, and streams led by this server will have no leader for a few seconds",
        precondition,
        after: [...previousStepIds, ...newServerSteps],
        verify: verifications.serverEmpty,
        undo: "cancel any moves still in progress",
      }),
    );
    previousStepIds = [`evacuate:${name}`];
  }
  // A server that supports evacuation has moved everything in the step above.
  const streamsToMove = view.rules.evacuate ? [] : hostedStreams;
  const blockedStepIds: string[] = [];
  for (const stream of streamsToMove) {
    const blocker = findMoveBlocker(view, stream);
    if (blocker) {
      const { account, name: streamName } = stream;
      const ask = askOperatorStep(`move:${stream.key}`, blocker.text, blocker.hint, {
        target: { account, stream: streamName },
      });
      steps.push(ask);
      blockedStepIds.push(ask.id);
      continue;
    }
    const [preferred = null] = candidates(view, stream, stream.group ?? []).names;
    const step = makeStep({
      kind: "move",
      id: `${stream.key} off ${name}`,
      target: { ...target, account: stream.account, stream: stream.name },
      why: `${name} is being drained and has a replica of ${stream.key}`,
      // The server ends a move once a quorum of the new group is current. The remaining old members already form that
      // quorum, so the move can end before the new replica has caught up.
      risk: `the move adds load (streams are moved one at a time)${replicaRisk(stream.wanted)}`,
      precondition,
      after: [...previousStepIds, ...missingServers.requireHosts(stream, { count: 1, retained: stream.group ?? [] })],
      verify: verifications.replicasCurrent,
      undo: "cancel the move before it completes",
      arguments: { preferred },
    });
    steps.push(step);
    previousStepIds = [step.id];
  }
  const wait = waitStep({
    id: `empty:${name}`,
    target,
    why: `${name} must be fully drained before it is stopped`,
    after: [...previousStepIds, ...blockedStepIds],
    verify: verifications.serverEmpty,
  });
  if (hostedStreams.length > 0) steps.push(wait);
  // This step is also shown while the steps before it are blocked, or not yet done.
  const when =
    hostedStreams.length > 0
      ? `${name} still has replicas and must keep running. When it is drained,`
      : `${name} is drained. Now`;
  const stop = makeStep({
    kind: "ask",
    id: `stop:${name}`,
    target,
    by: "operator",
    why:
      `${when} stop the server permanently and pass ${shellCommand`--gone ${name}`} to remove it from the meta ` +
      "group",
    risk: "the server must not rejoin with its old name or its old store directory",
    after: hostedStreams.length > 0 ? [wait.id] : [...previousStepIds],
    verify: verifications.person,
  });
  return [...steps, stop];
}
