import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  n3Gone,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { findMissingStreams } from "../plan/missing-streams.ts";
import { noteBegun, noteDone } from "../plan/record-step.ts";
import { viewOf } from "../plan/view.ts";
import type { ObservedStream } from "./cluster-state.ts";
import {
  acceptStream,
  emptyLedger,
  findStream,
  type Ledger,
  type LedgerStream,
  type PendingRestore,
} from "./ledger.ts";
import { mergeLedger } from "./merge-ledger.ts";
import { isRestored } from "./pending-restores.ts";

const gone: Situation = { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")], backups: [backup("ONE")] };
const removal = stepOf(gone, "peer-remove:n3");
/** What is written down before n3 is removed, of a stream that Relight never saw. */
const noted: Ledger = noteBegun(emptyLedger, removal, before(30_000));
const withPending = (): LedgerStream => findStream(noted, "APP", "ONE") ?? assert.fail();

const after = (lastSeq: number, changes: Partial<Situation> = {}): Situation => ({
  servers: ["n1", "n2", "n4"],
  streams: [replicated("ONE", ["+n1"], "n1", { lastSeq })],
  memory: [withPending()],
  backups: [backup("ONE")],
  ...changes,
});
const codes = (situation: Situation): readonly string[] =>
  findMissingStreams(viewOf(sketchRequest(situation))).map(({ key }) => key);

describe("a restore that is pending", () => {
  it("CP-110: is noted before the last replica is given up, with the contents of the backup", () => {
    assert.deepEqual([withPending().owed?.lastSeq, withPending().owed?.because], [500, "n3 was removed"]);
  });

  it("CP-110: replaces the empty stream that the cluster put in its place; until then nothing counts as whole", () => {
    assert.deepEqual(planLines(after(0)), ["delete-stub:APP/ONE ready", "restore:APP/ONE later"]);
    assert.deepEqual(codes(after(0)), ["APP/ONE"]);
    assert.deepEqual(codes(after(0, { streams: [unanswered("ONE")] })), ["APP/ONE"]);
    assert.deepEqual(planLines(after(0, { streams: [] })), ["restore:APP/ONE ready"]);
  });

  it("CP-110: does not wait for the rescue of a stub that has another dead peer", () => {
    const streams = [replicated("ONE", ["+n1", "-n3"], null, { lastSeq: 0 })];
    const [first] = planLines(after(0, { version: "2.10.27", servers: withSpare, words: { gone: ["n3"] }, streams }));
    assert.equal(first, "peer-remove:n3 ready");
  });

  it("CP-117: includes the replicas, also if the restore is cut off and its one replica is seen", () => {
    const lost = after(0, { streams: [], memory: [{ ...withPending(), replicas: 3 }] });
    const restore = stepOf(lost, "restore:APP/ONE");
    const begun = noteBegun(sketchRequest(lost).ledger, restore, before(20_000));
    const seen = mergeLedger(begun, sketchRequest(after(500)).clusterState);
    const lines = ["delete-stub:APP/ONE ready", "restore:APP/ONE later", "scale-up:APP/ONE later"];
    assert.deepEqual(planLines(after(500, { memory: seen.streams })), lines);
    const done = noteDone(seen, restore, before(10_000));
    assert.deepEqual(planLines(after(500, { memory: done.streams })), ["scale-up:APP/ONE ready"]);
  });

  it("CP-117: includes the durable consumers, in every later run", () => {
    const consumers = [{ name: "late", durable: true, replicas: 1, servers: ["n3"], delivered: 9, ackFloor: 9 }];
    const lost = after(0, { streams: [], memory: [{ ...withPending(), consumers }] });
    const done = noteDone(sketchRequest(lost).ledger, stepOf(lost, "restore:APP/ONE"), before(10_000));
    const seen = mergeLedger(done, sketchRequest(after(500)).clusterState);
    assert.deepEqual(planLines(after(500, { memory: seen.streams })), ["ask:consumer:APP/ONE > late blocked"]);
    assert.deepEqual(planLines(after(500, { memory: acceptStream(seen, "APP/ONE").streams })), []);
  });

  it("CP-110: stays pending if new messages arrived, which are added after the restored ones", () => {
    for (const lastSeq of [20, 900]) {
      assert.deepEqual(planLines(after(lastSeq)), ["restore:APP/ONE ready"]);
      assert.equal(stepOf(after(lastSeq), "restore:APP/ONE").arguments.newer, "follow");
    }
  });

  it("CP-110: names its backup if that is not at hand any more", () => {
    const plan = planOf(after(0, { backups: [] }));
    assert.equal(plan.complete, false);
    assert.match(JSON.stringify(plan.steps), /backups\/APP\/ONE/);
  });

  it("CP-110: ends when the stream was restored, or has everything in the backup again", () => {
    const restore = stepOf(after(0), "restore:APP/ONE");
    assert.equal(findStream(noteDone(noted, restore, before(0)), "APP", "ONE")?.owed, null);
    const state = { messages: 500, bytes: 1, firstSeq: 1, lastSeq: 500, deleted: 0 };
    const back = (firstTime: string): LedgerStream | undefined => {
      const stream = { ...replicated("ONE", ["+n1"], "n1"), state: { ...state, firstTime } };
      return findStream(
        mergeLedger(noted, sketchRequest(after(500, { streams: [stream] })).clusterState),
        "APP",
        "ONE",
      );
    };
    assert.equal(back(before(900_000))?.owed, null);
    assert.equal(back(before(10_000))?.owed?.lastSeq, 500, "as many messages, all of them new");
  });

  it("CP-111: does not exist for a released stream without a backup, but does for one with a backup", () => {
    const words = { gone: ["n3"], released: ["APP/ONE"] };
    const lost = stepOf({ ...gone, words, backups: [] }, "peer-remove:n3");
    assert.deepEqual([lost.state, lost.givesUp[0]?.backup], ["ready", null]);
    const done = noteDone(noteBegun(emptyLedger, lost, before(30_000)), lost, before(20_000));
    assert.deepEqual(planLines({ ...after(0, { backups: [] }), memory: [...done.streams] }), []);
    const laterBackup = {
      ...after(0, { backups: [backup("ONE", 500, { created: "2026-01-01T00:00:00Z" })] }),
      memory: [],
    };
    const ledger = (known: Ledger): Ledger => ({ ...known, accepted: done.accepted });
    assert.deepEqual(planLines({ ...laterBackup, ledger }), ["delete-stub:APP/ONE ready", "restore:APP/ONE later"]);
    assert.equal(stepOf({ ...gone, words }, "peer-remove:n3").givesUp[0]?.backup?.lastSeq, 500);
  });
});

describe("a stream that holds less than its backup", () => {
  const created = "2026-01-01T00:00:00Z";
  const saved = { backups: [backup("ONE", 500, { created })], memory: [] };

  it("CP-112: is restored even if the ledger does not know it", () => {
    assert.deepEqual(planLines(after(0, saved)), ["delete-stub:APP/ONE ready", "restore:APP/ONE later"]);
    assert.deepEqual(planLines(after(500, saved)), []);
  });

  it("CP-112: is left to a person if it was written to since, or has another creation time", () => {
    assert.deepEqual(planLines(after(20, saved)), ["restore:APP/ONE blocked"]);
    const another = after(20, { memory: [], backups: [backup("ONE", 500, { created: "2025-01-01T00:00:00Z" })] });
    assert.deepEqual([planLines(another), codes(another)], [[], ["APP/ONE"]]);
  });

  it("CP-112: counts as missing if it does not exist, unless newer backups lack it too, or it was accepted", () => {
    const none = after(0, { streams: [replicated("TWO", ["+n1"], "n1")], memory: [remembered("TWO", ["n1"])] });
    assert.deepEqual(codes(none), ["APP/ONE"]);
    const old = backup("ONE", 500, { takenAt: before(90_000_000) });
    assert.deepEqual(codes({ ...none, backups: [old, backup("TWO")] }), []);
    const ledger = (known: Ledger): Ledger => ({ ...known, accepted: { "APP/ONE": before(1_000) } });
    assert.deepEqual(codes({ ...none, ledger }), []);
  });
});

it("a mirror is back only with as many old messages as its backup has, since its origin can give it some", () => {
  const owed = { since: "2026-01-02T00:00:00Z", lastSeq: 20, messages: 20 } as PendingRestore;
  const isBack = (mirror: object | null, messages: number, lastSeq: number): boolean =>
    isRestored(owed, {
      config: { mirror },
      state: { messages, lastSeq, firstTime: "2026-01-01T00:00:00Z" },
    } as ObservedStream);
  const mirror = { name: "ORIGIN" };
  assert.deepEqual([isBack(mirror, 5, 20), isBack(mirror, 20, 35), isBack(mirror, 22, 22)], [false, false, true]);
  assert.equal(isBack(null, 5, 20), true, "the limits of another stream may have removed them");
});
