/** Nodes that return: with their disk, without it, after their removal, or all with the wrong volume. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { scenarioVersions } from "../../../../test/support/cluster-harness/scenario-versions.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { createConsumer, createStream } from "../../../../test/support/stream-setup.ts";
import { isLong } from "../../../../test/support/tested-versions.ts";

for (const version of scenarioVersions(["2.9", "2.10", "2.15"], ["2.15"])) {
  describe(`a node that returns to a cluster of ${version}`, () => {
    it("a node returns with its old name and an empty disk: R3 replicas fill up by themselves, and the empty R1 is restored", async () => {
      await using scene = await RecoveryScene.start({ version });
      const wiped = await scene.loadThreeAndOne();
      await scene.backUp();
      await scene.remember();
      await scene.cluster.wipe(wiped);
      await scene.cluster.node(wiped).launch();
      await scene.cluster.ready();
      const outcome = await scene.recover();
      assertRecovered(outcome);
      assert.deepEqual(stepsDone(outcome), ["delete-stub:APP/ONE", "restore:APP/ONE"]);
      await scene.assertSame("THREE");
      await scene.assertRestored("ONE");
    });

    if (!isLong) return;

    it("a slow node returns with its disk: Relight waited for it and changed nothing", async () => {
      await using scene = await RecoveryScene.start({ version });
      const down = await scene.loadThreeAndOne();
      await scene.backUp();
      await scene.remember();
      await scene.cluster.node(down).terminate("SIGTERM");
      const waiting = await scene.recover({}, { earlier: await scene.missed(down), maxWaitMs: 5_000 });
      assert.deepEqual(waiting.steps, []);
      assert.equal(waiting.status, "left", waiting.summary);
      await scene.cluster.node(down).launch();
      await scene.cluster.ready();
      const outcome = await scene.recover();
      assert.equal(outcome.status, "whole", outcome.summary);
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
    });

    it("a node returns with its name and disk after its removal: the recovered data stays", async () => {
      await using scene = await RecoveryScene.start({ version });
      const dead = await scene.loadThreeAndOne();
      await scene.loseAfterBackup(dead);
      assertRecovered(await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) }));
      await scene.cluster.node(dead).launch();
      // 2.15 keeps the server out, although it calls itself healthy. Older versions accept it again after a moment.
      await eventually(async () => {
        const { condition, light, reason } = await scene.statusOf(dead);
        const hasRejoined = version !== "2.15" && condition === "healthy";
        if (hasRejoined) return;
        assert.match(reason, /was removed at .* and .*(outside the meta group|with JetStream disabled)/);
        assert.equal(light, "red");
      });
      const outcome = await scene.recover({}, { maxWaitMs: 30_000 });
      assert.deepEqual(stepsDone(outcome), []);
      // Up to 2.9, it may serve its old R1 beside the new one. Relight then asks a person to stop it.
      if (version === "2.9" && outcome.status !== "whole") {
        assert.match(JSON.stringify(outcome.left), new RegExp(`${dead}|lead`));
        await scene.cluster.discard(dead);
      }
      await scene.assertSame("THREE");
      await scene.assertRestored("ONE");
    });

    it("all nodes return with empty stores, which looks as if the cluster forgot its streams: a person has to check before the restore, and the R3 first gets one replica", async () => {
      await using scene = await RecoveryScene.start({ version });
      await scene.loadThreeAndOne();
      await scene.backUp();
      await scene.remember();
      const names = scene.cluster.servers.map(({ name }) => name);
      for (const name of names) await scene.cluster.wipe(name);
      await Promise.all(names.map((name) => scene.cluster.node(name).launch()));
      await scene.cluster.ready();
      const stuck = await scene.recover({}, { maxWaitMs: 60_000 });
      assert.deepEqual(stuck.steps, []);
      assert.ok(
        stuck.left.some(({ step }) => step === "ask:census"),
        JSON.stringify(stuck.left),
      );
      const outcome = await scene.recover({ restore: ["APP/THREE", "APP/ONE"] });
      assertRecovered(outcome);
      assert.deepEqual(stepsDone(outcome), ["restore:APP/ONE", "restore:APP/THREE", "scale-up:APP/THREE"]);
      await scene.assertRestored("THREE");
      await scene.assertRestored("ONE");
    });
  });
}

describe("a node that returns empty to a cluster of 2.15, after an empty stream was restored onto it", () => {
  it("CP-67: a consumer that the node does not create again is reported, until it is recreated", async (t) => {
    await using scene = await RecoveryScene.start({ version: "2.15" });
    const nc = await scene.connect();
    await createStream(nc, { name: "ONE", subjects: ["one"], num_replicas: 1 });
    await createConsumer(nc, "ONE", { durable_name: "work" });
    await scene.backUp();
    await jsRequest(nc, "STREAM.DELETE.ONE");
    assertRecovered(await scene.recover({ restore: ["APP/ONE"] }));
    const [home = ""] = await scene.homes("ONE");
    await scene.cluster.wipe(home);
    await scene.cluster.node(home).launch();
    await eventually(async () => assert.deepEqual(await scene.homes("ONE"), [home]));

    const outcome = await scene.recover();
    const operator = await scene.connect();
    const info = await jsRequest(operator, "CONSUMER.INFO.ONE.work").catch(() => undefined);
    if (info) return t.skip("the server created the consumer again");
    assert.deepEqual(
      outcome.left.map(({ step }) => step),
      ["ask:consumer:APP/ONE > work"],
    );

    await jsRequest(operator, "CONSUMER.DELETE.ONE.work");
    await createConsumer(operator, "ONE", { durable_name: "work" });
    assert.equal((await scene.recover()).status, "whole");
  });
});
