import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { checkPlan, type PlanRow, planLines, planOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  before,
  remembered,
  rememberingServer,
  replicated,
  type Situation,
  sketchRequest,
  whole,
  withMeta,
} from "../../../test/support/sketch-situation.ts";
import type { Probe } from "../state/cluster-state.ts";
import { knownOr } from "../state/known.ts";
import { mergeLedger } from "../state/merge-ledger.ts";

/** n4 was removed, answers again, and is no member. */
const comeBack = (ms: number): Pick<Situation, "ledger" | "later" | "earlier"> => {
  const without = (probe: Probe): Probe => {
    const { meta } = probe;
    const peers = "peers" in meta && Array.isArray(meta.peers) ? meta.peers.filter(({ name }) => name !== "n4") : [];
    return withMeta(probe, { size: 3, peers });
  };
  return {
    later: without,
    earlier: without,
    ledger: rememberingServer("n4", ms, ms),
  };
};

const rows: readonly PlanRow[] = [
  {
    story: "CP-68: a removed server that comes back under its name is kept out for five minutes (2.15)",
    situation: { servers: ["n1", "n2", "n3", "n4"], streams: [whole()], ...comeBack(60_000) },
    outlook: "wait",
    steps: ["wait:returned:n4 waiting"],
  },
  {
    story:
      "CP-68: after five minutes, and on older versions, a person restarts the returned server with an empty store",
    situation: { servers: ["n1", "n2", "n3", "n4"], streams: [whole()], ...comeBack(900_000) },
    outlook: "blocked",
    steps: ["ask:returned:n4 blocked"],
  },
];

describe("the plan for removed servers that are back", () => {
  for (const row of rows) it(row.story, () => checkPlan(row));

  it("CP-68: what it brings back does not keep a lost stream from being restored", () => {
    const pending = { since: before(60_000), because: "n4 was removed", ...backup("ONE"), backup: "backups/APP/ONE" };
    const memory = [remembered("ONE", ["n4"], { owed: pending })];
    const [old = assert.fail()] = knownOr(replicated("ONE", ["+n4"], null).replicas, []);
    const stub = replicated("ONE", ["+n1"], null, { lastSeq: 0 });
    const beside = { ...stub, replicas: [...knownOr(stub.replicas, []), old] };
    for (const stream of [beside, replicated("ONE", ["+n4"], null, { lastSeq: 0 })]) {
      const servers = ["n1", "n2", "n3", "n4"];
      const lines = planLines({ servers, streams: [stream], memory, backups: [backup("ONE")], ...comeBack(60_000) });
      assert.ok(
        lines.some((line) => line.startsWith("delete-stub:APP/ONE ready")),
        lines.join(),
      );
    }
  });

  it("CP-68: the old copy that it serves for a moment does not end a pending restore", () => {
    const pending = { since: before(60_000), because: "n4 was removed", ...backup("ONE"), backup: "backups/APP/ONE" };
    const pendingAfter = (server: string): boolean => {
      const stream = replicated("ONE", [`+${server}`], server);
      const streams = [{ ...stream, state: { ...stream.state, firstTime: before(3_600_000) } }];
      const memory = [remembered("ONE", ["n4"], { owed: pending })];
      const { ledger, clusterState } = sketchRequest({
        servers: ["n1", "n2", "n3", "n4"],
        streams,
        memory,
        ...comeBack(60_000),
      });
      return mergeLedger(ledger, clusterState).streams[0]?.owed != null;
    };
    assert.deepEqual([pendingAfter("n4"), pendingAfter("n1")], [true, false]);
  });

  it("CP-68: a removed server that serves an old stream beside the new one blocks everything until it is stopped", () => {
    const both = replicated("ONE", ["+n1"], "n1", { claimants: ["n1", "n4"] });
    const made = planOf({ servers: ["n1", "n2", "n3", "n4"], streams: [both], ...comeBack(60_000) });
    assert.equal(made.outlook, "hold");
    assert.match(
      made.steps[0]?.blockers[0]?.hint ?? "",
      /^Stop n4\. A removed server may only rejoin with an empty store/,
    );
  });
});
