import assert from "node:assert/strict";
import { after, describe, it } from "node:test";
import * as fc from "fast-check";
import { randomRequest } from "../../../test/support/random-situation.ts";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { isLong, testSeed } from "../../../test/support/tested-versions.ts";
import { clusterPlanJson } from "../../results/cluster-plan-json.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import type { ObservedMeta } from "../state/observed-server.ts";
import type { ObservedStream } from "../state/observed-stream.ts";
import type { ClusterPlan, PlanStep } from "./cluster-plan.ts";
import { planCluster } from "./plan-cluster.ts";
import type { PlanRequest } from "./plan-request.ts";

// These say what must never be, from the cluster state alone: they share no code with the planner.

const schemas = new ShippedSchemas();
const numRuns = isLong ? 100_000 : 1_500;

const probes = ({ clusterState }: PlanRequest): readonly Probe[] =>
  clusterState.earlier === null ? [clusterState.later] : [clusterState.earlier, clusterState.later];
const meta = (probe: Probe): ObservedMeta | null => knownOr(probe.meta, null);
const serves = (probe: Probe, name: string): boolean =>
  probe.servers.some(
    (server) =>
      server.name === name && server.answers === true && isKnown(server.jetstream) && server.jetstream.enabled,
  );
const talks = (probe: Probe, name: string): boolean =>
  probe.servers.some((server) => server.name === name && server.answers === true);
/** Starting servers count where the step waits for them. */
const servesFor = (probe: Probe, plan: ClusterPlan, step: PlanStep, name: string): boolean =>
  serves(probe, name) || (talks(probe, name) && closure(plan, step).some(({ id }) => id === `wait:starting:${name}`));
const streamsOf = (probe: Probe): readonly ObservedStream[] => probe.accounts.flatMap(({ streams }) => streams);

function twoLeaders(request: PlanRequest): boolean {
  return probes(request).some((probe) => {
    const claims = meta(probe)?.claims.filter(({ server, leader }) => server === leader) ?? [];
    return claims.length > 1 || streamsOf(probe).some(({ claimants }) => claimants.length > 1);
  });
}

/** All that comes before a step. */
function closure(plan: ClusterPlan, step: PlanStep): readonly PlanStep[] {
  const found = new Map<string, PlanStep>();
  const visit = (ids: readonly string[]): void => {
    for (const id of ids) {
      const next = plan.steps.find((one) => one.id === id);
      assert.ok(next, `${id} is not in the plan`);
      if (found.has(id)) continue;
      found.set(id, next);
      visit(next.after);
    }
  };
  visit(step.after);
  return [...found.values()];
}

function coveredOrReleased(request: PlanRequest, account: string, name: string): boolean {
  if (request.words.released.includes(`${account}/${name}`)) return true;
  const known = request.ledger.streams.find((stream) => stream.account === account && stream.name === name)?.counters;
  // One that Relight never saw comes back as of its backup.
  return request.backups.some(
    (backup) => backup.proven && backup.stream === name && backup.lastSeq >= (known?.lastSeq ?? 0),
  );
}

/** Every server that had it answers, so no disk can come back with what the backup lacks. */
function isBackedUpAndLostInPlace(
  { ledger, backups, clusterState }: PlanRequest,
  account: string,
  name: string,
): boolean {
  const homes = ledger.streams.find((stream) => stream.account === account && stream.name === name)?.servers ?? [];
  const answering = clusterState.later.servers.filter(({ answers }) => answers === true).map((server) => server.name);
  const isBackedUp = backups.some((backup) => backup.proven && backup.stream === name);
  return isBackedUp && homes.length > 0 && homes.every((home) => answering.includes(home));
}

/** Where a stream lives: what the servers say, else what is remembered; null: nobody knows. */
function homeOf(request: PlanRequest, account: string, name: string): readonly string[] | null {
  const stream = streamsOf(request.clusterState.later).find((one) => one.account === account && one.name === name);
  const peers = stream === undefined ? [] : knownOr(stream.peers, []);
  if (peers.length > 0) return peers.map((peer) => peer.name ?? peer.peer);
  const leader = stream === undefined ? null : knownOr(stream.leader, null);
  if (leader !== null) return [leader];
  const remembered = request.ledger.streams.find((one) => one.account === account && one.name === name)?.servers ?? [];
  return remembered.length > 0 ? remembered : null;
}

