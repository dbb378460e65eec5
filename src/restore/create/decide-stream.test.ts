import assert from "node:assert/strict";
import { it } from "node:test";
import type { HolderKind } from "../../jetstream/holder.ts";
import { decideByName, type NameState, type RunState } from "./decide-stream.ts";

function decided(kind: HolderKind, facts: Partial<NameState & RunState> = {}): string {
  const name = {
    stream: "S",
    temporaries: [],
    isUnused: false,
    takesMessages: true,
    isAbandoned: false,
    verdict: undefined,
  };
  const {
    action,
    leftovers = [],
    refusal,
  } = decideByName(
    { ...name, holder: { kind, hasOnlyBackup: false }, ...facts },
    { ifExists: "fail", isContinued: false, ...facts },
  );
  return `${refusal?.code ?? action}${leftovers.includes("S") ? ", after a deletion" : ""}`;
}

it("deletes only what a restore has left, and no publisher has used", () => {
  assert.equal(decided("nobody"), "create");
  assert.equal(decided("stub"), "bare-name");
  assert.equal(decided("stub", { isContinued: true }), "create, after a deletion");
  assert.equal(decided("creating"), "create, after a deletion");
  assert.equal(decided("incomplete", { isUnused: true }), "create, after a deletion");
  assert.equal(decided("incomplete", { verdict: "partial" }), "half-made");
  assert.equal(decided("incomplete", { verdict: "back" }), "finish");
  assert.throws(() => decided("silent"), { code: "STREAM_OFFLINE" });
});

it("leaves an open stream alone, unless an interrupted run has made it or a merge is wanted", () => {
  assert.equal(decided("open", { verdict: "back" }), "back");
  assert.equal(decided("open", { verdict: "other" }), "exists");
  assert.equal(decided("open", { verdict: "other", ifExists: "skip" }), "skip");
  assert.equal(decided("open", { verdict: "partial" }), "exists");
  assert.equal(decided("open", { verdict: "partial", isContinued: true }), "merge");
  assert.equal(decided("open", { ifExists: "merge" }), "merge");
});
