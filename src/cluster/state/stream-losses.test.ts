import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { consumer } from "../../../test/support/sketch-health.ts";
import { type Moment, observed, queue, story, time, wellUntil400 } from "../../../test/support/sketch-power-cut.ts";
import { type ClusterState, clusterStateOf } from "./cluster-state.ts";
import { markToCheck } from "./continuity.ts";
import { acceptStream, type Ledger, withoutBaseline } from "./ledger.ts";
import { skippedText } from "./loss-text.ts";
import { mergeLedger } from "./merge-ledger.ts";
import { regressions } from "./regressions.ts";
import { withSharedLosses } from "./shared-losses.ts";

const signs = (ledger: Ledger, clusterState: ClusterState): string[] =>
  regressions(ledger, clusterState).map(({ kind, certain }) => `${kind} ${certain}`);

/** What the last of these probes shows. A status judges before the merge and a plan after it, and both must agree. */
function after(...moments: readonly Moment[]): string[] {
  const { before, ledger, clusterState } = story(...moments);
  assert.deepEqual(regressions(before, clusterState), regressions(ledger, clusterState));
  return signs(ledger, clusterState);
}

const back: Moment = { at: 30, lastSeq: 300, lastAt: -50 };
const reused = { seq: 400, keptSeq: 300, reused: { seq: 301, time: time(35) } };
const refilled: Moment = { at: 50, lastSeq: 410, lastAt: 45, check: reused };
const intact: Moment = { ...refilled, check: { seq: 400, keptSeq: 400, reused: null } };
const drained: Moment = { ...refilled, firstSeq: 411, check: { seq: 400, keptSeq: 0, reused: null }, changes: queue };
const work = (delivered: number) => ({ consumers: [{ ...consumer, name: "work", delivered, ackFloor: delivered }] });

