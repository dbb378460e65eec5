import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  before,
  now,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { pendingBackup } from "../state/pending-restores.ts";
import { planCluster } from "./plan-cluster.ts";
import { noteBegun, noteDone } from "./record-step.ts";

/** FRESH has no backup, and is still assigned to w1, which Relight has removed. */
const orphaned: Situation = {
  servers: three,
  streams: [unanswered("FRESH"), whole()],
  memory: [remembered("FRESH", ["w1"])],
  ledger: rememberingServer("w1", 90_000, 60_000),
  words: { released: ["APP/FRESH"] },
};
const unplaced: Situation = { ...orphaned, memory: [], words: { gone: ["w1"], released: ["APP/FRESH"] } };

const stepsOf = (situation: Situation): readonly string[] =>
  planCluster(sketchRequest(situation)).steps.map(({ id, state }) => `${id} ${state}`);

describe("CP-137: a released stream without a backup", () => {
  const deleted: Record<string, Situation> = {
    "its servers are removed": orphaned,
    "the removal has cleared its baseline": {
      ...orphaned,
      memory: [remembered("FRESH", ["w1"], { counters: null, countersAt: null, created: null })],
    },
    "its whole account is released": { ...orphaned, words: { released: ["APP/*"] } },
    "the ledger never saw it, and no server has it": unplaced,
  };
  for (const [condition, situation] of Object.entries(deleted)) {
    it(`is deleted if ${condition}`, () => assert.deepEqual(stepsOf(situation), ["delete-stub:APP/FRESH ready"]));
  }

  const owed = { ...pendingBackup(backup("FRESH")), since: before(60_000), because: "w1 was removed" };
  const kept: Record<string, Situation> = {
    "only another stream is released": { ...orphaned, words: { released: ["APP/ORDERS"] } },
    "its server is still a member": {
      ...unplaced,
      servers: [...three, "!w1"],
      offline: ["w1"],
      memory: [remembered("FRESH", ["w1"])],
    },
    "one of its servers may return": {
      ...orphaned,
      servers: [...three, "!w2"],
      memory: [remembered("FRESH", ["w1", "w2"])],
    },
    "a running server has a replica": {
      ...unplaced,
      streams: [unanswered("FRESH", { replicas: whole().replicas })],
    },
    "the replicas are unknown": { ...orphaned, streams: [unanswered("FRESH", { replicas: { unseen: "no-answer" } })] },
    "the cluster has created it again": {
      ...orphaned,
      streams: [replicated("FRESH", ["+n1"], "n1", { lastSeq: 0 })],
    },
    "its restore is pending": { ...orphaned, memory: [remembered("FRESH", ["w1"], { owed })] },
    "it may be on an unhealthy server": {
      ...unplaced,
      server: { n2: { health: { ok: false, errors: ["JetStream stream 'APP > FRESH' could not be recovered"] } } },
    },
  };
  for (const [condition, situation] of Object.entries(kept)) {
    it(`is not deleted if ${condition}`, () => {
      assert.deepEqual(
        stepsOf(situation).filter((step) => step.startsWith("delete-stub")),
        [],
      );
    });
  }

  it("is not missed after its deletion, also without the release", () => {
    const request = sketchRequest(orphaned);
    const [step = assert.fail("no step")] = planCluster(request).steps;
    const ledger = noteDone(noteBegun(request.ledger, step, now), step, now);
    assert.deepEqual(stepsOf({ servers: three, streams: [whole()], ledger: () => ledger }), []);
  });
});
