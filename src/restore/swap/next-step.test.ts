import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  afterSetback,
  classifySwapState,
  type LiveStream,
  mayRestoreAgain,
  nextSwapStep,
  type SwapState,
  type SwapStep,
  sendsPlainForm,
} from "./next-step.ts";
import type { Planned, SetbackCause, SwapFact } from "./swap-facts.ts";

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
/** The time of the newest message in the backups. */
const newestMs = 50_000;

/** The stream that the plan has seen. A purge took its first ten messages. */
const found: LiveStream = {
  created: at(10),
  messages: 5,
  firstSequence: 11,
  firstTimeMs: 60_000,
  lastSequence: 15,
  isMirror: false,
  stage: "open",
  differsFromPlan: false,
};
const grown: LiveStream = { ...found, messages: 6, lastSequence: 16 };
/** It is full, so its oldest message has made room for a new one. */
const rolled: LiveStream = { ...found, firstSequence: 12, firstTimeMs: 61_000, lastSequence: 16 };
/** What a controller has created after the deletion. */
const rival: LiveStream = { ...found, created: at(90), firstSequence: 1, firstTimeMs: 95_000, lastSequence: 5 };
/** What the swap restores. */
const merged: LiveStream = {
  ...found,
  created: at(80),
  messages: 15,
  firstSequence: 1,
  firstTimeMs: 20_000,
  stage: "closed",
};
const asBlocked = (stream: LiveStream): LiveStream => ({ ...stream, stage: "blocked" });

const planned = (changes: Partial<Planned> = {}): SwapFact => ({
  kind: "planned",
  work: "swap",
  live: found,
  wasClosed: false,
  newestMs,
  keeps: true,
  isContinued: false,
  ...changes,
});
const blocked = (stream = found, isTight = true): SwapFact => ({ kind: "blocked", stream, isTight });
const saved = (stream = found, holds = stream): SwapFact => ({ kind: "saved", stream, holds });
const restored = (stream = merged): SwapFact => ({ kind: "restored", stream });
const setbacks = (cause: SetbackCause, count = 1): SwapFact[] => Array(count).fill({ kind: "setback", cause });
const news: SwapFact = { kind: "news" };
const deleting: SwapFact = { kind: "deleting" };
const gaveUp: SwapFact = { kind: "gave-up" };

const nameIsFree = planned({ live: undefined });
const creation = planned({ work: "create", live: undefined, keeps: false });
const replacement = planned({ keeps: false });
const untilSaved = [planned(), blocked(), saved()];
const untilDeleted = [...untilSaved, deleting];
const untilRivalSaved = [...untilDeleted, blocked(rival), saved(rival)];

type Cases<Outcome> = Record<string, readonly [readonly SwapFact[], LiveStream | undefined, Outcome]>;

function assertStates(cases: Cases<SwapState>): void {
  for (const [name, [facts, live, state]] of Object.entries(cases))
    assert.equal(classifySwapState(facts, live), state, name);
}

function assertSteps(cases: Cases<SwapStep>, aim: "swap" | "take-away" = "swap"): void {
  for (const [name, [facts, live, step]] of Object.entries(cases))
    assert.equal(nextSwapStep(facts, live, aim), step, name);
}

