import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamKey } from "../state/ledger.ts";
import { isCurrent } from "../state/observed-stream.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { lossBlocker } from "./coverage.ts";
import { isGivenUp } from "./find-lost-streams.ts";
import { distinctSteps, verifications, waitStep } from "./make-step.ts";
import { MissingServers } from "./missing-servers.ts";
import { planBelowQuorum } from "./plan-below-quorum.ts";
import { planConsumerSteps, planPendingConsumers } from "./plan-consumers.ts";
import { planDrains } from "./plan-drains.ts";
import { planFaults } from "./plan-faults.ts";
import { planLosses } from "./plan-losses.ts";
import { planLostPositions } from "./plan-lost-positions.ts";
import { planRemovals } from "./plan-removals.ts";
import { planScaleUps } from "./plan-scale-ups.ts";
import { planSilent } from "./plan-silent.ts";
import { planStalePeers } from "./plan-stale-peers.ts";
import { canCoordinate } from "./saved-account.ts";
import { askOperatorStep, backUpStep, holdStep } from "./simple-steps.ts";
import { isEvicting, isMovingNothing } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/**
 * Plans the recovery of a cluster that has a meta leader, in three phases: resolve faults and protect streams, remove
 * lost servers, then scale streams up and restore lost ones.
 */
export function planWithMetaLeader(view: View): readonly PlanStep[] {
  // The planners below record here which servers they lack, so its `add-node` steps are complete only after they ran.
  const missingServers = new MissingServers(view);
  const faults = planFaults(view);
  const preparation = new RemovalPreparation(view, missingServers, faults);
  const clusterWideIds = clusterWidePrerequisites(view, faults);
  if (view.meta.changing) {
    preparation.steps.push(holdStep("meta-change", [], "a meta group change is in progress and must finish first"));
    clusterWideIds.push("wait:meta-change");
  }

  const removals = planRemovals(view, {
    steps: preparation.prerequisiteIds,
    blockers: preparation.blockers,
    short: preparation.short,
    always: clusterWideIds,
  });
  const lastRemovalWait = removals.findLast(({ kind }) => kind === "wait");
  const stalePeers = planStalePeers(view, missingServers, lastRemovalWait === undefined ? [] : [lastRemovalWait.id]);
  const healingWaitIds = [...removals, ...stalePeers].filter(({ kind }) => kind === "wait").map(({ id }) => id);

  for (const { kind, target } of faults) {
    if (kind === "scale-down") preparation.scaled.add(`${target.account}/${target.stream}`);
  }
  const scaleUps = planScaleUps(view, missingServers, preparation.scaled, healingWaitIds);
  const losses = planLosses(view, missingServers, healingWaitIds);
  const missingReplicas = planMissingReplicas(view, missingServers);

  const silentServers = planSilent(view);
  const preliminaries = [...faults, ...silentServers, ...preparation.steps];
  const repairs = [...removals, ...stalePeers, ...scaleUps, ...losses, ...missingReplicas];
  const isHealthy = preliminaries.length + repairs.length === 0 && missingServers.steps().length === 0;
  const drains = isHealthy ? planDrains(view, missingServers) : [];
  // New servers come before the removals that need them. Other steps do not wait for them.
  const newServers = missingServers.steps();
  const positions = planLostPositions(view, [...preliminaries, ...repairs]);
  const steps = [
    ...preliminaries,
    ...newServers,
    ...repairs,
    ...positions,
    ...planConsumerSteps(view),
    ...planPendingConsumers(view),
    ...drains,
  ];
  return distinctSteps([...steps, ...planUncertainLosses(view, steps)]);
}

/** Ids of the steps that every removal waits for: servers that are starting, and moves that carry data. */
function clusterWidePrerequisites(view: View, faults: readonly PlanStep[]): string[] {
  const emptyMoves = new Set(view.streams.filter(isMovingNothing).map(({ key }) => `wait:move:${key}`));
  const prefixes = ["wait:starting:", "wait:move:", "cancel-move:"];
  return faults
    .map(({ id }) => id)
    .filter((id) => prefixes.some((prefix) => id.startsWith(prefix)) && !emptyMoves.has(id));
}

/** Collects what has to be done for each stream before the servers that are gone can be removed. */
class RemovalPreparation {
  readonly steps: PlanStep[] = [];
  /** By stream key: ids of the steps that the removal of its dead peers waits for. */
  readonly prerequisiteIds = new Map<string, string[]>();
  readonly blockers = new Map<string, readonly Blocker[]>();
  /** Streams that will be left with fewer replicas than configured. */
  readonly short = new Set<string>();
  /** Streams that are scaled down before the removal. */
  readonly scaled = new Set<string>();
  readonly #view: View;
  readonly #missingServers: MissingServers;

