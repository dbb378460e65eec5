import { streamKey } from "../state/ledger.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { distinctSteps, hasStepFor, verifications, waitStep } from "./make-step.ts";
import { MissingServers } from "./missing-servers.ts";
import { planConsumerSteps, planConsumersNotFound, planPendingConsumers } from "./plan-consumers.ts";
import { planDrains } from "./plan-drains.ts";
import { planFaults } from "./plan-faults.ts";
import { planLosses } from "./plan-losses.ts";
import { planLostPositions } from "./plan-lost-positions.ts";
import { planRemovals } from "./plan-removals.ts";
import { planScaleUps } from "./plan-scale-ups.ts";
import { planSilent } from "./plan-silent.ts";
import { planStalePeers } from "./plan-stale-peers.ts";
import { RemovalPreparation } from "./removal-preparation.ts";
import { askOperatorStep, holdStep } from "./simple-steps.ts";
import { isMovingNothing } from "./survivors.ts";
import type { View } from "./view.ts";

/**
 * Plans the recovery of a cluster that has a meta leader, in three phases: resolve faults and protect streams, remove
 * lost servers, then scale streams up and restore lost ones.
 */
export function planWithMetaLeader(view: View): readonly PlanStep[] {
  // The planners below record here which servers they lack, so its `add-node` steps are complete only after they ran.
  const missingServers = new MissingServers(view);
  const faultSteps = planFaults(view);
  const preparation = new RemovalPreparation(view, missingServers, faultSteps);
  const repairs = planRepairs(view, missingServers, faultSteps, preparation);
  const preliminaries = [...faultSteps, ...planSilent(view), ...preparation.steps, ...waitForMetaChange(view)];
  const isHealthy = preliminaries.length + repairs.length === 0 && missingServers.steps().length === 0;
  const drains = isHealthy ? planDrains(view, missingServers) : [];
  // New servers come before the removals that need them. Other steps do not wait for them.
  const newServers = missingServers.steps();
  const consumerPositions = planLostPositions(view, [...preliminaries, ...repairs]);
  const steps = [
    ...preliminaries,
    ...newServers,
    ...repairs,
    ...consumerPositions,
    ...planConsumerSteps(view),
    ...planPendingConsumers(view),
    ...drains,
  ];
  return distinctSteps([...steps, ...planConsumersNotFound(view, steps), ...planUncertainLosses(view, steps)]);
}

/** Removes lost servers. Once the Raft groups have healed, scales streams up and restores lost ones. */
function planRepairs(
  view: View,
  missingServers: MissingServers,
  faultSteps: readonly PlanStep[],
  preparation: RemovalPreparation,
): readonly PlanStep[] {
  const serverRemovals = planRemovals(view, {
    steps: preparation.prerequisiteIds,
    blockers: preparation.blockers,
    short: preparation.underReplicatedKeys,
    always: clusterWidePrerequisites(view, faultSteps),
  });
  // Each removal is followed by a wait for the groups to heal. They run in sequence, so the last wait covers them all.
  const stalePeerSteps = planStalePeers(view, missingServers, waitIds(serverRemovals).slice(-1));
  const removals = [...serverRemovals, ...stalePeerSteps];
  const scaledDownKeys = scaleDownTargets([...preparation.steps, ...faultSteps]);
  return [
    ...removals,
    ...planScaleUps(view, missingServers, scaledDownKeys, waitIds(removals)),
    ...planLosses(view, missingServers, waitIds(removals)),
    ...planMissingReplicas(view, missingServers),
  ];
}

const waitIds = (steps: readonly PlanStep[]): readonly string[] =>
  steps.filter(({ kind }) => kind === "wait").map(({ id }) => id);

const scaleDownTargets = (steps: readonly PlanStep[]): ReadonlySet<string> =>
  new Set(steps.filter(({ kind }) => kind === "scale-down").map(({ target }) => `${target.account}/${target.stream}`));

const waitForMetaChange = ({ meta }: View): readonly PlanStep[] =>
  meta.changing ? [holdStep("meta-change", [], "a meta group change is in progress and must finish first")] : [];

/** Ids of the steps that every removal waits for: starting servers, moves that carry data, and a meta group change. */
function clusterWidePrerequisites(view: View, faultSteps: readonly PlanStep[]): readonly string[] {
  const emptyMoves = new Set(view.streams.filter(isMovingNothing).map(({ key }) => `wait:move:${key}`));
  const blockingSteps = faultSteps.filter(
    ({ id, kind, reason }) =>
      kind === "cancel-move" || reason === "starting" || (reason === "move" && !emptyMoves.has(id)),
  );
  return [...blockingSteps, ...waitForMetaChange(view)].map(({ id }) => id);
}

/** Streams without a dead peer that lack a replica: the cluster adds it when a suitable server joins. */
function planMissingReplicas(view: View, missingServers: MissingServers): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams) {
    const { key, group, wanted } = stream;
    if (stream.kind !== "short" || stream.moving || group === null || wanted === null) continue;
    if (stream.divergence.length > 0) continue;
    if (missingServers.lacksHosts(stream, { count: wanted - group.length, retained: group })) {
      // This only records the shortage. No step has to wait for the new server.
      missingServers.requireHosts(stream, { count: wanted - group.length, retained: group, canRunDegraded: true });
      continue;
    }
    const why = `${key} has only ${group.length} of ${wanted} replicas, although a spare server is available`;
    const hint = `Set the stream's replica count to ${group.length}, then back to ${wanted}.`;
    steps.push(
      askOperatorStep(`short:${key}`, why, hint, { target: { account: stream.account, stream: stream.name } }),
    );
  }
  return steps;
}

/**
 * Adds a wait for each loss that only one probe shows, unless its stream already has a step in `planned`. It is too
 * early to act, but an empty plan would end the recovery and miss, for example, a consumer that the last step reset.
 */
function planUncertainLosses(view: View, planned: readonly PlanStep[]): readonly PlanStep[] {
  return view.regressions.flatMap(({ certain, account, stream, consumer, text }) => {
    if (certain || hasStepFor(planned, account, stream)) return [];
    return [
      waitStep({
        id: `sign:${streamKey(account, stream)}${consumer === null ? "" : ` > ${consumer}`}`,
        target: { account, stream, consumer },
        why: `${text} (waiting for a second probe to confirm)`,
        verify: verifications.leaderStable,
        waiting: true,
      }),
    ];
  });
}
