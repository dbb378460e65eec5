import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { backup, remembered, sketchRequest } from "../../../test/support/sketch-situation.ts";
import { RelightError } from "../../errors.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { Tally } from "./tally.ts";

const [restore = assert.fail()] = planCluster(
  sketchRequest({
    servers: ["n1", "n2", "n3"],
    memory: [remembered("ONE", ["n3"])],
    backups: [backup("ONE")],
    words: { restore: ["APP/ONE"] },
  }),
).steps;
const as = (kind: PlanStep["kind"], target: Partial<PlanStep["target"]> = {}): PlanStep => ({
  ...restore,
  kind,
  id: `${kind}:APP/ONE`,
  target: { ...restore.target, ...target },
});
const removal = as("peer-remove", { account: null, stream: null, server: "n3" });
const timeout = new RelightError("TIMEOUT", "no answer");
const refused = new RelightError("RESTORE_REFUSED", "no room");

describe("the record of a run's steps", () => {
  it("CA-08: lets other streams continue after a failure of one stream's own step", () => {
    for (const kind of ["restore", "delete-stub", "scale-up", "back-up-first", "salvage"] as const) {
      assert.equal(new Tally().fail(as(kind), refused, false), "continue");
    }
    for (const kind of ["scale-down", "move", "cancel-move", "evacuate", "meta-rescue"] as const) {
      assert.equal(new Tally().fail(as(kind), refused, false), "stop");
    }
    assert.equal(new Tally().fail(removal, timeout, false), "stop");
  });

  it("CA-09: asks for another probe, once, if the cluster changed during a step", () => {
    const tally = new Tally();
    assert.equal(tally.fail(removal, timeout, true), "replan");
    assert.equal(tally.fail(removal, timeout, true), "stop");
    assert.deepEqual(tally.failures, []);
  });

  it("allows one retry, with all its steps, for a stream whose failure may have been temporary", () => {
    const tally = new Tally();
    tally.done.set("peer-remove:n3", "peer-remove");
    for (const key of ["APP/ONE", "APP/LONE"]) tally.done.set(`delete-stub:${key}`, "delete-stub");
    tally.fail(restore, timeout, false);
    tally.fail(as("restore", { stream: "TWO" }), refused, false);
    assert.deepEqual([...tally.failed.keys()], ["APP/ONE", "APP/TWO"]);
    assert.equal(tally.scheduleRetries(), true);
    assert.deepEqual([...tally.failed.keys()], ["APP/TWO"]);
    assert.deepEqual([...tally.done.keys()], ["peer-remove:n3", "delete-stub:APP/LONE"]);
    tally.fail(restore, timeout, false);
    assert.equal(tally.scheduleRetries(), false);
    assert.deepEqual(tally.failures.map(({ error }) => error.code).sort(), ["RESTORE_REFUSED", "TIMEOUT"]);
  });

  it("tells deviations from the plan from failures", () => {
    const tally = new Tally();
    tally.fail(as("delete-stub"), new RelightError("PLAN_OUTDATED", "it holds messages"), false);
    assert.deepEqual([tally.failures.length, tally.deviations.length], [0, 1]);
    assert.equal(tally.scheduleRetries(), true, "a new plan may explain it");
    tally.fail(as("delete-stub"), new RelightError("PLAN_OUTDATED", "it holds messages"), false);
    assert.deepEqual([tally.scheduleRetries(), tally.deviations.length], [false, 1]);
  });
});
