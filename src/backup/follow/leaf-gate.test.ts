import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { LeafFinding } from "../../jetstream/leaf-probe.ts";
import { LeafGate } from "./leaf-gate.ts";

/** Whether the gate is open after each finding. Times are in seconds. */
function walk(...findings: readonly (readonly [LeafFinding, number])[]): boolean[] {
  const gate = new LeafGate();
  return findings.map(([finding, seconds]) => {
    gate.observe(finding, seconds * 1_000);
    return gate.isOpen;
  });
}

describe("the leaf gate", () => {
  it("FO-31: is closed before the first finding, and while there may be a link", () => {
    assert.equal(new LeafGate().isOpen, false);
    assert.deepEqual(walk(["unknown", 0], ["suspected", 1], ["none", 2], ["linked", 3]), [true, false, true, false]);
  });

  it("opens after a minute without a link, and a reconnect restarts that minute", () => {
    const states = walk(["linked", 0], ["none", 30], ["linked", 80], ["none", 100], ["none", 159], ["none", 160]);
    assert.deepEqual(states, [false, false, false, false, false, true]);
  });

  it("waits twice as long after a link has returned", () => {
    const states = walk(
      ["linked", 0],
      ["none", 0],
      ["none", 60],
      ["linked", 70],
      ["none", 100],
      ["none", 219],
      ["none", 220],
    );
    assert.deepEqual(states, [false, false, true, false, false, false, true]);
  });

  it("does not take the lack of a count for the end of a link", () => {
    assert.deepEqual(walk(["linked", 0], ["unknown", 30], ["unknown", 1e6]), [false, false, false]);
  });

  it("probes less often across links, and for many accounts", () => {
    const gate = new LeafGate();
    gate.observe("none", 0);
    assert.deepEqual(
      [3, 300, 30_000].map((responses) => gate.probeIntervalMs(responses)),
      [2_000, 15_000, 60_000],
    );
    gate.observe("linked", 0);
    assert.equal(gate.probeIntervalMs(3), 30_000);
  });
});
