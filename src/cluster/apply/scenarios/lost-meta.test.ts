/** Two of three nodes are gone. The meta group cannot decide anything, and the last node has the only data. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { scenarioVersions } from "../../../../test/support/cluster-harness/scenario-versions.ts";
import { restoreStreams } from "../../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { readStream } from "../../../../test/support/read-stream.ts";
import { widens } from "../../../../test/support/tested-versions.ts";
import { readBackup } from "../../../archive/read-backup.ts";
import { directorySources } from "../../../source/directory-source.ts";
import { recoveryPlaces } from "../../ledger/find-ledger-path.ts";

/** Loses the server of the R1, and another one that only has R3 replicas. */
async function loseTwo(scene: RecoveryScene): Promise<{ readonly dead: readonly string[]; readonly left: string }> {
  const left = await scene.loadThreeAndOne();
  const dead = scene.cluster.servers.map(({ name }) => name).filter((name) => name !== left);
  await scene.remember();
  for (const name of dead) await scene.cluster.wipe(name);
  return { dead, left };
}

for (const version of scenarioVersions(["2.15"], ["2.15"])) {
  describe(`a meta group of ${version} without a quorum`, () => {
    it("the majority is lost for good: the survivor is backed up, the quorum is lowered, the dead servers are removed, and new ones get replicas", async () => {
      await using scene = await RecoveryScene.start({ version });
      const { dead } = await loseTwo(scene);
      const careful = await scene.recover({}, { maxWaitMs: 1_000 });
      assert.deepEqual(careful.steps, []);
      const outcome = await scene.recover({ gone: dead, withoutSpare: true });
      const done = stepsDone(outcome);
      assert.ok(done.includes("meta-rescue:meta"), `${outcome.summary} ${done.join(", ")}`);
      assert.ok(done.indexOf("back-up-first:APP/ONE") < done.indexOf("meta-rescue:meta"), done.join(", "));
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
      for (const name of dead) await scene.cluster.discard(name);
      await scene.cluster.add();
      await scene.cluster.add();
      await scene.cluster.ready();
      while ((await scene.homes("THREE")).length < 3) await sleep(200);
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
    });

    it("the quorum is also lowered while a publisher never pauses", widens, async (t) => {
      await using scene = await RecoveryScene.start({ version });
      const { dead } = await loseTwo(scene);
      const nc = await scene.connect();
      const publishing = setInterval(() => nc.isClosed() || nc.publish("one.busy"), 10);
      t.after(() => clearInterval(publishing));
      const outcome = await scene.recover({ gone: dead, withoutSpare: true });
      assertRecovered(outcome);
      assert.ok(stepsDone(outcome).includes("back-up-first:APP/ONE"));
      assert.ok(await jsRequest(nc, "STREAM.MSG.GET.ONE", { last_by_subj: "one.busy" }));
      await scene.assertSame("THREE");
    });
  });
}

for (const version of scenarioVersions(["2.9", "2.10"], [])) {
  describe(`a meta group of ${version} without a quorum`, () => {
    it("the majority is lost for good: Relight says how many new servers are needed, and recovers when they exist", async () => {
      await using scene = await RecoveryScene.start({ version });
      const { dead } = await loseTwo(scene);
      const stuck = await scene.recover({ gone: dead });
      assert.ok(
        stepsDone(stuck).every((id) => /^(?:back-up-first|salvage):/.test(id)),
        stepsDone(stuck).join(", "),
      );
      assert.ok(
        stuck.left.some(({ text }) => /2 new servers/.test(text)),
        JSON.stringify(stuck.left),
      );
      // Two of three servers are dead. With two more, three of five answer.
      await scene.cluster.add();
      await scene.cluster.add();
      await scene.cluster.ready(undefined, dead);
      // The new leader does not know that these servers are stopped. It takes up to three minutes to report them as
      // offline.
      const outcome = await scene.recover({ gone: dead }, { maxWaitMs: 300_000 });
      assertRecovered(outcome);
      await scene.assertSame("THREE");
      await scene.assertSame("ONE");
      assert.equal((await scene.homes("THREE")).length, 3);
    });
  });
}

// 2.12 to 2.14 support neither solution. They need servers with all the old names, or a new cluster.
for (const version of scenarioVersions(["2.14"], [])) {
  describe(`a meta group of ${version} that lost its quorum for good`, () => {
    it("CP-13: the majority is lost for good: the remaining data is saved, and restored to a new cluster or to the old one with empty servers of the old names", async () => {
      await using scene = await RecoveryScene.start({ version });
      const { dead } = await loseTwo(scene);
      const nc = await scene.connect();
      const stuck = await scene.recover({ gone: dead });
      assert.deepEqual([...stepsDone(stuck)].sort(), ["back-up-first:APP/ONE", "salvage:APP/THREE"], stuck.summary);
      assert.match(stuck.left.map(({ hint }) => hint).join(), /each original name.*relight account restore/);
      const { newBackups } = recoveryPlaces(scene.ledger);

      await Promise.all(dead.map((name) => scene.cluster.node(name).launch()));
      await scene.cluster.ready();
      for (const name of ["THREE", "ONE"]) await scene.assertSame(name);
      const contents = [await readStream(nc, "THREE"), await readStream(nc, "ONE")];
      await scene.cluster.stop();

      await using fresh = await RecoveryScene.start({ version });
      fresh.bring(contents, newBackups);
      await using connections = await fresh.open();
      const stored = await readBackup(newBackups);
      const results = await restoreStreams(connections.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool: "relight test",
      });
      assert.deepEqual(
        results.map(({ status }) => status),
        ["restored", "restored"],
      );
      await fresh.assertSame("THREE", { noConsumers: true });
      await fresh.assertSame("ONE");
    });
  });
}
