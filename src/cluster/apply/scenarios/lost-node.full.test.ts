/**
 * One node is gone for good. Streams with other replicas are replicated again, and those without are restored from the
 * backup.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";

for (const version of ["2.9", "2.10", "2.15"]) {
  describe(`a lost node in a cluster of ${version}`, () => {
    it("a node is lost with its disk, and there is a spare: R3 streams get three replicas again, and the R1 is restored from its backup", async () => {
      await using scene = await RecoveryScene.start({ version });
      const dead = await scene.loadThreeAndOne();
      await scene.loseAfterBackup(dead);
      await scene.cluster.wipe(dead);
      const outcome = await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) });
      assertRecovered(outcome);
      assert.deepEqual(stepsDone(outcome), [`peer-remove:${dead}`, "delete-stub:APP/ONE", "restore:APP/ONE"]);
      await scene.assertSame("THREE");
      await scene.assertRestored("ONE");
      assert.ok(!(await scene.homes("THREE")).includes(dead));
    });

    it("a node is lost with its disk, and there is no spare: Relight says that a server is missing, and replicates when it was added", async () => {
      await using scene = await RecoveryScene.start({ version });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.remember();
      await scene.cluster.node("n2").terminate("SIGTERM");
      const stuck = await scene.recover({ gone: ["n2"] }, { earlier: await scene.missed("n2") });
      assert.deepEqual(stepsDone(stuck), []);
      assert.ok(stuck.plan?.steps.some(({ kind, by }) => kind === "add-node" && by === "operator"));
      await scene.cluster.add();
      await scene.cluster.ready(undefined, ["n2"]);
      const outcome = await scene.recover({ gone: ["n2"] });
      assertRecovered(outcome);
      await scene.assertSame("THREE");
      assert.deepEqual([...(await scene.homes("THREE"))].sort(), ["n1", "n3", "n4"]);
    });

    it("an R1 without a backup blocks the removal until it is released, and stays unchanged before", async () => {
      await using scene = await RecoveryScene.start({ version });
      const dead = await scene.loadThreeAndOne();
      await scene.cluster.add();
      await scene.cluster.ready();
      await scene.remember();
      await scene.cluster.node(dead).terminate("SIGTERM");
      const earlier = await scene.missed(dead);
      const stuck = await scene.recover({ gone: [dead] }, { earlier });
      assert.deepEqual(stepsDone(stuck), []);
      assert.ok(stuck.plan?.steps.some(({ blockers }) => blockers.some(({ code }) => code === "r1-uncovered")));
      // Nothing was changed, so the node can still return with its disk.
      await scene.cluster.node(dead).launch();
      await scene.cluster.ready();
      await scene.assertSame("ONE");
      await scene.cluster.node(dead).terminate("SIGTERM");
      const outcome = await scene.recover(
        { gone: [dead], released: ["APP/ONE"] },
        { earlier: await scene.missed(dead) },
      );
      assertRecovered(outcome);
      await scene.assertSame("THREE");
    });

    // On 2.9, the new replica lost messages when the account was short of room. The plan then reports differing
    // replicas.
    if (version === "2.9") return;

    it("an account with just enough room: up to 2.14.6, the dead server's data counts until every server was restarted", async () => {
      // The streams need 303 kB in three replicas and 101 kB in one.
      const jetstream = { max_file: 450_000 };
      const users = [{ user: "app", password: "app" }];
      await using scene = await RecoveryScene.start({
        version,
        accounts: [{ name: "APP", users, jetstream }],
        noAuthUser: "app",
      });
      const dead = await scene.loadThreeAndOne();
      await scene.loseAfterBackup(dead);
      const outcome = await scene.recover({ gone: [dead] }, { earlier: await scene.missed(dead) });
      if (version === "2.15") assertRecovered(outcome);
      else {
        assert.equal(outcome.status, "failed", outcome.summary);
        assert.equal(outcome.steps.at(-1)?.error?.code, "RESTORE_REFUSED");
        assert.match(outcome.steps.at(-1)?.risk ?? "", /until all servers are restarted/);
        await scene.cluster.discard(dead);
        for (const server of scene.cluster.servers) {
          await server.restart();
          await scene.cluster.ready();
        }
        assertRecovered(await scene.recover());
      }
      await scene.assertSame("THREE");
      await scene.assertRestored("ONE");
    });
  });
}