describe("the state of a swap", () => {
  it("SW-01: is saved only while a safety backup has every message", () => {
    const unblocked = [replacement, blocked(found, false), saved()];
    const shrunk = { ...found, messages: 4 };
    assertStates({
      "no backup yet": [[planned(), blocked()], asBlocked(found), "blocked"],
      unchanged: [untilSaved, asBlocked(found), "saved"],
      "a message has expired": [untilSaved, asBlocked(shrunk), "saved"],
      "one more message": [untilSaved, asBlocked(grown), "blocked"],
      "a new message, and the same count": [untilSaved, asBlocked(rolled), "blocked"],
      "a new message, and a lower count": [untilSaved, asBlocked({ ...rolled, messages: 1 }), "blocked"],
      "saved once more": [[...untilSaved, saved(rolled)], asBlocked(rolled), "saved"],
      "the backup lacks a message": [[planned(), blocked(), saved(found, shrunk)], asBlocked(found), "blocked"],
      "the backup is of another stream": [[planned(), blocked(), saved(found, grown)], asBlocked(found), "blocked"],
      "blocked again since": [[...untilSaved, blocked()], asBlocked(found), "blocked"],
      "only the stream before it is saved": [[...untilDeleted, blocked(rival)], asBlocked(rival), "blocked"],
      "both streams are saved": [untilRivalSaved, asBlocked(rival), "saved"],
      "it cannot be blocked, and is unchanged": [unblocked, found, "saved"],
      "it cannot be blocked, and has a new message": [unblocked, rolled, "blocked"],
    });
  });

  it("leaves the new messages of a mirror to its origin", () => {
    const mirror = { ...found, isMirror: true };
    const facts = [planned({ live: mirror }), blocked(mirror, false)];
    assertStates({
      "no backup yet": [facts, mirror, "blocked"],
      "grown since its backup": [[...facts, saved(mirror)], { ...grown, isMirror: true }, "saved"],
    });
  });

  it("is serving until this plan has blocked this very stream", () => {
    const old = { ...found, firstTimeMs: newestMs };
    assertStates({
      "as planned": [[planned()], found, "serving"],
      "grown since the plan": [[planned()], grown, "serving"],
      "with messages of the backups": [[planned({ live: old })], old, "serving"],
      "blocked by a killed run": [[planned()], asBlocked(found), "serving"],
      "blocked before the plan": [[...untilSaved, planned()], asBlocked(found), "serving"],
      "opened by a controller": [untilSaved, found, "serving"],
      "created again": [untilDeleted, asBlocked(rival), "serving"],
      "created where the plan saw none": [[nameIsFree], rival, "serving"],
    });
  });

  it("is outgrown with the first message that the plan has no room for", () => {
    const facts = [planned({ holdsUpTo: 15 }), blocked()];
    const longRival = { ...rival, messages: 16, lastSequence: 16 };
    assertStates({
      "it just fits": [facts, asBlocked(found), "blocked"],
      "one more": [facts, asBlocked(rolled), "outgrown"],
      "another stream": [[...facts, saved(), deleting, blocked(longRival)], asBlocked(longRival), "blocked"],
    });
  });

  it("SW-02: is overtaken by what the plan does not know", () => {
    const closed: LiveStream = { ...found, stage: "closed" };
    const wasClosed = [planned({ live: closed, wasClosed: true })];
    assertStates({
      "news in the journal": [[...untilSaved, news], asBlocked(found), "overtaken"],
      "news before the plan": [[planned(), news, planned()], found, "serving"],
      "deleted by somebody else": [[planned(), blocked()], undefined, "overtaken"],
      "replaced by somebody else": [[planned()], rival, "overtaken"],
      "restored by somebody else": [[planned()], merged, "overtaken"],
      "other settings": [[planned()], { ...found, differsFromPlan: true }, "overtaken"],
      "closed, and as planned": [wasClosed, closed, "serving"],
      "closed, and still being filled": [wasClosed, { ...grown, stage: "closed" }, "overtaken"],
      "a new stream with an old message": [untilDeleted, { ...rival, firstTimeMs: newestMs }, "overtaken"],
      "a new stream with new messages": [untilDeleted, { ...rival, firstTimeMs: newestMs + 1 }, "serving"],
      "a saved stream that somebody has put back": [untilRivalSaved, found, "overtaken"],
      "SW-05: any stream in the way of a creation": [[creation], rival, "overtaken"],
    });
  });

  it("is restored only for the stream that this attempt has proven", () => {
    const untilRestored = [...untilDeleted, restored()];
    const transferred: LiveStream = { ...merged, stage: "transferred" };
    assertStates({
      deleted: [untilDeleted, undefined, "missing"],
      "never there": [[nameIsFree], undefined, "missing"],
      "not proven": [untilDeleted, merged, "half-made"],
      proven: [untilRestored, merged, "restored"],
      "proven by a killed run": [[planned({ work: "open" })], found, "restored"],
      "another one since": [untilRestored, { ...merged, created: at(85) }, "half-made"],
      "another one, which is proven too": [[...untilDeleted, restored(rival), restored()], merged, "restored"],
      "shorter than the proven one": [untilRestored, { ...merged, lastSequence: 14 }, "half-made"],
      "proven before a deletion": [[...untilRestored, deleting], merged, "half-made"],
      "proven before the way back": [[...untilRestored, gaveUp], merged, "half-made"],
      "proven for another plan": [[...untilRestored, nameIsFree], merged, "half-made"],
      "sent by a killed run": [[creation], transferred, "transferred"],
      "sent, but its proof has failed": [[creation, ...setbacks("failure")], transferred, "half-made"],
    });
  });
});