function checkRemoval(request: PlanRequest, plan: ClusterPlan, removal: PlanStep): void {
  const { server } = removal.target;
  const { later } = request.clusterState;
  assert.ok(server !== null && meta(later) !== null);
  for (const probe of probes(request)) assert.ok(!talks(probe, server), `${server} answers`);
  const state = meta(later) as ObservedMeta;
  const peers = knownOr(state.peers, []);
  const living = peers.filter((peer) => peer.name !== null && talks(later, peer.name) && peer.name !== server).length;
  const lacking = living < Math.floor(state.size / 2) + 1;
  assert.ok(!lacking || state.rescue, `the meta group has ${living} of ${state.size}`);
  const flagged = (name: string): boolean =>
    peers.some((peer) => peer.name === name && isKnown(peer.standing) && peer.standing.offline);
  const saidGone = (name: string): boolean => request.words.gone.includes(name);
  assert.ok(flagged(server) || saidGone(server), "neither offline nor said to be gone");

  for (const { name, inventory } of later.accounts) {
    assert.ok(isKnown(inventory) || request.words.released.includes(`${name}/*`), "streams may be lost unnoticed");
  }
  for (const { account, name } of streamsOf(later)) {
    const home = homeOf(request, account, name);
    if (home !== null && !home.includes(server)) continue;
    const alive = (home ?? []).filter((peer) => servesFor(later, plan, removal, peer));
    const text: string = `${account}/${name} on ${home?.join()}, without ${server}`;
    if (alive.length === 0) {
      assert.ok(coveredOrReleased(request, account, name), `${text}: its last replica, without a usable backup`);
      continue;
    }
    if (alive.length >= Math.floor((home ?? []).length / 2) + 1) continue;
    // Below quorum. On 2.15 the removal makes the survivors elect, if all the others are gone too; else it is scaled
    // down first.
    const others = (home ?? []).filter((peer) => !alive.includes(peer));
    for (const peer of others) assert.ok(flagged(peer) || saidGone(peer), `${text}: ${peer} may come back`);
    if (plan.versions.length > 0 && plan.versions.every((version) => version.startsWith("2.15"))) continue;
    const before = closure(plan, removal).filter(({ kind, target }) => kind === "scale-down" && target.stream === name);
    assert.equal(before.length, 1, `${text}: below quorum, and not scaled down first`);
    assert.equal(before[0]?.blockers.length, 0, `${text}: its scaling down is blocked, and the removal is not`);
  }
}

function checkScaleDown(request: PlanRequest, plan: ClusterPlan, step: PlanStep): void {
  const { account, stream } = step.target;
  assert.ok(account !== null && stream !== null);
  const home = homeOf(request, account, stream) ?? [];
  const alive = home.filter((peer) => servesFor(request.clusterState.later, plan, step, peer));
  assert.ok(alive.length > 0, "scaled down without a survivor");
  const peers = knownOr(meta(request.clusterState.later)?.peers ?? { unseen: "not-told" }, []);
  const unflagged = home.filter(
    (name) =>
      !alive.includes(name) &&
      !peers.some((peer) => peer.name === name && isKnown(peer.standing) && peer.standing.offline),
  );
  const waits = closure(plan, step).some(({ id }) => id === `wait:offline:${account}/${stream}`);
  assert.ok(unflagged.length === 0 || waits, `${unflagged.join()} is not flagged offline, and nothing waits for it`);
  const known = request.ledger.streams.find((one) => one.account === account && one.name === stream)?.counters;
  const seen = streamsOf(request.clusterState.later).find((one) => one.account === account && one.name === stream);
  const best = Math.max(0, ...knownOr(seen?.replicas ?? [], []).map((replica) => replica.state.lastSeq));
  const enough = known == null || best >= known.lastSeq;
  assert.ok(enough || coveredOrReleased(request, account, stream), "the survivor has less than was known");
}

/** Whether a server is in the group of the target's stream; all are in the meta group. */
function holds(request: PlanRequest, server: string | null, { account, stream }: PlanStep["target"]): boolean {
  const seen = streamsOf(request.clusterState.later).find((one) => one.account === account && one.name === stream);
  const peers = seen === undefined ? null : knownOr(seen.peers, null);
  return peers === null || peers.some(({ name }) => name === server);
}

const isRemoval = ({ kind }: PlanStep): boolean => kind === "peer-remove";

