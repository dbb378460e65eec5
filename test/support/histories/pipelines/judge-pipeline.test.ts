import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { judgePipeline, type PipelineEvidence, type StepEvidence } from "./judge-pipeline.ts";
import { planPipeline, summarizePipeline } from "./plan-pipeline.ts";
import { readStatedBound, type StatedPlan } from "./stated-bound.ts";

function judge(overall: Partial<PipelineEvidence>, step: Partial<StepEvidence> = {}): readonly string[] {
  const correctStep: StepEvidence = {
    consumer: "ship",
    outputEvents: [1, 2, 3, 3, 4, 5],
    restoredEnd: 4,
    acknowledgedBeforeBackup: [1, 2],
    deliveredAfterRestore: [3, 4, 5],
    bound: { maxRestored: 2, maxAcknowledged: 0, fromSequence: 1 },
  };
  const correct = { eventsBeforeBackup: 3, restoredEvents: [1, 2, 3, 4], references: ["a"], restoredObjects: ["a"] };
  return judgePipeline({ ...correct, steps: [{ ...correctStep, ...step }], ...overall }).map(({ kind }) => kind);
}

const judgeDeliveries = (deliveredAfterRestore: readonly number[], plan: Partial<StatedPlan>): readonly string[] =>
  judge({}, { deliveredAfterRestore, bound: readStatedBound({ stream: "ORDERS", warnings: [], ...plan }, "ship") });

describe("the judge of pipelines", () => {
  it("accepts repeated work, and reports lost inputs, skipped work and missing objects", () => {
    assert.deepEqual(judge({}), []);
    assert.deepEqual(judge({ restoredEvents: [1, 2] }), ["lost input"]);
    assert.deepEqual(judge({}, { outputEvents: [1, 3, 3, 4] }), ["skipped work"]);
    assert.deepEqual(judge({ restoredObjects: ["b"] }), ["missing object"]);
  });

  it("holds redeliveries to the numbers and warnings of the plan", () => {
    const exceeded = ["unplanned redelivery"];
    assert.deepEqual(judgeDeliveries([2, 3], {}), exceeded);
    const warnings = ['consumer "ship": messages will be redelivered from sequence 2'];
    assert.deepEqual(judgeDeliveries([2, 3], { warnings }), []);
    assert.deepEqual(judgeDeliveries([1, 3], { warnings }), exceeded);
    assert.deepEqual(judgeDeliveries([3, 4], { warnings: ["the work queue will deliver up to 1 job"] }), exceeded);
    const redeliveries = [{ consumer: "ship", atMost: 2, deliveredBeforeBackup: 1 }];
    assert.deepEqual(judgeDeliveries([2, 3, 5], { redeliveries }), []);
    assert.deepEqual(judgeDeliveries([1, 2], { redeliveries }), exceeded);
    assert.deepEqual(judgeDeliveries([2, 3, 4], { redeliveries }), exceeded);
  });
});

describe("random pipelines", () => {
  it("are the same for a seed, and 100 of them have every feature on one server and on three", () => {
    const plan = (seed: number) => Array.from({ length: 100 }, (_, index) => planPipeline(seed, index + 1));
    assert.deepEqual(plan(7), plan(7));
    const summaries = plan(7).map(summarizePipeline);
    assert.notDeepEqual(plan(8).map(summarizePipeline), summaries);
    for (const feature of ["workqueue", "interest", "fan-out", "KV", "objects", "2 accounts", "incremental"]) {
      const matches = summaries.filter((summary) => summary.includes(feature));
      assert.deepEqual(
        new Set(matches.map((summary) => summary.split(" ").at(-1))),
        new Set(["single", "R3"]),
        feature,
      );
    }
  });
});