describe("the next step of a swap", () => {
  it("follows from the state", () => {
    assertSteps({
      "nothing to do": [[planned({ work: "none" })], found, "end"],
      serving: [[planned()], found, "block"],
      blocked: [[planned(), blocked()], asBlocked(found), "save"],
      outgrown: [[planned({ holdsUpTo: 15 }), blocked()], asBlocked(grown), "plan"],
      saved: [untilSaved, asBlocked(found), "restore"],
      missing: [untilDeleted, undefined, "restore"],
      "half-made": [untilDeleted, merged, "restore"],
      transferred: [[creation], { ...merged, stage: "transferred" }, "prove"],
      restored: [[...untilDeleted, restored()], merged, "open"],
      overtaken: [[planned(), news], found, "plan"],
      "an overtaken creation": [[creation], rival, "stop"],
    });
  });

  it("only deletes a stream that is to be taken away, and puts it back after giving up", () => {
    assertSteps(
      {
        "not saved yet": [[planned(), blocked()], asBlocked(found), "save"],
        saved: [untilSaved, asBlocked(found), "delete"],
        missing: [untilDeleted, undefined, "end"],
        "missing, on the way back": [[...untilDeleted, gaveUp], undefined, "restore"],
        "a saved rival, on the way back": [[...untilRivalSaved, gaveUp], asBlocked(rival), "restore"],
      },
      "take-away",
    );
  });

  it("SW-03: after giving up, leaves the stream only if no saved one is gone", () => {
    const goingBack = [...untilDeleted, gaveUp];
    assertSteps({
      "nothing is saved": [[planned(), blocked(), gaveUp], asBlocked(found), "leave"],
      "the deletion did not arrive": [[...goingBack, ...setbacks("failure")], asBlocked(found), "leave"],
      "it is gone": [goingBack, undefined, "restore"],
      "another one has its name": [goingBack, rival, "block"],
      "it is put back, but not proven": [goingBack, { ...found, stage: "closed" }, "restore"],
      "it is put back and proven": [[...goingBack, restored(found), ...setbacks("timeout")], found, "open"],
      "it is there, after a restore of the way forward": [[...untilDeleted, restored(), gaveUp], found, "leave"],
      "it is there, but a saved rival is gone": [[...untilRivalSaved, deleting, gaveUp], found, "stop"],
      "another run was here": [[planned(), news, gaveUp], found, "stop"],
      "another run was here before the plan": [[planned(), news, planned(), gaveUp], found, "leave"],
    });
  });

  it("gives up on a stream that has changed after each of three backups", () => {
    const saves = (count: number, stream = found): SwapFact[] => [blocked(stream), ...Array(count).fill(saved(stream))];
    const changed = asBlocked({ ...rival, messages: 6, lastSequence: 6 });
    assertSteps({
      two: [[planned(), ...saves(2)], asBlocked(grown), "save"],
      three: [[planned(), ...saves(3)], asBlocked(grown), "give-up"],
      "three, and opened since": [[planned(), ...saves(3)], grown, "block"],
      "three, and blocked again": [[planned(), ...saves(3), blocked()], asBlocked(grown), "save"],
      "three before the way back": [[...untilDeleted, ...saves(3, rival), gaveUp], changed, "save"],
      "three on the way back": [[...untilDeleted, gaveUp, ...saves(3, rival)], changed, "stop"],
    });
  });

  it("gives up after 24 plans and blocks", () => {
    const rounds: SwapFact[] = Array.from({ length: 12 }, () => [planned(), blocked()]).flat();
    assertSteps({
      "24, serving": [rounds, found, "block"],
      "25, serving": [[...rounds, blocked()], found, "give-up"],
      "25, overtaken": [[...rounds, planned(), news], found, "give-up"],
      "25, outgrown": [[planned(), ...rounds, planned({ holdsUpTo: 1 }), blocked()], asBlocked(found), "give-up"],
      "25 before the way back": [[...rounds, blocked(), saved(), deleting, gaveUp], rival, "block"],
    });
  });
});

