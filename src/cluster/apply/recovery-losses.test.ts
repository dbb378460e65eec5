import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { givenUpOne, pendingOne, streamStep } from "../../../test/support/scripted-steps.ts";
import { story, time } from "../../../test/support/sketch-power-cut.ts";
import {
  backup,
  before,
  n3Gone,
  now,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { type DataGap, emptyReport, isWhole } from "../../restore/plan/loss-report.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import { viewOf } from "../plan/view.ts";
import { lossAfter, lossesBefore, recoveryLossReport } from "./recovery-losses.ts";

/** What is noted before the removal of n3, which had the only replica of ONE, and was last heard 25 s ago. */
function noted(changes: Partial<Situation>) {
  const request = sketchRequest({
    ...{ servers: withSpare, ...n3Gone, streams: [unanswered("ONE")], memory: [remembered("ONE", ["n3"])] },
    words: { gone: ["n3"], released: ["APP/ONE"] },
    ...changes,
  });
  const removal = planCluster(request).steps.find(({ kind }) => kind === "peer-remove") ?? assert.fail();
  return lossesBefore(removal, viewOf(request));
}

const gapOf = (changes: Partial<Situation>): DataGap => noted(changes).get("APP/ONE")?.inNoBackup[0] ?? assert.fail();

describe("what a recovery knows of a loss", () => {
  it("ends the window when the server fell silent, and counts what the probes saw", () => {
    const { from, until, messages, atLeast } = gapOf({ backups: [backup("ONE", 470)] });
    assert.deepEqual([from, until, messages, atLeast], [before(3_600_000), before(24_000), null, 30]);
    assert.equal(gapOf({ backups: [backup("ONE", 500)] }).atLeast, undefined);
  });

  it("does not count values that were overwritten, or jobs that were finished", () => {
    const holding = (messages: number, firstSeq: number): number | undefined => {
      const counters = { messages, bytes: 1, firstSeq, lastSeq: 500, deleted: 0 };
      return gapOf({ backups: [backup("ONE", 470)], memory: [remembered("ONE", ["n3"], { counters })] }).atLeast;
    };
    assert.deepEqual([holding(2, 499), holding(20, 1), holding(0, 501)], [2, undefined, undefined]);
  });

  it("has all of a released stream in no backup", () => {
    const { hasNoBackup, atLeast } = gapOf({});
    assert.deepEqual([hasNoBackup, atLeast], [true, 500]);
  });

  it("claims nothing of a stream whose run was killed, and calls a missing one not restored", () => {
    const notes = noted({ backups: [backup("ONE", 500)] });
    const killed = recoveryLossReport(notes, [], null);
    assert.deepEqual([killed.back, killed.onlyInBackup[0]?.reason, killed.inNoBackup.length], [[], "unchecked", 1]);
    const view = viewOf(sketchRequest({ servers: withSpare }));
    assert.equal(recoveryLossReport(notes, ["APP/ONE"], view).onlyInBackup[0]?.reason, "failed");
  });

  it("narrows the gap of a restore, and drops it only if the restore knows that there is none", () => {
    const seen = gapOf({ backups: [backup("ONE", 470)] });
    const report = { ...emptyReport, inNoBackup: [{ stream: "ONE", from: seen.from, until: now, messages: null }] };
    const [gap] = lossAfter({ report, isRefilled: false, knowsGap: false }, seen).inNoBackup;
    assert.deepEqual([gap?.account, gap?.until, gap?.atLeast], ["APP", seen.until, 30]);
    assert.equal(lossAfter({ report, isRefilled: true, knowsGap: false }, seen).inNoBackup[0]?.atLeast, undefined);
    const without = (knowsGap: boolean) => lossAfter({ report: emptyReport, isRefilled: true, knowsGap }, seen);
    assert.deepEqual([isWhole(without(false)), isWhole(without(true))], [false, true]);
  });
});

describe("the report of a stream that went back", () => {
  it("does not say that a backup from after the loss has the messages", () => {
    const check = { seq: 400, keptSeq: 300, reused: { seq: 301, time: time(35) } };
    const { ledger, clusterState } = story({ at: 50, lastSeq: 410, lastAt: 45, check });
    const backups = [backup("ORDERS", 410, { takenAt: time(48) })];
    const view = viewOf({ ...sketchRequest({ servers: withSpare, backups }), ledger, clusterState });
    const { onlyInBackup, inNoBackup } = recoveryLossReport(new Map(), ["APP/ORDERS"], view);
    assert.deepEqual([onlyInBackup, inNoBackup.map(({ until }) => until)], [[], [time(20)]]);
  });
});

describe("the estimate of a loss", () => {
  const estimate: DataGap = {
    account: "APP",
    stream: "ONE",
    from: before(3_600_000),
    until: before(50_000),
    messages: null,
    atLeast: 30,
  };
  const viewWith = (changes: Partial<Situation>) =>
    viewOf(sketchRequest({ servers: withSpare, ...n3Gone, ...changes }));

  it("yields only to an exact count that is at least as high, or to a later loss", () => {
    const combined = (...inNoBackup: DataGap[]) =>
      lossAfter({ report: { ...emptyReport, inNoBackup }, isRefilled: false, knowsGap: true }, estimate).inNoBackup;
    const exact = { account: "APP", stream: "ONE", from: null, until: before(60_000), messages: 30 };
    const laterLoss = { ...exact, from: before(49_999), until: now, messages: 1 };
    assert.deepEqual(combined(), [estimate]);
    assert.deepEqual(combined(exact, laterLoss), [exact, laterLoss]);
    assert.deepEqual(combined({ ...exact, until: now, messages: 29 }), [estimate]);
    assert.deepEqual(combined({ ...laterLoss, from: estimate.until }), [{ ...estimate, from: estimate.until }]);
  });

  it("is reused from an earlier step only for the same pending restore or discarded stream", () => {
    const endOf = (step: PlanStep, owed: typeof pendingOne | null, from = estimate.from) => {
      const unreported = { "APP/ONE": { ...emptyReport, inNoBackup: [{ ...estimate, from }] } };
      const view = viewWith({
        memory: [remembered("ONE", ["n1", "n3"], { owed })],
        ledger: (ledger) => ({ ...ledger, unreported }),
      });
      return lossesBefore(step, view).get("APP/ONE")?.inNoBackup[0]?.until;
    };
    const restore = streamStep("restore", "ONE", { arguments: { takenAt: estimate.from } });
    const discard = { givesUp: [{ ...givenUpOne, backup: null }] };
    assert.equal(endOf(restore, pendingOne), estimate.until);
    assert.equal(endOf(restore, pendingOne, before(7_200_000)), now);
    assert.equal(endOf(restore, null), now);
    assert.equal(endOf(streamStep("delete-stub", "ONE", discard), null, null), estimate.until);
    assert.equal(endOf(streamStep("delete-stub", "ONE", { givesUp: [givenUpOne] }), null), now);
    assert.equal(endOf(streamStep("peer-remove", "ONE", discard), null, null), now);
    assert.equal(endOf(streamStep("scale-up"), null), undefined);
  });

  it("calls a stream unrecoverable only if it has no backup and the operator accepted that", () => {
    const names = ["ACCEPTED", "BACKED_UP", "UNKNOWN"];
    const view = viewWith({
      streams: names.map((name) => replicated(name, ["+n1"], "n1", { lastSeq: 0 })),
      memory: names.map((name) => remembered(name, ["n1"])),
      backups: [backup("BACKED_UP", 470)],
      words: { released: ["APP/ACCEPTED"] },
    });
    const { onlyInBackup, inNoBackup } = recoveryLossReport(new Map(), ["APP/UNKNOWN", "APP/BACKED_UP"], view);
    assert.deepEqual(
      onlyInBackup.map(({ account, stream, reason }) => `${account}/${stream} ${reason}`),
      ["APP/BACKED_UP failed", "APP/UNKNOWN unchecked"],
    );
    assert.deepEqual(
      inNoBackup.map(({ stream, atLeast }) => `${stream} ${atLeast}`),
      ["ACCEPTED 500", "BACKED_UP 30"],
    );
    assert.deepEqual(recoveryLossReport(new Map([["APP/ACCEPTED", emptyReport]]), [], view), emptyReport);
  });
});
