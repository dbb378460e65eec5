import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { streamStep } from "../../../test/support/scripted-steps.ts";
import {
  backup,
  before,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import type { ClusterPlan, PlanStep } from "../plan/cluster-plan.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { type Allowances, leftOf, needsConfirmation, nextRecoveryStep } from "./next-step.ts";

const planOf = (situation: Situation): ClusterPlan => planCluster(sketchRequest(situation));
const all: Allowances = { accounts: new Set(["APP"]), only: undefined, done: new Set(), declined: new Set() };

/** n3 is dead and had a replica of an R3 stream. n4 can replace it. */
const dead: Situation = {
  servers: ["n1", "n2", "!n3", "n4"],
  words: { gone: ["n3"] },
  streams: [replicated("ORDERS", ["+n1", "+n2", "-n3"], "n1")],
  memory: [remembered("ORDERS", ["n1", "n2", "n3"])],
};
const lost: Situation = {
  servers: ["n1", "n2", "n4"],
  streams: [],
  memory: [remembered("ONE", ["n3"])],
  words: { restore: ["APP/ONE"] },
  backups: [backup("ONE")],
};
const id = (step: PlanStep | null): string | null => step?.id ?? null;

describe("the next step", () => {
  it("is the first ready step, and later steps are not listed as left", () => {
    const next = nextRecoveryStep(planOf(dead), all);
    assert.deepEqual([id(next.step), id(next.wait), next.left], ["peer-remove:n3", null, []]);
  });

  it("does not exist in a plan without steps", () => {
    const none = { step: null, together: [], isOverdue: false, wait: null, waits: [], left: [] };
    assert.deepEqual(nextRecoveryStep(planOf({ servers: ["n1", "n2", "n3"] }), all), none);
  });

  it("is a wait for a server that may return, if nothing can be done", () => {
    const next = nextRecoveryStep(planOf({ ...dead, words: {} }), all);
    assert.deepEqual([id(next.step), id(next.wait), next.left], [null, "wait:server:n3", []]);
  });

  it("CA-03, CA-04: is none that the given plan lacks, that a person declined, or that was done before; each is listed with a hint", () => {
    const reasons = [
      { ...all, only: new Set(["restore:APP/ONE"]) },
      { ...all, declined: new Set(["peer-remove:n3"]) },
      { ...all, done: new Set(["peer-remove:n3"]) },
    ].map((allowances) => nextRecoveryStep(planOf(dead), allowances));
    for (const { step } of reasons) assert.equal(step, null);
    const texts = reasons.map(({ left }) => left.map(({ text }) => text));
    assert.deepEqual(texts, [
      ['step "peer-remove n3" is not in the plan file'],
      ['step "peer-remove n3" was declined'],
      ['step "peer-remove n3" succeeded, but the problem has recurred'],
    ]);
  });

  it("CA-10: is none of an account without a credential", () => {
    const next = nextRecoveryStep(planOf(lost), { ...all, accounts: new Set(["OTHER"]) });
    assert.equal(next.step, null);
    assert.match(
      next.left[0]?.text ?? "",
      /step "restore APP\/ONE" was skipped because there are no credentials for account APP/,
    );
    assert.equal(next.left[0]?.account, "APP");
    assert.equal(
      id(nextRecoveryStep(planOf(lost), { ...all, accounts: new Set(["OTHER", "APP"]) }).step),
      "restore:APP/ONE",
    );
    assert.equal(id(nextRecoveryStep(planOf(lost), all).step), "restore:APP/ONE");
  });

  it("CA-08: is none of a failed stream, nor one that depends on it, but other streams continue", () => {
    const three = ["COPY", "ONE", "TWO"];
    const plan = planOf({
      servers: ["n1", "n2", "n3"],
      memory: three.map((name) => remembered(name, ["n3"], name === "COPY" ? { origins: ["ONE"] } : {})),
      words: { restore: three.map((name) => `APP/${name}`) },
      backups: three.map((name) => backup(name)),
    });
    assert.deepEqual(
      plan.steps.map((step) => `${step.id} ${step.state}`),
      ["restore:APP/ONE ready", "restore:APP/COPY later", "restore:APP/TWO ready"],
    );
    const error = { code: "RESTORE_REFUSED", message: "no room", hint: "make some" } as const;
    const { step, left } = nextRecoveryStep(plan, {
      ...all,
      failed: new Map([["APP/ONE", { step: "restore:APP/ONE", error }]]),
    });
    assert.equal(id(step), "restore:APP/TWO");
    assert.deepEqual(
      left.map(({ text }) => text),
      ['step "restore APP/COPY" was skipped because step "restore APP/ONE" failed'],
    );
  });

  it("CA-19: restores a deleted stream although a step of its origin or its copy has failed", () => {
    const deletedAt = before(5_000);
    const error = { code: "TIMEOUT", message: "no answer", hint: "" } as const;
    const next = (step: string, copy: Partial<Situation>, deleted: readonly string[]) => {
      const memory = ["COPY", "ONE"].map((name) =>
        remembered(name, ["n3"], {
          origins: name === "COPY" ? ["ONE"] : [],
          deletedAt: deleted.includes(`APP/${name}`) ? deletedAt : null,
        }),
      );
      const plan = planOf({ servers: ["n1", "n2", "n3"], memory, backups: [backup("COPY"), backup("ONE")], ...copy });
      const failed = new Map([[step.slice(step.indexOf(":") + 1), { step, error }]]);
      return nextRecoveryStep(plan, { ...all, failed, deleted: new Set(deleted) });
    };
    const stub = { streams: [replicated("COPY", ["+n3"], "n3", { lastSeq: 0 })] };
    const origin = next("delete-stub:APP/COPY", stub, ["APP/ONE"]);
    assert.deepEqual([id(origin.step), origin.isOverdue], ["restore:APP/ONE", true]);
    assert.equal(id(next("restore:APP/ONE", {}, ["APP/ONE", "APP/COPY"]).step), "restore:APP/COPY");
  });

  it("CA-19: restores a deleted stream before another server is removed", () => {
    const memory = [...(dead.memory ?? []), remembered("ONE", ["n9"], { deletedAt: before(5_000) })];
    const plan = planOf({ ...dead, memory, backups: [backup("ONE")] });
    assert.equal(id(nextRecoveryStep(plan, all).step), "peer-remove:n3");
    assert.equal(id(nextRecoveryStep(plan, { ...all, deleted: new Set(["APP/ONE"]) }).step), "restore:APP/ONE");
  });

  it("CA-11: runs together with ready steps of the same kind, but members are changed one at a time", () => {
    const names = Array.from({ length: 40 }, (_, index) => `S${index + 10}`);
    const many = planOf({
      servers: ["n1", "n2", "n3"],
      memory: [...names, "COPY"].map((name) => remembered(name, ["n3"], name === "COPY" ? { origins: ["S10"] } : {})),
      words: { restore: [...names, "COPY"].map((name) => `APP/${name}`) },
      backups: [...names, "COPY"].map((name) => backup(name)),
    });
    const { step, together } = nextRecoveryStep(many, { ...all, done: new Set(["restore:APP/S11"]) });
    assert.equal(id(step), "restore:APP/S10");
    assert.deepEqual(
      together.map((one) => one.id),
      ["S12", "S13", "S14", "S15", "S16", "S17", "S18"].map((name) => `restore:APP/${name}`),
      "neither one that was done, nor the copy, whose origin comes first",
    );
    const two = planOf({ ...dead, servers: ["n1", "n2", "!n3", "n4", "!n5", "n6"], words: { gone: ["n3", "n5"] } });
    assert.deepEqual(nextRecoveryStep(two, all).together, []);
  });

  it("leaves blocked steps to a person, with every hint", () => {
    const blocked: Situation = {
      ...dead,
      streams: [unanswered("ONE")],
      memory: [remembered("ONE", ["n3"])],
    };
    const { step, left } = nextRecoveryStep(planOf(blocked), all);
    assert.equal(step, null);
    const removal = left.find((one) => one.step === "peer-remove:n3");
    assert.match(removal?.text ?? "", /all replicas would be lost/);
    assert.match(removal?.hint ?? "", /--allow-loss APP\/ONE/);
  });

  it("needs a confirmation if it cannot be undone or decides which data survives", () => {
    const kinds = ["peer-remove", "delete-stub", "scale-down", "meta-rescue"] as const;
    const mild = ["salvage", "back-up-first", "scale-up", "restore", "step-down", "move", "evacuate"] as const;
    const step = planOf(dead).steps[0] ?? assert.fail();
    assert.ok(kinds.every((kind) => needsConfirmation({ ...step, kind })));
    assert.ok(!mild.some((kind) => needsConfirmation({ ...step, kind })));
  });
});

describe("the choice among the steps of a plan", () => {
  const choose = (steps: readonly PlanStep[], allowances: Partial<Allowances> = {}, outlook = "act") =>
    nextRecoveryStep({ steps, outlook } as ClusterPlan, { ...all, ...allowances });
  const blocker = (text: string, hint: string) => ({ code: "blocked", text, hint });
  const failed = new Map([
    ["APP/ONE", { step: "restore:APP/ONE", error: { code: "TIMEOUT", message: "", hint: "" } as const }],
  ]);
  const deleted = new Set(["APP/ONE"]);
  const laterRestore = (...after: string[]) =>
    streamStep("restore", "ONE", { after: ["restore:APP/ORIGIN", ...after] });

  it("takes no step while the plan is on hold", () => {
    assert.equal(choose([streamStep("restore")], { deleted }, "hold").step, null);
  });

  it("reports manual and blocked steps, with each hint once", () => {
    const blockers = [blocker("a", "Do A."), blocker("b", "Do B."), blocker("c", "Do A.")];
    const { step, left } = choose(
      [streamStep("move", "ONE", { by: "operator" }), streamStep("restore", "ONE", { blockers })],
      { deleted },
    );
    assert.deepEqual(
      [step, left[0], left[1]?.hint],
      [null, { step: "move:APP/ONE", text: "the reason", hint: "the reason" }, "Do A. Do B."],
    );
  });

  it("waits only for waits that are due, and never for a returned server", () => {
    const due = [streamStep("wait", "A"), streamStep("wait", "B", { waiting: true })];
    const next = choose([
      streamStep("wait", "C", { after: ["x"] }),
      streamStep("wait", "D", { id: ["returned", "n3"] }),
      ...due,
    ]);
    assert.deepEqual([next.step, next.waits, next.left.map(({ step }) => step)], [null, due, ["wait:returned:n3"]]);
    assert.deepEqual(leftOf(streamStep("wait")), {
      step: "wait:APP/ONE",
      text: "the reason",
      hint: "Rerun the command later.",
    });
  });

  it("skips the transitive dependents of a failed step", () => {
    const wait = streamStep("wait", "A", { after: ["other", "restore:APP/ONE"] });
    const { left } = choose([streamStep("restore"), wait, streamStep("restore", "B", { after: [wait.id] })], {
      failed,
    });
    assert.deepEqual(
      left.map(({ text }) => text),
      ['step "restore APP/B" was skipped because step "restore APP/ONE" failed'],
    );
  });

  it("needs no account credentials for the system account's steps", () => {
    for (const step of [
      streamStep("move"),
      streamStep("cancel-move"),
      streamStep("evacuate", "", { target: { stream: null } }),
    ]) {
      assert.equal(choose([step], { accounts: new Set(), only: new Set([step.id]) }).step, step);
    }
  });

  it("batches only steps of one kind, up to that kind's limit", () => {
    for (const [kind, limit] of [
      ["delete-stub", 16],
      ["scale-up", 4],
      ["scale-down", 1],
      ["peer-remove", 1],
    ] as const) {
      const steps = Array.from({ length: 20 }, (_, index) => streamStep(kind, `S${index}`));
      const { together, isOverdue } = choose(steps.toSpliced(1, 0, streamStep("move")));
      assert.deepEqual([together, isOverdue], [steps.slice(1, limit), false]);
    }
  });

  it("lets only backups, deletions and restores precede an overdue restore", () => {
    for (const kind of ["back-up-first", "delete-stub", "restore"] as const) {
      assert.equal(
        id(choose([streamStep("scale-down", "A"), streamStep(kind, "B"), laterRestore()], { deleted }).step),
        `${kind}:APP/B`,
      );
    }
  });

  it("does not bring a restore forward past its own prerequisites or restrictions", () => {
    const overdue = (steps: readonly PlanStep[], allowances: Partial<Allowances> = {}) =>
      id(choose(steps, { deleted, ...allowances }).step);
    assert.equal(overdue([laterRestore("delete-stub:APP/ONE2")]), "restore:APP/ONE");
    assert.equal(overdue([laterRestore("delete-stub:APP/ONE")]), null);
    assert.equal(overdue([streamStep("add-node", "C", { id: "C", by: "operator" }), laterRestore("add-node:C")]), null);
    assert.equal(overdue([laterRestore(), streamStep("wait", "A", { id: ["restore", "APP/A"] })]), null);
    assert.equal(overdue([laterRestore()], { failed }), null);
    assert.equal(overdue([laterRestore()], { only: new Set() }), null);
    assert.equal(overdue([laterRestore()], { deleted: new Set(["OTHER/ONE"]) }), null);
    assert.equal(overdue([streamStep("delete-stub", "ONE", { after: ["x"] })]), null);
  });

  it("requires confirmation of a merge and of moving consumers", () => {
    const kinds = ["restore", "restore-consumers", "move"] as const;
    assert.deepEqual(
      kinds.map((kind) => needsConfirmation(streamStep(kind, "ONE", { arguments: { newer: "follow" } }))),
      [true, true, false],
    );
  });
});