describe("what follows a setback", () => {
  /** A number is the pause before the next try, in ms. */
  function assertAfter(cases: Record<string, readonly [readonly SwapFact[], number | "give-up" | "stop"]>): void {
    for (const [name, [facts, next]] of Object.entries(cases))
      assert.deepEqual(afterSetback(facts), typeof next === "number" ? { pauseMs: next } : next, name);
  }
  const failure = setbacks("failure");
  const timeout = setbacks("timeout");

  it("asks again at once if the cluster chose a dead server or room was made, but not for ever", () => {
    for (const cause of ["misplaced", "no-room"] as const) {
      assertAfter({
        "a creation, 11 times": [[creation, ...setbacks(cause, 11)], 0],
        "a creation, 12 times": [[creation, ...setbacks(cause, 12)], "stop"],
        "a swap, after another cause": [[planned(), ...failure, ...setbacks(cause)], 0],
        "a swap, 12 times": [[planned(), ...setbacks(cause, 12)], "give-up"],
      });
    }
  });

  it("lets a creation wait only for what passes by itself", () => {
    const continued = planned({ work: "create", live: undefined, keeps: false, isContinued: true });
    assertAfter({
      "somebody has the name": [[creation, ...setbacks("contested")], "stop"],
      "it has just freed the name": [[creation, deleting, ...setbacks("contested")], 1_000],
      "a timeout": [[creation, ...timeout], "stop"],
      "a timeout after a kill": [[continued, ...timeout], 1_000],
      "a failure after a kill": [[continued, ...failure], "stop"],
      "no receiver, twice": [[creation, ...setbacks("no-receiver", 2)], 1_000],
      "no receiver, three times": [[creation, ...setbacks("no-receiver", 3)], "stop"],
      "a timeout of the opening": [[creation, restored(), ...timeout], 1_000],
      "the proven stream is contested": [[continued, restored(), ...setbacks("contested")], "stop"],
    });
  });

  it("waits a little longer each time that somebody was quicker", () => {
    for (const cause of ["contested", "consumers", "no-scale"] as const) {
      assertAfter({
        once: [[planned(), ...setbacks(cause)], 0],
        "11 times": [[planned(), ...setbacks(cause, 11)], 1_000],
        "12 times": [[planned(), ...setbacks(cause, 12)], "give-up"],
        "counted anew on the way back": [[planned(), ...setbacks(cause, 12), gaveUp, ...setbacks(cause, 2)], 100],
      });
    }
  });

  it("goes back after a cancellation, but never from a proven merge, and stops at a danger", () => {
    const cancelled = setbacks("cancelled");
    assertAfter({
      dangerous: [[...untilDeleted, ...setbacks("dangerous")], "stop"],
      "before the proof": [[...untilDeleted, ...cancelled], "give-up"],
      "a proven merge": [[...untilDeleted, restored(), ...cancelled], "stop"],
      "a proven merge that was deleted again": [[...untilDeleted, restored(), deleting, ...cancelled], "give-up"],
      "a proof for another plan": [[...untilDeleted, restored(), planned(), ...cancelled], "give-up"],
      "a proven replacement": [[replacement, deleting, restored(), ...cancelled], "give-up"],
      "on the way back": [[replacement, deleting, gaveUp, ...cancelled], "stop"],
    });
  });

  it("repeats a failed step only where giving up would be worse", () => {
    const continued = planned({ isContinued: true });
    assertAfter({
      "a merge that has deleted nothing": [[...untilSaved, ...failure], "give-up"],
      "the same, with a timeout": [[...untilSaved, ...timeout], 1_000],
      "the same, without a receiver": [[...untilSaved, ...setbacks("no-receiver")], 1_000],
      "a merge that has deleted the stream": [[...untilDeleted, ...failure], 1_000],
      "a timeout after a kill": [[continued, ...timeout], 1_000],
      "a failure after a kill": [[continued, ...failure], "give-up"],
      "a replacement that has deleted the stream": [[replacement, deleting, ...failure], "give-up"],
      "a proven replacement": [[replacement, deleting, restored(), ...failure], 1_000],
      "the way back": [[replacement, deleting, gaveUp, ...failure], 1_000],
    });
  });

  it("ends at the third failure with the same saved stream", () => {
    for (const cause of ["failure", "timeout", "no-receiver"] as const) {
      const twice = [...untilDeleted, ...setbacks(cause, 2)];
      assertAfter({
        two: [twice, 1_000],
        three: [[...twice, ...failure], "give-up"],
        "two, and contests": [[...untilDeleted, ...setbacks("contested", 3), ...setbacks(cause, 2)], 1_000],
        "a rival was saved in between": [[...twice, saved(rival), ...failure], 1_000],
        "it gave up in between": [[...twice, gaveUp, ...failure], 1_000],
        "three on the way back": [[...twice, gaveUp, ...setbacks(cause, 3)], "stop"],
      });
    }
  });

  it("restores again for a consumer up to three times, while enough attempts are left for failures", () => {
    const cases: Record<string, readonly [readonly SwapFact[], boolean]> = {
      "a creation": [[creation], false],
      "after two": [[planned(), ...setbacks("consumers", 2)], true],
      "after three": [[planned(), ...setbacks("consumers", 3)], false],
      "after three before the way back": [[planned(), ...setbacks("consumers", 3), gaveUp], true],
      "after seven other setbacks": [[planned(), ...setbacks("contested", 7)], true],
      "after eight": [[planned(), ...setbacks("contested", 8)], false],
    };
    for (const [name, [facts, may]] of Object.entries(cases)) assert.equal(mayRestoreAgain(facts), may, name);
  });
});

describe("the plain form of an archive", () => {
  it("is sent at once after a server has failed on an optimised one, also by a replacement or a creation", () => {
    for (const plan of [planned(), replacement, creation]) {
      const rejected = [plan, ...setbacks("format")];
      assert.deepEqual([afterSetback(rejected), sendsPlainForm(rejected, false)], [{ pauseMs: 0 }, true]);
      assert.equal(sendsPlainForm([plan, ...setbacks("failure"), ...setbacks("contested")], false), false);
    }
  });

  const forms = (before: readonly SwapFact[], isLossy: boolean): boolean[] =>
    [[], ["contested"], ["failure"], ["failure", "format"]].map((causes) => {
      const failures = (causes as SetbackCause[]).flatMap((cause) => setbacks(cause));
      return sendsPlainForm([...untilDeleted, ...before, gaveUp, ...failures], isLossy);
    });

  it("starts a rollback, and alternates with the optimised form after failures", () => {
    assert.deepEqual(forms([], false), [true, true, false, true]);
  });

  it("starts a rollback in which it loses something only if the server has rejected the optimised form", () => {
    assert.deepEqual(forms([], true), [false, false, true, false]);
    assert.deepEqual(forms(setbacks("format"), true), [true, true, false, true]);
  });
});
