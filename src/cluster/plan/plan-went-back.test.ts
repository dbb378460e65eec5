import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Moment, observed, story, time } from "../../../test/support/sketch-power-cut.ts";
import { backup } from "../../../test/support/sketch-situation.ts";
import { clusterStateOf } from "../state/cluster-state.ts";
import { emptyLedger } from "../state/ledger.ts";
import { lossBlocker } from "./coverage.ts";
import { planCluster } from "./plan-cluster.ts";
import { defaultThresholds, noWords, type PlanRequest, type UsableBackup } from "./plan-request.ts";
import { noteBegun } from "./record-step.ts";
import { viewOf } from "./view.ts";

const check = { seq: 400, keptSeq: 300, reused: { seq: 301, time: time(35) } };
const refilled: Moment = { at: 50, lastSeq: 410, lastAt: 45, check };

/** A backup whose last message is from this second. */
const saved = (lastSeq: number, lastAt: number): UsableBackup =>
  backup("ORDERS", lastSeq, {
    path: `up to ${lastSeq}`,
    takenAt: time(lastAt + 1),
    trace: { messages: lastSeq, firstSeq: 1, lastSeq, firstTime: time(-100), lastTime: time(lastAt) },
  });

const request = (backups: readonly UsableBackup[], moment = refilled): PlanRequest => ({
  clusterState: clusterStateOf(observed({ ...moment, at: 62 }), observed(moment)),
  ledger: story(moment).ledger,
  backups,
  words: { ...noWords, ifExists: "merge" },
  thresholds: defaultThresholds,
  now: time(63),
});

const steps = (planned: PlanRequest): string[] =>
  planCluster(planned)
    .steps.filter(({ kind }) => kind !== "scale-up" && kind !== "wait")
    .map(({ id, kind, blockers, arguments: given }) =>
      kind === "restore" ? `${given.backup}, ${given.newer}, ${blockers.length} blockers` : id,
    );

describe("the plan for a stream that went back", () => {
  it("CP-119: merges the backup that has most of the lost messages, not a later one that reaches further", () => {
    assert.deepEqual(steps(request([saved(320, -20), saved(360, -10), saved(410, 45)])), [
      "up to 360, follow, 0 blockers",
    ]);
    assert.deepEqual(steps(request([saved(405, 5), saved(410, 45)])), ["up to 405, follow, 0 blockers"]);
  });

  it("CP-119: asks a person if no backup has any of them", () => {
    for (const backups of [[], [saved(300, -50)], [saved(300, -50), saved(410, 45)], [saved(410, 45)]])
      assert.deepEqual(steps(request(backups)), ["ask:lost:APP/ORDERS"]);
  });

  it("CP-119: merges no backup only because the repository has its loss open: a run may have restored it since", () => {
    const backups = [{ ...saved(360, -10), isOfOpenLoss: true }, saved(410, 45)];
    assert.deepEqual(steps({ ...request(backups), ledger: emptyLedger }), []);
  });

  it("CP-119: does not delete the newer messages after a merge was killed", () => {
    const planned = request([saved(400, -1)], { ...refilled, lastSeq: 350 });
    const restore = planCluster(planned).steps.find(({ kind }) => kind === "restore") ?? assert.fail();
    const ledger = noteBegun(planned.ledger, restore, time(63));
    assert.deepEqual(steps({ ...planned, ledger, now: time(900) }), ["up to 400, follow, 0 blockers"]);
  });

  it("CP-119: does not take a backup from before the loss for one of all that the stream has", () => {
    const planned = request([saved(400, -1)]);
    const silent = observed({ ...refilled, changes: { leader: null, state: { unseen: "not-told" }, replicas: [] } });
    const view = viewOf({ ...planned, clusterState: clusterStateOf(silent, silent) });
    assert.equal(lossBlocker(view, "APP", "ORDERS")?.code, "r1-uncovered");
  });
});
