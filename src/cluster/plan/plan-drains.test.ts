import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPlan, type PlanRow, stepOf } from "../../../test/support/check-plan.ts";
import { sketchPeer } from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import { replicated, three, whole, withMeta } from "../../../test/support/sketch-situation.ts";

const rows: readonly PlanRow[] = [
  {
    story: "CP-70: a server is emptied by an evacuation (2.15), stopped, and then removed",
    situation: {
      servers: [...three, "n4"],
      words: { drain: ["n3"] },
      streams: [whole(), replicated("ONE", ["+n3"], "n3")],
    },
    outlook: "act",
    steps: ["evacuate:n3 ready", "wait:empty:n3 later", "ask:stop:n3 later"],
  },
  {
    story: "CP-71: before 2.15 a server is emptied stream by stream",
    situation: {
      version: "2.10.27",
      servers: [...three, "n4"],
      words: { drain: ["n3"] },
      streams: [whole(), replicated("ONE", ["+n3"], "n3")],
    },
    outlook: "act",
    steps: ["move:APP/ONE off n3 ready", "move:APP/ORDERS off n3 later", "wait:empty:n3 later", "ask:stop:n3 later"],
  },
  {
    story: "CP-71: a stream whose move can reset a consumer is left to the operator",
    situation: {
      version: "2.10.27",
      servers: [...three, "n4"],
      words: { drain: ["n3"] },
      streams: [
        { ...replicated("ONE", ["+n3"], "n3"), consumers: [{ ...consumer, leader: "n3", setsReplicas: true }] },
      ],
    },
    outlook: "blocked",
    steps: ["ask:move:APP/ONE blocked", "wait:empty:n3 later", "ask:stop:n3 later"],
  },
  {
    story: "CP-72: rolling replacement: a server that was emptied and is gone is removed before the next is emptied",
    situation: {
      servers: ["n1", "n2", "!n3", "n4"],
      offline: ["n3"],
      words: { gone: ["n3"], drain: ["n2"] },
      streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1")],
    },
    outlook: "act",
    steps: ["peer-remove:n3 ready", "wait:healed:n3 later"],
  },
  {
    story: "CP-70: if no other server has room for its streams, one is added first",
    situation: { servers: three, words: { drain: ["n3"] }, streams: [whole()] },
    outlook: "blocked",
    steps: ["add-node:in cluster C ready", "evacuate:n3 later", "wait:empty:n3 later", "ask:stop:n3 later"],
  },
  {
    story: "CP-70: an unknown server cannot be emptied, and the plan says so",
    situation: { servers: three, words: { drain: ["n9"] }, streams: [whole()] },
    outlook: "blocked",
    steps: ["ask:drain:n9 blocked"],
  },
  {
    story: "CP-70: a server that is not a member of the meta group cannot be emptied",
    situation: {
      servers: [...three, "n4"],
      words: { drain: ["n4"] },
      streams: [whole()],
      later: (probe) => withMeta(probe, { size: 3, peers: three.map((name) => sketchPeer(`+${name}`)) }),
    },
    outlook: "blocked",
    steps: ["ask:drain:n4 blocked"],
  },
];

describe("the plan that empties living servers", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));

  it("CP-70: calls a server empty only when it has no replica", () => {
    const stopOf = (server: string): string =>
      stepOf({ servers: [...three, "n4"], words: { drain: [server] }, streams: [whole()] }, `ask:stop:${server}`).why;
    assert.match(stopOf("n3"), /^n3 still has replicas and must keep running\. When it is drained, stop the server/);
    assert.match(stopOf("n4"), /^n4 is drained\. Now stop the server/);
  });
});
