/**
 * Of three replicas, one is gone, one came back with an empty disk, and one has all the data. The stream must continue
 * from the last one.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { isKnown } from "../../state/known.ts";

for (const version of ["2.12", "2.14", "2.15"]) {
  describe(`a cluster of ${version} with one lost node and one that came back empty`, () => {
    it("CP-38: an R3 stream on both nodes, without a backup, keeps all data of its last replica", async () => {
      await using scene = await RecoveryScene.start({ version, size: 5 });
      await scene.load({ name: "THREE", num_replicas: 3 });
      await scene.remember();
      // Without its leader, the stream has to elect one.
      const [dead = "", wiped = ""] = await scene.homes("THREE");
      await Promise.all([scene.cluster.node(dead).terminate("SIGTERM"), scene.cluster.wipe(wiped)]);
      await scene.cluster.node(wiped).launch();
      assertRecovered(await scene.recover({ gone: [dead] }));
      await scene.assertSame("THREE");
    });
  });
}

describe("a cluster of 2.15 with a lost meta leader and a member that came back empty", () => {
  it("CP-11: the quorum is lowered, although the empty member reports another group size", async () => {
    await using scene = await RecoveryScene.start({ version: "2.15" });
    await scene.load({ name: "THREE", num_replicas: 3 });
    // The first servers are configured for a group of three. A group of four needs three members with the log.
    await scene.cluster.add();
    await scene.cluster.ready();
    await scene.remember();
    const { meta } = await scene.probe(({ meta: seen }) => isKnown(seen) && seen.leader !== null);
    const dead = (isKnown(meta) ? meta.leader : null) ?? "";
    const wiped = dead === "n1" ? "n2" : "n1";
    await Promise.all([scene.cluster.node(dead).terminate("SIGTERM"), scene.cluster.wipe(wiped)]);
    await scene.cluster.node(wiped).launch();
    const outcome = await scene.recover({ gone: [dead] });
    assertRecovered(outcome);
    assert.ok(stepsDone(outcome).includes("meta-rescue:meta"), stepsDone(outcome).join(", "));
    await scene.assertSame("THREE");
  });
});
