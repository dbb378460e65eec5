import assert from "node:assert/strict";
import { it } from "node:test";
import { ago, backedUp, sketchFacts } from "../../../test/support/sketch-overview.ts";
import type { Targets } from "../../repository/reports/targets.ts";
import type { RepositoryFacts } from "./facts.ts";
import { unmatchedIncludes } from "./new-streams.ts";

const unmatched = (targets: Partial<Targets>, more: Partial<RepositoryFacts> = {}): readonly string[] =>
  unmatchedIncludes(sketchFacts([backedUp("ORDERS"), backedUp("KV_conf")], more, targets));

it("finds a name in the agent's `include` that matches no stream", () => {
  assert.deepEqual(unmatched({ streams: ["ORDERS", "APP/PAYMNTS"] }), ["PAYMNTS"]);
  assert.deepEqual(unmatched({ streams: ["conf"] }), ["conf"], "the agent needs the name of a bucket's stream");
  assert.deepEqual(unmatched({ streams: ["APP@leaf/ORDERS", "KV_*", "TMP"], exclude: ["T*"] }), []);
  const content = { streams: [{ account: "APP", stream: "NEW", since: ago(1) }] };
  assert.deepEqual(unmatched({ streams: ["NEW"] }, { newest: { "new-streams": { at: ago(1), content } } }), []);
});

it("counts a name that only the file has once a backup has failed to find it", () => {
  const fileTargets = { streams: ["PAYMNTS"] };
  const unexpected = [{ account: "APP", stream: "PAYMNTS", code: "failed", text: "not found", at: ago(1) }] as const;
  assert.deepEqual(unmatched({}, { fileTargets }), []);
  assert.deepEqual(unmatched({}, { unexpected }), []);
  assert.deepEqual(unmatched({}, { fileTargets, unexpected }), ["PAYMNTS"]);
});

it("finds a misspelt pattern or account, unless its streams come and go on purpose", () => {
  assert.deepEqual(unmatched({ streams: ["ORD*", "PAYMNT_*", "AP/*"] }), ["PAYMNT_*", "AP/*"]);
  assert.deepEqual(unmatched({ streams: ["TENANT_*"], expectDeletions: ["TENANT_*"] }), []);
});
