import assert from "node:assert/strict";
import { it } from "node:test";
import { decisionTable } from "../../../test/support/decision-table.ts";
import { ledgerConsumer, ledgerEntry, openLoss } from "../../../test/support/situation-parts.ts";
import { backup, now, sketchRequest, three } from "../../../test/support/sketch-situation.ts";
import { emptyLedger, type Ledger } from "../state/ledger.ts";
import { mergeLedger } from "../state/merge-ledger.ts";
import { pendingBackup } from "../state/pending-restores.ts";
import type { PlanStep } from "./cluster-plan.ts";
import { makeStep, type StepDraft, verifications } from "./make-step.ts";
import { noteBegun, noteDone } from "./record-step.ts";

const target = { account: "APP", stream: "ONE" };
const consumers = [ledgerConsumer("work"), { ...ledgerConsumer("peek"), durable: false }];
const neighbours = [ledgerEntry({ name: "ONES" }), ledgerEntry({ account: "SHOP" })];
const ledger: Ledger = {
  ...mergeLedger(emptyLedger, sketchRequest({ servers: three }).clusterState),
  streams: [ledgerEntry({ consumers, loss: openLoss }), ...neighbours],
};
type Draft = Pick<StepDraft, "kind"> & Partial<StepDraft>;
const step = (draft: Draft): PlanStep => makeStep({ id: "", why: "", verify: verifications.person, target, ...draft });
const discarded = [{ ...target, backup: null, lacks: "" }];
const backedUp = [{ ...target, backup: pendingBackup(backup("ONE")), lacks: null }];

function summarize({ streams: [entry = assert.fail(), ...others], servers, accepted = {} }: Ledger): string {
  assert.deepEqual(others, neighbours);
  const fields = ["loss", "owed", "deletedAt", "restoringAt", "goneOnRequestAt", "scaledFrom"] as const;
  return [
    ...fields.filter((field) => entry[field] != null),
    ...servers.filter(({ removedAt }) => removedAt).map(({ name }) => `removed:${name}`),
    ...Object.keys(accepted).map((key) => `accepted:${key}`),
  ].join(" ");
}

decisionTable(
  "the ledger when a step has begun, and when it is done",
  (draft: Draft) => {
    const begun = noteBegun(ledger, step(draft), now);
    return [summarize(begun), summarize(noteDone(begun, step(draft), now))];
  },
  {
    "a removal with a backup": [
      { kind: "peer-remove", target: { server: "n3" }, givesUp: backedUp },
      ["loss owed removed:n3", "loss owed removed:n3"],
    ],
    "a removal without a backup": [
      { kind: "peer-remove", target: { server: "n3" }, givesUp: discarded },
      ["loss removed:n3", "removed:n3"],
    ],
    "a removal from one stream": [{ kind: "peer-remove", target: { ...target, server: "n3" } }, ["loss", "loss"]],
    "a wait for a server": [{ kind: "wait", target: { server: "n3" } }, ["loss", "loss"]],
    "a stub's deletion": [
      { kind: "delete-stub", givesUp: backedUp, arguments: { newer: "follow" } },
      ["loss owed deletedAt", "loss owed deletedAt"],
    ],
    "a recreated mirror's deletion": [
      { kind: "delete-stub", arguments: { newer: "keep" } },
      ["loss deletedAt accepted:APP/ONE", "loss deletedAt accepted:APP/ONE"],
    ],
    "a discard": [{ kind: "delete-stub", givesUp: discarded }, ["loss deletedAt", "goneOnRequestAt"]],
    "a restore": [{ kind: "restore", arguments: { replicas: 1 } }, ["loss restoringAt", ""]],
    "a merge": [
      { kind: "restore", givesUp: backedUp, arguments: { newer: "follow" } },
      ["loss owed restoringAt", "accepted:APP/ONE"],
    ],
    "a restore of consumers": [{ kind: "restore-consumers" }, ["loss", "accepted:APP/ONE"]],
  },
);

it("a restored stream must get its durable consumers back", () => {
  assert.deepEqual(noteDone(ledger, step({ kind: "restore" }), now).streams[0]?.owedConsumers, [
    { name: "work", ackFloor: 5 },
  ]);
});

it("a consumer's step-down is recorded for that consumer only", () => {
  const [entry] = noteDone(ledger, step({ kind: "step-down", target: { ...target, consumer: "work" } }), now).streams;
  assert.deepEqual([entry?.stepDownAt, entry?.consumers.map(({ stepDownAt }) => stepDownAt)], [null, [now, undefined]]);
});
