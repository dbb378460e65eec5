import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  n3Gone,
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  three,
  unanswered,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { emptyLedger } from "../state/ledger.ts";
import { findMissingStreams } from "./missing-streams.ts";
import type { UsableBackup } from "./plan-request.ts";
import { noteBegun } from "./record-step.ts";
import { viewOf } from "./view.ts";

const created = "2026-01-01T00:00:00Z";
const own = backup("ONE", 500, { created });
const earlier = backup("ONE", 9_000, { created: "2025-01-01T00:00:00Z", takenAt: before(9e8), path: "earlier" });
const missing = (situation: Situation): readonly string[] =>
  findMissingStreams(viewOf(sketchRequest(situation))).map(({ key }) => key);
const empty = replicated("ONE", ["+n1"], "n1", { lastSeq: 0 });

describe("the backup that a stream comes back from", () => {
  const gone: Situation = { servers: withSpare, ...n3Gone, streams: [unanswered("ONE")], backups: [own] };
  const { streams: memory } = noteBegun(emptyLedger, stepOf(gone, "peer-remove:n3"), before(30_000));
  const removed = (...backups: UsableBackup[]): Situation => ({ servers: three, streams: [empty], memory, backups });

  it("CP-113: is not the longer one of an earlier stream, before or after the removal", () => {
    assert.equal(stepOf({ ...gone, backups: [earlier, own] }, "restore:APP/ONE").arguments.backup, own.path);
    assert.equal(stepOf(removed(earlier, own), "restore:APP/ONE").arguments.backup, own.path);
  });

  it("CP-113: is not a backup of the stub that was written over it, nor an older one with less", () => {
    for (const other of [backup("ONE", 0, { takenAt: before(5_000) }), backup("ONE", 20, { path: "older" })]) {
      assert.doesNotMatch(planLines(removed(other)).join(), /(delete-stub|restore):\S+ (ready|later)/);
    }
  });

  it("CP-113: needs no second release after a run was killed", () => {
    const known = [remembered("ONE", ["n1"], { lastSeq: 800, owed: memory[0]?.owed ?? null })];
    assert.equal(stepOf({ ...removed(own), memory: known }, "delete-stub:APP/ONE").state, "ready");
  });
});

describe("a loss that only a backup shows", () => {
  const trace = { messages: 500, firstSeq: 1, lastSeq: 500, firstTime: before(8e6), lastTime: before(4e6) };
  const refilled = (firstSeq: number, changes: Partial<UsableBackup> = {}): Situation => {
    const state = { messages: 300, bytes: 1, firstSeq, lastSeq: 900, deleted: 0, firstTime: before(60_000) };
    return {
      servers: three,
      streams: [replicated("ONE", ["+n1"], "n1", { lastSeq: 900, state })],
      memory: [remembered("ONE", ["n1"], { counters: state })],
      backups: [{ ...own, trace, ...changes }],
    };
  };

  it("CP-114: is found although the stream has grown past the backup", () => {
    assert.deepEqual(missing(refilled(1)), ["APP/ONE"]);
    const named = { ...refilled(1), words: { restore: ["APP/ONE"] } };
    assert.deepEqual(planLines(named), ["restore:APP/ONE ready"]);
  });

  it("CP-114: is not a stream whose limits removed the old messages, or a restored memory stream", () => {
    assert.deepEqual(missing(refilled(501)), []);
    const settings = { ...empty.config, storage: "memory" } as UsableBackup["settings"];
    assert.deepEqual(missing(refilled(1, { settings, created: earlier.created })), []);
  });

  it("CP-114: is found if another account has a stream of that name", () => {
    const both = { servers: three, streams: [empty], memory: [remembered("ONE", ["n2"], { account: "SHOP" })] };
    for (const backups of [[{ ...own, account: null }], [own, { ...earlier, account: "SHOP" }]]) {
      assert.ok(missing({ ...both, backups }).includes("APP/ONE"));
    }
  });

  it("CP-114: is found if the stream was empty, or if another stream has a newer backup of its own", () => {
    const others = { servers: three, streams: [replicated("TWO", ["+n1"], "n1")] };
    assert.deepEqual(missing({ ...others, backups: [{ ...own, messages: 0 }] }), ["APP/ONE"]);
    assert.deepEqual(missing({ ...others, backups: [earlier, backup("TWO", 500, { role: "single" })] }), ["APP/ONE"]);
  });
});
