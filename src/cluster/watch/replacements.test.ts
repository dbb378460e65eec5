import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf } from "../../../test/support/check-plan.ts";
import { contactsOf, silentMs } from "../../../test/support/check-unasked.ts";
import { degraded, ScriptedCluster } from "../../../test/support/scripted-cluster.ts";
import { failWith } from "../../../test/support/scripted-steps.ts";
import { type Situation, sketchRequest } from "../../../test/support/sketch-situation.ts";
import type { ClusterSession } from "../apply/cluster-session.ts";
import { Replacements } from "./replacements.ts";
import type { WatchRequest } from "./watch-request.ts";

const dead: Situation = { ...degraded, words: {}, silentMs };

/** Returns a function that judges the removal of n3 and acts on it, as each round of a watch does. */
function watch(cluster: ScriptedCluster, changes: Partial<WatchRequest> = {}) {
  const request = {
    auto: true,
    ledger: cluster.request.ledger,
    goneAfterMs: 600_000,
    tool: "test",
    ...changes,
  } as WatchRequest;
  const replacements = new Replacements(request, cluster.options);
  const connections = { system: cluster.connection, session: cluster.session } as ClusterSession;
  return async (contacts = contactsOf({})) => {
    const plan = planOf(dead);
    const unasked = await replacements.judge(plan, sketchRequest(dead), contacts);
    return (await replacements.actOn({ plan, unasked }, sketchRequest(dead), connections, { contacts, backups: [] }))
      ?.status;
  };
}

describe("an automatic replacement", () => {
  it("starts only with --auto, a ledger file and no reservation", async () => {
    using cluster = new ScriptedCluster(dead);
    assert.equal(await watch(cluster, { auto: false })(), undefined);
    assert.equal(await watch(cluster, { ledger: null })(), undefined);
    assert.equal(await watch(cluster)(contactsOf({ answeredAt: null })), undefined);
    assert.deepEqual([await watch(cluster)(), cluster.subjects], ["recovered", ["SERVER.REMOVE"]]);
  });

  it("checks its rules again before the step", async () => {
    using cluster = new ScriptedCluster({ ...dead, streams: [], memory: [] });
    assert.deepEqual([await watch(cluster)(), cluster.writes], ["left", []]);
  });

  it("uses the watch's own threshold for a dead server", async () => {
    using cluster = new ScriptedCluster(dead);
    assert.deepEqual([await watch(cluster, { goneAfterMs: 3_600_000 })(), cluster.writes], ["left", []]);
  });

  for (const [code, attempts] of [
    ["API_ERROR", 1],
    ["PLAN_OUTDATED", 2],
    ["LOCKED", 2],
  ] as const) {
    it(`${attempts === 1 ? "stops for good" : "backs off"} after ${code}`, async () => {
      using cluster = new ScriptedCluster(dead);
      cluster.handlers["SERVER.REMOVE"] = failWith(code);
      const act = watch(cluster);
      await act();
      cluster.clock.time += 29_999;
      await act();
      assert.equal(cluster.writes.length, 1);
      cluster.clock.time += 1;
      await act();
      assert.equal(cluster.writes.length, attempts);
    });
  }
});
