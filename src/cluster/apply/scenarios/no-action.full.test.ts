/** Situations that look like a dead server but are not. Nothing may be changed. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { scenarioVersions } from "../../../../test/support/cluster-harness/scenario-versions.ts";
import { pauseServer, resumeServer } from "../../../../test/support/server-signals.ts";
import { isLong } from "../../../../test/support/tested-versions.ts";
import type { ClusterPlan } from "../../plan/cluster-plan.ts";

/** Steps that would change something. */
const changes = ({ steps }: ClusterPlan): readonly string[] =>
  steps.filter(({ kind, state }) => kind !== "wait" && kind !== "ask" && state === "ready").map(({ id }) => id);

for (const version of scenarioVersions(["2.10", "2.15"], ["2.15"])) {
  describe(`a cluster of ${version} whose servers only look dead`, () => {
    it("in a partition, neither side changes anything, and all is whole afterwards", async () => {
      await using scene = await RecoveryScene.start({ version, proxied: true });
      await scene.loadThreeAndOne();
      await scene.remember();
      scene.proxies?.part("n1");
      const majority = await scene.plan({}, "n2", "n3");
      assert.deepEqual(changes(majority), []);
      assert.ok(majority.steps.length > 0);
      const minority = await scene.plan({}, "n1");
      assert.deepEqual(changes(minority), []);
      assert.ok(minority.steps.length > 0);
      scene.proxies?.heal();
      await scene.cluster.ready();
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
    });

    it("a server that answers is never removed, whatever the operator says", async () => {
      await using scene = await RecoveryScene.start({ version });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.remember();
      const outcome = await scene.recover({ gone: ["n2"] });
      assert.deepEqual(outcome.steps, []);
      await scene.cluster.ready();
      await scene.assertSame("THREE");
    });

    if (!isLong) return;

    it("a suspended node is waited for, and is a member as before when it continues", async () => {
      await using scene = await RecoveryScene.start({ version });
      const still = await scene.loadThreeAndOne();
      await scene.remember();
      await pauseServer(scene.cluster.node(still));
      await scene.missed(still);
      const others = scene.cluster.servers.map(({ name }) => name).filter((name) => name !== still);
      const plan = await scene.plan({}, ...others);
      assert.deepEqual(changes(plan), []);
      assert.ok(
        plan.steps.some(({ kind, target }) => kind === "wait" && target.server === still),
        plan.summary,
      );
      resumeServer(scene.cluster.node(still));
      await scene.cluster.ready();
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
    });
  });
}