  constructor(view: View, missingServers: MissingServers, faults: readonly PlanStep[]) {
    this.#view = view;
    this.#missingServers = missingServers;
    const serversToRemove = serversOfKind(view, "gone").filter(({ member }) => member);
    const faultsByStream = Map.groupBy(faults, ({ target }) => `${target.account}/${target.stream}`);
    for (const stream of view.streams) {
      const peersToRemove = stream.dead.filter((server) => serversToRemove.some(({ name }) => name === server));
      // The stub of a stream that is restored anyway has nothing to rescue.
      if (peersToRemove.length === 0 || (stream.remembered?.owed != null && isGivenUp(view, stream))) continue;
      const blockingFaults = (faultsByStream.get(stream.key) ?? []).filter((fault) => delaysRemoval(stream, fault));
      this.#addPrerequisites(
        stream,
        blockingFaults.map(({ id }) => id),
      );
      // A move or a divergence must be resolved first. An eviction of dead peers only looks like a move.
      const moving = stream.moving && !isEvicting(view, stream);
      if (!moving && stream.divergence.length === 0) this.#prepare(stream, peersToRemove.length);
    }
  }

  #prepare(stream: StreamHealth, deadCount: number): void {
    const { rules } = this.#view;
    if (stream.kind === "degraded" || stream.kind === "leaderless") {
      const newServerSteps = this.#missingServers.requireHosts(stream, {
        count: deadCount,
        retained: stream.alive,
        canRunDegraded: true,
      });
      this.#addPrerequisites(stream, newServerSteps);
      // If the operator accepts fewer replicas, `newServerSteps` is empty even without a spare server.
      if (this.#missingServers.lacksHosts(stream, { count: deadCount, retained: stream.alive }))
        this.short.add(stream.key);
    } else if (stream.kind === "below-quorum") {
      const rescue = planBelowQuorum(this.#view, stream);
      this.steps.push(...rescue.steps);
      this.#addPrerequisites(
        stream,
        rescue.steps.map(({ id }) => id),
      );
      if (rescue.steps.some(({ kind }) => kind === "scale-down")) this.scaled.add(stream.key);
      if (rescue.blockers.length > 0) this.blockers.set(stream.key, rescue.blockers);
      // On 2.15 the survivors elect a leader without a spare server. Request one, but do not delay the removal for it.
      if (!rules.scaleDownNeedsOfflineFlag)
        this.#missingServers.requireHosts(stream, { count: deadCount, retained: stream.alive, canRunDegraded: true });
    } else if (stream.kind === "lost" && lossBlocker(this.#view, stream.account, stream.name) === null) {
      this.#backUpCopies(stream);
    }
  }

  /** Mirrors of a lost stream are the best copies of it, until their origin starts again from nothing. */
  #backUpCopies(lost: StreamHealth): void {
    for (const stream of this.#view.copies.get(lost.key) ?? []) {
      if (!canCoordinate(this.#view, lost.account, stream.account)) continue;
      const step = backUpStep(
        this.#view,
        stream,
        `replicates from ${lost.key}, which may be empty after the server is removed`,
      );
      if (step === null) continue;
      this.steps.push(step);
      this.#addPrerequisites(lost, [step.id]);
    }
  }

  #addPrerequisites(stream: StreamHealth, ids: readonly string[]): void {
    if (ids.length === 0) return;
    this.prerequisiteIds.set(stream.key, [...(this.prerequisiteIds.get(stream.key) ?? []), ...ids]);
  }
}

/** A lagging replica does not delay a removal if a quorum of the others is current. Every other fault does. */
function delaysRemoval(stream: StreamHealth, fault: PlanStep): boolean {
  if (stream.leader === null || stream.moving || stream.divergence.length > 0) return true;
  const changesStream = fault.kind !== "wait" && fault.kind !== "ask";
  return changesStream || countCurrentPeers(stream) < stream.quorum;
}

function countCurrentPeers(stream: StreamHealth): number {
  return stream.peers.filter((peer) => stream.alive.includes(peer.name ?? "") && isCurrent(peer)).length;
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
    const hasStep = planned.some(({ target }) => target.account === account && target.stream === stream);
    if (certain || hasStep) return [];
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
