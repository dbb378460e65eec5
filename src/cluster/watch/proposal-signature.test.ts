import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  remembered,
  replicated,
  type Situation,
  sketchRequest,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import { planCluster } from "../plan/plan-cluster.ts";
import type { ReservationCode } from "./unattended.ts";
import { proposalSignature } from "./watch-request.ts";

const signature = (situation: Situation, ...codes: readonly ReservationCode[]): string => {
  const reasons = codes.map((code) => ({ code, text: code }));
  return proposalSignature({
    plan: planCluster(sketchRequest(situation)),
    unasked: { may: codes.length === 0, reasons },
  });
};
const streams = [replicated("ORDERS", ["+n1", "+n2", "xn3"], "n1")];
const dead: Situation = { servers: ["n1", "n2", "!n3", "n4"], offline: ["n3"], streams };

describe("the signature of a proposal", () => {
  it("WA-05: is empty if the cluster is whole, or a replica is catching up", () => {
    assert.equal(signature({ servers: ["n1", "n2", "n3"] }), "");
    assert.equal(
      signature({ servers: ["n1", "n2", "n3"], streams: [replicated("ORDERS", ["+n1", "+n2", "~n3"], "n1")] }),
      "",
    );
  });

  it("WA-05: does not change with time alone", () => {
    assert.notEqual(signature({ ...dead, silentMs: 20_000 }), "");
    assert.equal(signature({ ...dead, silentMs: 20_000 }), signature({ ...dead, silentMs: 40_000 }));
    const gone = { ...dead, silentMs: 700_000 };
    assert.equal(signature(gone, "not-silent-enough"), signature(gone));
  });

  it("WA-05: changes when a server counts as gone, another step is blocked, or there is another reason against an automatic step", () => {
    const gone = { ...dead, silentMs: 700_000 };
    assert.notEqual(signature({ ...dead, silentMs: 20_000 }), signature(gone));
    assert.notEqual(signature(gone, "runs"), signature(gone));
    const blocked = { ...gone, streams: [...streams, unanswered("ONE")], memory: [remembered("ONE", ["n3"])] };
    assert.notEqual(signature(blocked), signature(gone));
  });
});