describe("for every cluster state, no plan", () => {
  const seed = testSeed;
  /** To make a plan takes longer than to check it, so the short run checks the same plans against all rules. */
  let planned: readonly (readonly [PlanRequest, ClusterPlan])[] | undefined;
  const always = async (check: (request: PlanRequest, plan: ClusterPlan) => void): Promise<void> => {
    const property = fc.property(randomRequest, (request) => check(request, planCluster(request)));
    if (isLong) {
      await fc.assert(property, { numRuns });
      return;
    }
    planned ??= (await fc.sample(randomRequest, { numRuns, seed })).map((request) => [request, planCluster(request)]);
    try {
      for (const [request, plan] of planned) check(request, plan);
    } catch (error) {
      // This finds the same state, and makes it smaller.
      await fc.assert(property, { numRuns, seed });
      throw error;
    }
  };
  after(() => {
    planned = undefined;
  });

  it("CP-80: removes a server if that costs a quorum, or an R1 stream without a usable backup", async () => {
    let removals = 0;
    await always((request, plan) => {
      for (const step of plan.steps) {
        if (!isRemoval(step) || step.blockers.length > 0 || step.target.stream !== null) continue;
        removals++;
        checkRemoval(request, plan, step);
      }
    });
    assert.ok(removals > numRuns / 100, `only ${removals} removals were seen`);
  });

  it("CP-81: deletes what is left of a stream without a usable backup or the operator's release", async () => {
    let deletions = 0;
    await always((request, plan) => {
      for (const { kind, target, blockers } of plan.steps) {
        if (kind !== "delete-stub" || blockers.length > 0) continue;
        deletions++;
        const named = [request, target.account ?? "", target.stream ?? ""] as const;
        assert.ok(coveredOrReleased(...named) || isBackedUpAndLostInPlace(...named));
      }
    });
    assert.ok(deletions > numRuns / 1000, `only ${deletions} deletions were seen`);
  });

  it("CP-82: acts with two possible leaders", async () => {
    let held = 0;
    await always((request, plan) => {
      if (!twoLeaders(request)) return;
      held++;
      for (const { kind } of plan.steps) assert.ok(kind === "wait" || kind === "ask", kind);
      assert.ok(plan.steps.length > 0);
    });
    assert.ok(held > numRuns / 300, `only ${held} such cluster states were seen`);
  });

  it("CP-83: has two removals without a wait for the first between them", async () => {
    let pairs = 0;
    await always((request, plan) => {
      const removals = plan.steps.filter(isRemoval);
      for (const [index, later] of removals.entries()) {
        const before = closure(plan, later);
        for (const earlier of removals.slice(0, index)) {
          // An emptied replica leaves its stream before all else, and takes nothing from any other.
          if (later.verify.done === "peer-dropped") continue;
          if (!holds(request, later.target.server, earlier.target)) continue;
          pairs++;
          const between = earlier.target.stream === null ? ["wait"] : ["wait", "scale-down"];
          assert.ok(before.some(({ kind, after }) => between.includes(kind) && after.includes(earlier.id)));
        }
      }
    });
    assert.ok(pairs > numRuns / 300, `only ${pairs} pairs were seen`);
  });

  it("CP-84: scales down without a survivor that has the data, or while a dead peer is not flagged offline", async () => {
    let downs = 0;
    await always((request, plan) => {
      for (const step of plan.steps) {
        if (step.kind !== "scale-down" || step.blockers.length > 0) continue;
        downs++;
        checkScaleDown(request, plan, step);
      }
    });
    assert.ok(downs > numRuns / 1000, `only ${downs} were seen`);
  });

  it("CP-85: has a step twice or before one that it waits for, or breaks its schema", async () => {
    await always((request, plan) => {
      schemas.check("cluster-plan", JSON.parse(JSON.stringify(clusterPlanJson(plan))));
      const seen = new Set<string>();
      for (const { id, after, state, blockers, safe } of plan.steps) {
        assert.ok(!seen.has(id), `${id} is there twice`);
        for (const earlier of after) assert.ok(seen.has(earlier), `${id} waits for ${earlier}, which is not before it`);
        assert.equal(state === "blocked", blockers.length > 0);
        if (state === "ready") assert.deepEqual(after, []);
        assert.ok(!safe || blockers.length === 0);
        seen.add(id);
      }
      assert.deepEqual(planCluster(request), plan);
    });
  });
});
