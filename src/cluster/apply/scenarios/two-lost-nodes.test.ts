/** A stream lost two of its three replicas. The last one has all the data, and the stream must continue from it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { scenarioVersions } from "../../../../test/support/cluster-harness/scenario-versions.ts";

for (const version of scenarioVersions(["2.9", "2.10", "2.15"], ["2.10"])) {
  describe(`a cluster of ${version} that lost two of five nodes`, () => {
    it("an R3 stream on both lost nodes continues from its last replica, and gets three again", async () => {
      await using scene = await RecoveryScene.start({ version, size: 5 });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.load({ name: "FIVE", num_replicas: 5 });
      const dead = (await scene.homes("THREE")).slice(0, 2);
      await scene.remember();
      for (const name of dead) await scene.cluster.node(name).terminate("SIGTERM");
      const outcome = await scene.recover({ gone: dead, withoutSpare: true }, { earlier: await scene.missed(...dead) });
      await scene.assertSame("THREE");
      await scene.assertSame("FIVE");
      const done = stepsDone(outcome);
      // From 2.15 on, the removals themselves let the last replica elect.
      for (const id of ["scale-down:APP/THREE", "scale-up:APP/THREE"]) {
        assert.equal(done.includes(id), !version.startsWith("2.15"), done.join(", "));
      }
      assert.equal(done[0], "salvage:APP/THREE", done.join(", "));
      const homes = await scene.homes("THREE");
      assert.equal(homes.length, 3);
      assert.ok(!homes.some((name) => dead.includes(name)));
    });
  });
}