describe("a stream that went back", () => {
  it("RG-07: stays a loss however far publishers have gone, until it is accepted", () => {
    assert.deepEqual(after(back), ["went-back false"]);
    assert.deepEqual(after(back, { ...back, at: 42 }), ["went-back true"]);
    assert.deepEqual(after(back, refilled), ["went-back true"]);
    const muchLater = { at: 9_000, firstSeq: 5_000, firstAt: 8_000, lastSeq: 6_000, lastAt: 8_900 };
    assert.deepEqual(after(back, refilled, muchLater), ["went-back true"]);
    const { ledger, clusterState } = story(back, refilled, muchLater);
    assert.deepEqual(signs(mergeLedger(acceptStream(ledger, "APP/ORDERS"), clusterState), clusterState), []);
  });

  it("RG-07: also if it came back empty, and its limits have removed the reused sequences", () => {
    const empty = { at: 30, lastSeq: 0 };
    assert.deepEqual(after(empty, { ...empty, at: 42 }), ["emptied true"]);
    assert.deepEqual(after(empty, { at: 50, firstSeq: 500, firstAt: 44, lastSeq: 600, lastAt: 45 }), [
      "went-back true",
    ]);
  });

  it("RG-07: but not if it is in memory", () => {
    const changes = { config: { ...queue.config, storage: "memory" } } as const;
    assert.deepEqual(after({ ...back, changes }, { ...back, at: 42, changes }, { ...refilled, changes }), []);
  });

  it("RG-08: is found by its messages if no probe saw its counters go back", () => {
    const { ledger, clusterState } = story({ ...refilled, changes: work(400) });
    const [found] = regressions(ledger, clusterState);
    assert.deepEqual([found?.certain, found?.loss?.consumers], [true, ["work"]]);
    assert.equal(
      found?.text,
      "APP/ORDERS lost sequences 301 to 400, and possibly other messages published from 2026-01-01 12:00:00 to 12:00:20 UTC; " +
        "consumer work was ahead of the stream and may skip new messages",
    );
    assert.match(
      skippedText({ account: "APP", name: "ORDERS", loss: found?.loss }, { by: 60 }) ?? "",
      /^consumer work was ahead .* from sequence 361 up to at least sequence 460\. .* relight undo APP\/ORDERS --consumer work --at \S+$/,
    );
  });

  it("RG-08: does not count the finished jobs of a queue as lost", () => {
    const done = { at: 5, firstSeq: 401, lastSeq: 400, lastAt: -1, isRestarted: false, changes: queue };
    const { ledger } = story(done, { ...drained, at: 30, firstSeq: 311, lastSeq: 310, lastAt: 28 });
    assert.equal(ledger.streams[0]?.loss?.firstSeq, 311);
  });

  it("RG-08: is read only after a restart, and keeps its baseline until that has worked", () => {
    const { ledger } = story();
    const needsCheck = (moment: Moment): boolean => {
      const probe = observed(moment);
      const known = ledger.streams[0] ?? assert.fail();
      const seen = probe.accounts[0]?.streams[0] ?? assert.fail();
      return markToCheck(ledger, known, seen, probe) !== null;
    };
    const idle = { ...wellUntil400, at: 50, isRestarted: true };
    assert.deepEqual([refilled, { ...refilled, isRestarted: false }, idle].map(needsCheck), [true, false, false]);
    const baseline = (moment: Moment) => story(moment).ledger.streams[0]?.counters?.lastSeq;
    assert.deepEqual([intact, { ...refilled, check: { unseen: "no-answer" } } as const].map(baseline), [410, 400]);
  });

  it("RG-08: is found by a consumer that is ahead of it, unless the next probe has that consumer's messages", () => {
    const ahead = { at: 30, lastSeq: 420, lastAt: 5, check: intact.check, changes: work(450) };
    const next = (check: Moment["check"]): Moment => ({ at: 50, lastSeq: 460, lastAt: 45, check, changes: work(460) });
    const { ledger, clusterState } = story(
      ahead,
      next({ seq: 450, keptSeq: 420, reused: { seq: 421, time: time(35) } }),
    );
    const { isCertain, firstSeq, lastSeq, consumers } = regressions(ledger, clusterState)[0]?.loss ?? assert.fail();
    assert.deepEqual([isCertain, firstSeq, lastSeq, consumers], [true, 421, 450, ["work"]]);
    assert.deepEqual(after(ahead, next({ seq: 450, keptSeq: 450, reused: null })), []);
    assert.deepEqual(after({ ...ahead, isRestarted: false }), []);
  });

  it("RG-08: does not name a consumer that went back with it", () => {
    const { ledger } = story({ ...back, changes: work(300) }, { ...refilled, changes: work(410) });
    assert.deepEqual(ledger.streams[0]?.loss?.consumers, []);
  });

  it("RG-09: is no loss if its messages are there after all, or a replica has them", () => {
    assert.deepEqual(after({ at: 30, lastSeq: 0 }, intact), []);
    assert.deepEqual(after(back, { ...back, at: 42 }, intact), []);
    const state = { messages: 400, bytes: 1, firstSeq: 1, lastSeq: 400, deleted: 0 };
    const lagging = { ...back, changes: { replicas: [{ server: "n2", state, lost: 0, leader: "n1" }] } };
    assert.deepEqual(after(lagging, { ...lagging, at: 42 }), ["went-back false"]);
    assert.deepEqual(after(lagging, drained), []);
  });

  it("RG-09: with nothing left to compare, one probe counts only after a restart", () => {
    assert.deepEqual(after(back, drained), ["went-back true"]);
    assert.deepEqual(after({ ...back, isRestarted: false }, { ...drained, isRestarted: false }), []);
  });

  it("RG-09: is no loss in probes that are older than the baseline", () => {
    const [first, second] = [-30, -1].map((at) => observed({ ...back, at, isRestarted: false }));
    assert.deepEqual(signs(story().ledger, clusterStateOf(second ?? assert.fail(), first)), ["went-back false"]);
  });

  it("RG-09: is no loss if somebody has restored it on running servers", () => {
    const changes = { raftGroup: "another", created: time(25) };
    const restored = { ...back, isRestarted: false, changes };
    assert.deepEqual(after(restored), []);
    assert.deepEqual(after(restored, { ...restored, at: 42 }), []);
    assert.deepEqual(after(refilled, { at: 70, lastSeq: 460, lastAt: 45, check: reused, changes }), []);
  });

  it("LG-22: is open on every host until one of them has ended it", () => {
    const { ledger: open } = story(refilled);
    const unaware = story(intact).ledger;
    const ended = { ...open, streams: open.streams.map(withoutBaseline) };
    const isOpen = (merged: Ledger, other: Ledger): boolean =>
      withSharedLosses(merged, [merged, other]).streams[0]?.loss !== undefined;
    assert.deepEqual([isOpen(unaware, open), isOpen(open, unaware)], [true, true]);
    assert.deepEqual([isOpen(ended, open), isOpen(open, ended)], [false, false]);
    const accepted = [time(-5), time(60)].map((at) => acceptStream(unaware, "APP/ORDERS", at));
    assert.deepEqual(
      accepted.map((other) => isOpen(open, other)),
      [true, false],
    );
  });
});
