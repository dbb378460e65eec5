/** Replicas of one stream that differ, or never become equal. A person decides to replace the bad one. */
import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { flipByte } from "../../../../test/support/cluster-harness/flip-byte.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { waitTimeoutMs } from "../../../../test/support/eventually.ts";
import { fillStream } from "../../../../test/support/fill.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { changeStream } from "../../change/change-stream.ts";
import { readClusterState } from "../../observe/observe-cluster.ts";
import { repairSteps } from "../../verify/repair-steps.ts";
import type { VerifiedStream } from "../../verify/verified-stream.ts";
import { verifyCluster } from "../../verify/verify-cluster.ts";

/** `relight cluster verify --deep --stream THREE` reads every replica. */
async function verify(
  scene: RecoveryScene,
): Promise<{ readonly found: VerifiedStream; readonly hint: readonly string[] }> {
  await using connections = await scene.open();
  const clusterState = await readClusterState({
    account: connections.session.api,
    system: connections.system,
    gapMs: 1_500,
  });
  const { streams } = await verifyCluster({
    clusterState,
    streams: ["THREE"],
    deep: true,
    account: connections.session.api,
  });
  const [found] = streams;
  assert.ok(found);
  return { found, hint: repairSteps(found, clusterState) };
}

/** `relight stream cluster peer-remove THREE <server>`, without --force. */
async function replace(scene: RecoveryScene, server: string): Promise<void> {
  await using connections = await scene.open();
  const outcome = await changeStream({
    change: { verb: "peer-remove", stream: "THREE", server },
    account: connections.session,
    system: connections.system,
    ledger: scene.ledger,
    force: false,
    dryRun: false,
    tool: "relight test",
  });
  // The leaders of 2.9 may step down until their next snapshot: see docs/design/cluster-plan.md.
  if (scene.cluster.version.startsWith("2.9.") && outcome.record?.error?.code === "STEP_UNVERIFIED") {
    return await scene.cluster.ready(waitTimeoutMs);
  }
  assert.equal(outcome.status, "done", JSON.stringify(outcome));
}

for (const version of ["2.9", "2.10", "2.15"]) {
  describe(`differing replicas in a cluster of ${version}`, () => {
    it("a replica lost messages: Relight changes nothing by itself, and replacing the replica as advised makes all equal", async () => {
      await using scene = await RecoveryScene.start({ version });
      // More than one block of 8 MB, because the server checks the last one against its checksum when it starts.
      await scene.load({ name: "THREE", num_replicas: 3 }, 30_000);
      await scene.cluster.add();
      await scene.cluster.ready();
      await scene.remember();
      const [, victim = ""] = await scene.homes("THREE");
      const server = scene.cluster.node(victim);
      await server.terminate("SIGTERM");
      await flipByte(server, "APP", "THREE");
      await rm(join(server.storeDirectory, "jetstream", "APP", "streams", "THREE", "msgs", "index.db"), {
        force: true,
      });
      await server.launch();
      await scene.cluster.ready();
      const outcome = await scene.recover({}, { maxWaitMs: 20_000 });
      assert.deepEqual(outcome.steps, []);
      // 2.9 also counts unreadable messages, so only reading shows the damage.
      if (version !== "2.9") {
        assert.equal(outcome.status, "left", outcome.summary);
        assert.equal(outcome.left[0]?.step, "ask:diverged:APP/THREE", JSON.stringify(outcome.left));
      }
      const { found, hint } = await verify(scene);
      assert.equal(found.verdict, "damaged", found.reason);
      const advice = new RegExp(`n4 is available\\): relight stream cluster peer-remove THREE ${victim}$`, "m");
      assert.match(hint.join("\n"), advice);
      await replace(scene, victim);
      await scene.assertSame("THREE");
      assert.equal((await verify(scene)).found.verdict, "proven");
      assert.equal((await scene.recover()).status, "whole");
    });

    it("a replica never catches up because its server is full: Relight does not wait, and a person moves the replica", async () => {
      // The server has too little room for all messages.
      const node = (name: string) => (name === "n3" ? { maxFileStore: 150_000 } : {});
      await using scene = await RecoveryScene.start({ version, node });
      await scene.load({ name: "THREE", num_replicas: 3 }, 200);
      const nc = await scene.connect("n1", "n2");
      // A leader without room would accept no more messages.
      while ((await scene.homes("THREE"))[0] === "n3") {
        await jsRequest(nc, "STREAM.LEADER.STEPDOWN.THREE");
        await sleep(1_000);
      }
      await fillStream(nc, "THREE", { messages: 600, size: 300, kind: "json", subjects: ["three.a"] });
      await scene.cluster.add();
      await scene.remember();
      const outcome = await scene.recover({}, { maxWaitMs: 60_000 });
      assert.deepEqual(outcome.steps, []);
      assert.equal(outcome.left[0]?.step, "ask:full:APP/THREE", JSON.stringify(outcome.left));
      assert.match(
        outcome.left[0]?.hint ?? "",
        /Increase the free storage on n3, .*stream cluster peer-remove THREE n3/,
      );
      await replace(scene, "n3");
      // If a consumer's leader was behind the stream, it counted too few pending messages.
      await scene.assertSame("THREE", { consumerState: ["num_pending"] });
      assert.deepEqual([...(await scene.homes("THREE"))].sort(), ["n1", "n2", "n4"]);
      assert.equal((await verify(scene)).found.verdict, "proven");
      assert.equal((await scene.recover()).status, "whole");
    });
  });
}
