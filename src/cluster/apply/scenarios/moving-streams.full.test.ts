/** A stream is being moved, and the target server is suspended. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { pauseServer, resumeServer } from "../../../../test/support/server-signals.ts";
import { defaultThresholds } from "../../plan/plan-request.ts";

for (const version of ["2.10", "2.15"]) {
  describe(`a stream that is being moved in a cluster of ${version}`, () => {
    it("is waited for, and a move that does not end is cancelled without a loss", async () => {
      // Only n4 has this tag.
      const tags = ["disk:fast"];
      await using scene = await RecoveryScene.start({
        version,
        node: (name) => (name === "n1" || name === "n4" ? { tags } : {}),
      });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.load({ name: "ONE", num_replicas: 1, placement: { tags } });
      await scene.cluster.add();
      await scene.cluster.ready();
      await scene.remember();
      const from = ["n1", "n2", "n3"];
      await pauseServer(scene.cluster.node("n4"));
      const move = { server: "n1", cluster: "", domain: "", tags: [] };
      await jsRequest(await scene.administer(...from), "ACCOUNT.STREAM.MOVE.APP.ONE", move);
      const earlier = await scene.missed("n4");
      const waiting = await scene.recover({}, { earlier, from, maxWaitMs: 3_000 });
      assert.deepEqual(waiting.steps, []);
      assert.ok(waiting.plan?.steps.some(({ id }) => id === "wait:move:APP/ONE"));
      const thresholds = { ...defaultThresholds, stuckMs: 5_000 };
      const outcome = await scene.recover({}, { from, thresholds, maxWaitMs: 10_000 });
      assert.deepEqual(stepsDone(outcome), ["cancel-move:APP/ONE"], outcome.summary);
      assert.deepEqual(await scene.homes("ONE"), ["n1"]);
      await scene.assertSame("ONE");
      resumeServer(scene.cluster.node("n4"));
      await scene.cluster.ready();
      assert.equal((await scene.recover()).status, "whole");
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
      assert.deepEqual(await scene.homes("ONE"), ["n1"]);
    });
  });
}
