import type { StreamHealth } from "../diagnose/stream-health.ts";
import { isCurrent } from "../state/observed-stream.ts";
import type { Blocker, PlanStep } from "./cluster-plan.ts";
import { lossBlocker } from "./coverage.ts";
import { isGivenUp } from "./find-lost-streams.ts";
import type { MissingServers } from "./missing-servers.ts";
import { planBelowQuorum } from "./plan-below-quorum.ts";
import { canCoordinate } from "./saved-account.ts";
import { backUpStep } from "./simple-steps.ts";
import { isEvicting } from "./survivors.ts";
import { serversOfKind, type View } from "./view.ts";

/** Collects what has to be done for each stream before the servers that are gone can be removed. */
export class RemovalPreparation {
  readonly steps: PlanStep[] = [];
  /** By stream key: ids of the steps that the removal of its dead peers waits for. */
  readonly prerequisiteIds = new Map<string, string[]>();
  /** By stream key: why its dead peers may not be removed yet. */
  readonly blockers = new Map<string, readonly Blocker[]>();
  /** Streams that will be left with fewer replicas than configured. */
  readonly underReplicatedKeys = new Set<string>();
  readonly #view: View;
  readonly #missingServers: MissingServers;

  constructor(view: View, missingServers: MissingServers, faultSteps: readonly PlanStep[]) {
    this.#view = view;
    this.#missingServers = missingServers;
    const serversToRemove = serversOfKind(view, "gone").filter(({ member }) => member);
    const faultStepsByStream = Map.groupBy(faultSteps, ({ target }) => `${target.account}/${target.stream}`);
    for (const stream of view.streams) {
      const peersToRemove = stream.dead.filter((server) => serversToRemove.some(({ name }) => name === server));
      if (peersToRemove.length === 0) continue;
      // An empty placeholder that a restore will replace needs no protection.
      const isRestorePending = stream.remembered?.owed != null;
      if (isRestorePending && isGivenUp(view, stream)) continue;
      const blockingFaults = (faultStepsByStream.get(stream.key) ?? []).filter((fault) => delaysRemoval(stream, fault));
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
    const { kind, account, name } = stream;
    if (kind === "degraded" || kind === "leaderless") this.#requireSpareServers(stream, deadCount);
    if (kind === "below-quorum") this.#protectSurvivors(stream, deadCount);
    const mayRemoveLastReplica = kind === "lost" && lossBlocker(this.#view, account, name) === null;
    if (mayRemoveLastReplica) this.#backUpCopies(stream);
  }

  #requireSpareServers(stream: StreamHealth, deadCount: number): void {
    const demand = { count: deadCount, retained: stream.alive, canRunDegraded: true };
    const addServerIds = this.#missingServers.requireHosts(stream, demand);
    this.#addPrerequisites(stream, addServerIds);
    // If the operator accepts fewer replicas, `addServerIds` is empty even without a spare server.
    if (this.#missingServers.lacksHosts(stream, demand)) this.underReplicatedKeys.add(stream.key);
  }

  #protectSurvivors(stream: StreamHealth, deadCount: number): void {
    const { steps, blockers } = planBelowQuorum(this.#view, stream);
    this.steps.push(...steps);
    this.#addPrerequisites(
      stream,
      steps.map(({ id }) => id),
    );
    if (blockers.length > 0) this.blockers.set(stream.key, blockers);
    // Up to 2.14 the stream is scaled down, and needs no spare server until it is scaled up again.
    if (this.#view.rules.scaleDownNeedsOfflineFlag) return;
    // On 2.15 the survivors elect a leader without a spare server. Request one, but do not delay the removal for it.
    this.#missingServers.requireHosts(stream, { count: deadCount, retained: stream.alive, canRunDegraded: true });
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
