import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planLines, planOf } from "../../../test/support/check-plan.ts";
import { remembered, replicated, type Situation } from "../../../test/support/sketch-situation.ts";
import type { Probe } from "../state/cluster-state.ts";

const withoutMeta = (probe: Probe): Probe => ({ ...probe, meta: { unseen: "not-told" } });
const alone: Situation = { servers: ["n1"], earlier: withoutMeta, later: withoutMeta };
const one = replicated("ONE", ["+n1"], "n1");

describe("the plan of a standalone server", () => {
  it("CP-107: is empty if all is well, and says that there is no cluster", () => {
    const plan = planOf({ ...alone, streams: [one], memory: [remembered("ONE", ["n1"])] });
    assert.deepEqual([plan.outlook, plan.complete, plan.steps], ["whole", true, []]);
    assert.match(plan.notes.join("\n"), /n1 is a standalone server/);
  });

  it("CP-107: leaves lost streams to a person", () => {
    const emptied = replicated("ONE", ["+n1"], "n1", { lastSeq: 0 });
    const lines = planLines({ ...alone, streams: [emptied], memory: [remembered("ONE", ["n1"])] });
    assert.deepEqual(lines, ["ask:alone:APP/ONE blocked"]);
  });

  it("CP-04: needs two probes", () => {
    assert.deepEqual(planLines({ ...alone, earlier: () => null, streams: [one] }), ["wait:look-again waiting safe"]);
  });

  it("CP-05: is not made for the last living server of a cluster", () => {
    assert.deepEqual(planLines({ ...alone, servers: ["n1", "!n2"], streams: [one] }), ["wait:look-again waiting safe"]);
  });
});
