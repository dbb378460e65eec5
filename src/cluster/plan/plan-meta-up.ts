import type { StreamHealth } from "../diagnose/stream-health.ts";
import { streamKey } from "../state/ledger.ts";
import { isCurrent } from "../state/observed-stream.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { lossBlocker } from "./coverage.ts";
import { isGivenUp } from "./find-lost-streams.ts";
import { verifications, waitStep } from "./make-step.ts";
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
 * The plan for a meta group with a leader. What is in the way comes first, then the removals, and then what needs the
 * removals: scaling streams up and restoring lost ones.
 */
export function planWithMetaLeader(view: View): readonly PlanStep[] {
  const missingServers = new MissingServers(view);
  const troubles = planFaults(view);
  const preparation = new RemovalPreparation(view, missingServers, troubles);
  const idle = new Set(view.streams.filter(isMovingNothing).map(({ key }) => `wait:move:${key}`));
  const always = troubles
    .map(({ id }) => id)
    .filter((id) => /^wait:(?:starting|move):|^cancel-move:/.test(id) && !idle.has(id));
  if (view.meta.changing) {
    preparation.steps.push(holdStep("meta-change", [], "a meta group change is in progress and must finish first"));
    always.push("wait:meta-change");
  }
  const removals = planRemovals(view, { ...preparation, steps: preparation.before, always });
  const last = removals.findLast(({ kind }) => kind === "wait");
  const stale = planStalePeers(view, missingServers, last === undefined ? [] : [last.id]);
  const healed = [...removals, ...stale].filter(({ kind }) => kind === "wait").map(({ id }) => id);
  for (const { kind, target } of troubles) {
    if (kind === "scale-down") preparation.scaled.add(`${target.account}/${target.stream}`);
  }
  const ups = planScaleUps(view, missingServers, preparation.scaled, healed);
  const losses = planLosses(view, missingServers, healed);
  const short = planMissingReplicas(view, missingServers);
  const silent = planSilent(view);
  const before = [...troubles, ...silent, ...preparation.steps];
  const rest = [...removals, ...stale, ...ups, ...losses, ...short];
  const drains =
    before.length + rest.length === 0 && missingServers.steps().length === 0 ? planDrains(view, missingServers) : [];
  // New servers come before the removals that need them. Other steps do not wait for them.
  const added = missingServers.steps();
  const positions = planLostPositions(view, [...before, ...rest]);
  const all = [
    ...before,
    ...added,
    ...rest,
    ...positions,
    ...planConsumerSteps(view),
    ...planPendingConsumers(view),
    ...drains,
  ];
  return distinct([...all, ...planUncertainLosses(view, all)]);
}

/** Collects what has to be done for each stream before the servers that are gone can be removed. */
class RemovalPreparation {
  readonly steps: PlanStep[] = [];
  readonly before = new Map<string, string[]>();
  readonly blockers = new Map<string, readonly Blocker[]>();
  readonly short = new Set<string>();
  /** Streams that are scaled down before the removal. */
  readonly scaled = new Set<string>();
  readonly #view: View;
  readonly #missingServers: MissingServers;

  constructor(view: View, missingServers: MissingServers, troubles: readonly PlanStep[]) {
    this.#view = view;
    this.#missingServers = missingServers;
    const gone = serversOfKind(view, "gone").filter(({ member }) => member);
    const ofStream = Map.groupBy(troubles, ({ target }) => `${target.account}/${target.stream}`);
    for (const stream of view.streams) {
      const affected = stream.dead.filter((server) => gone.some(({ name }) => name === server));
      // The stub of a stream that is restored anyway has nothing to rescue.
      if (affected.length === 0 || (stream.remembered?.owed != null && isGivenUp(view, stream))) continue;
      for (const { id, kind } of ofStream.get(stream.key) ?? []) {
        // A replica that is behind does not matter if enough others are current.
        const minor =
          stream.leader !== null && (kind === "wait" || kind === "ask") && currentPeers(stream) >= stream.quorum;
        if (!minor || stream.moving || stream.divergence.length > 0) this.#add(stream, [id]);
      }
      const moving = stream.moving && !isEvicting(view, stream);
      if (!moving && stream.divergence.length === 0) this.#prepare(stream, affected.length);
    }
  }

  #prepare(stream: StreamHealth, dead: number): void {
    const { rules } = this.#view;
    if (stream.kind === "degraded" || stream.kind === "leaderless") {
      const needs = this.#missingServers.before(stream, stream.alive, dead, true);
      this.#add(stream, needs);
      // If the operator accepts fewer replicas, `needs` is empty even without a spare server.
      if (this.#missingServers.lacks(stream, stream.alive, dead)) this.short.add(stream.key);
    } else if (stream.kind === "below-quorum") {
      const rescue = planBelowQuorum(this.#view, stream);
      this.steps.push(...rescue.steps);
      this.#add(
        stream,
        rescue.steps.map(({ id }) => id),
      );
      if (rescue.steps.some(({ kind }) => kind === "scale-down")) this.scaled.add(stream.key);
      if (rescue.blockers.length > 0) this.blockers.set(stream.key, rescue.blockers);
      // The survivors elect a leader without a spare server. The missing replicas can come later.
      if (!rules.scaleDownNeedsOfflineFlag) this.#missingServers.before(stream, stream.alive, dead, true);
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
      this.#add(lost, [step.id]);
    }
  }

  #add(stream: StreamHealth, ids: readonly string[]): void {
    if (ids.length === 0) return;
    this.before.set(stream.key, [...(this.before.get(stream.key) ?? []), ...ids]);
  }
}

function currentPeers(stream: StreamHealth): number {
  return stream.peers.filter((peer) => stream.alive.includes(peer.name ?? "") && isCurrent(peer)).length;
}

/** Streams without a dead peer that lack a replica: the cluster adds it when a suitable server joins. */
function planMissingReplicas(view: View, missingServers: MissingServers): readonly PlanStep[] {
  const steps: PlanStep[] = [];
  for (const stream of view.streams) {
    const { key, group, wanted } = stream;
    if (stream.kind !== "short" || stream.moving || group === null || wanted === null) continue;
    if (stream.divergence.length > 0) continue;
    if (missingServers.lacks(stream, group, wanted - group.length)) {
      missingServers.before(stream, group, wanted - group.length, true);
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

/** Keeps each step once, at its first place. */
function distinct(steps: readonly PlanStep[]): readonly PlanStep[] {
  const seen = new Set<string>();
  return steps.filter(({ id }) => !seen.has(id) && seen.add(id));
}

/**
 * Waits for signs of a loss that only one probe shows so far. They must not be acted on yet, but the plan must not be
 * empty either: a consumer that the last step set back would be forgotten. `planned`: the other steps of the plan.
 */
function planUncertainLosses(view: View, planned: readonly PlanStep[]): readonly PlanStep[] {
  return view.regressions.flatMap(({ certain, account, stream, consumer, text }) => {
    const known = planned.some(({ target }) => target.account === account && target.stream === stream);
    if (certain || known) return [];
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
