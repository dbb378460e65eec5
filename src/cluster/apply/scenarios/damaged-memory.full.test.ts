/** One server's snapshot of the meta group has a flipped bit, so the server no longer knows its own streams. */

import assert from "node:assert/strict";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { flipByteOfMeta } from "../../../../test/support/cluster-harness/flip-byte.ts";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import type { LocalServer } from "../../../drill/servers/local-server.ts";
import { isRelightError } from "../../../errors.ts";
import { isKnown } from "../../state/known.ts";

/** Does what the plan advises. */
async function removeSnapshot(server: LocalServer): Promise<void> {
  await server.terminate("SIGTERM");
  const meta = join(server.storeDirectory, "jetstream", "SYS", "_js_", "_meta_");
  await rename(meta, join(server.directory, "meta-away"));
  await server.launch();
}

/** THREE and ONE are in the snapshot, and LATER is not. The damaged server was killed. */
async function damage(scene: RecoveryScene): Promise<LocalServer> {
  const server = scene.cluster.node(await scene.loadThreeAndOne());
  const admin = await scene.administer();
  const leads = async (): Promise<boolean> => {
    const { meta } = await scene.probe(({ meta: seen }) => isKnown(seen) && seen.leader !== null);
    return isKnown(meta) && meta.leader === server.name;
  };
  // A new leader would send its own snapshot to every server.
  while (await leads()) {
    await jsRequest(admin, "META.LEADER.STEPDOWN");
    await scene.cluster.ready();
  }
  // The server writes a snapshot when it shuts down.
  await server.restart();
  await scene.cluster.ready();
  await scene.load({ name: "LATER", num_replicas: 3 });
  // This also waits until each stream has a leader again.
  await scene.remember();
  await scene.backUp();
  await server.kill();
  await flipByteOfMeta(server);
  return server;
}

for (const version of testedVersions(["2.10"], "2.9")) {
  describe(`a server of ${version} with a damaged snapshot of the meta group`, () => {
    it("a server with a damaged meta snapshot serves a stream that it should not have, then deletes it; Relight does nothing until a person removes the snapshot", async () => {
      await using scene = await RecoveryScene.start({ version });
      const server = await damage(scene);
      await server.launch();
      await scene.cluster.ready();
      // 2.10 serves unknown streams for half a minute before it deletes them.
      const early = await scene.plan();
      if (version === "2.10") {
        assert.equal(early.outlook, "hold", JSON.stringify(early.steps));
        assert.match(early.summary, new RegExp(`APP/THREE may have multiple leaders: .*${server.name}`));
      }
      await scene.probe(({ accounts }) => {
        const streams = accounts.flatMap((account) => account.streams);
        const one = streams.find(({ name }) => name === "ONE");
        return one !== undefined && Array.isArray(one.replicas) && one.replicas.length === 0;
      });
      const stuck = await scene.recover({}, { maxWaitMs: 60_000 });
      await removeSnapshot(server);
      await scene.cluster.ready();
      const outcome = await scene.recover();
      for (const name of ["THREE", "LATER"]) await scene.assertSame(name);
      await scene.assertRestored("ONE");
      assert.deepEqual(stuck.steps, []);
      assert.equal(stuck.left[0]?.step, `ask:memory:${server.name}`);
      // 2.9 often fills the deleted replica only in part. Relight must then say so.
      const { accounts } = await scene.probe(() => true);
      const replicas = accounts.flatMap(({ streams }) => streams).find(({ name }) => name === "LATER")?.replicas;
      const isShort = Array.isArray(replicas) && replicas.some(({ state }) => state.messages < state.lastSeq);
      if (version === "2.9" && isShort)
        assert.deepEqual(
          outcome.left.map(({ step }) => step),
          ["ask:diverged:APP/LATER"],
        );
      else assertRecovered(outcome);
      assert.deepEqual(stepsDone(outcome), ["delete-stub:APP/ONE", "restore:APP/ONE"]);
    });
  });
}

describe("a server of 2.15 with a damaged snapshot of the meta group", () => {
  it("a server with a damaged meta snapshot does not start; Relight waits, and all data is there after the snapshot was removed", async () => {
    await using scene = await RecoveryScene.start({ version: "2.15" });
    const server = await damage(scene);
    await assert.rejects(server.launch(), (error) => {
      return isRelightError(error, "SERVER_START_FAILED") && /snapshot corrupt/.test(error.message);
    });
    const earlier = await scene.missed(server.name);
    const waiting = await scene.recover({}, { earlier, maxWaitMs: 3_000 });
    assert.deepEqual(waiting.steps, []);
    assert.match(JSON.stringify(waiting.left), new RegExp(`wait:server:${server.name}`));
    await removeSnapshot(server);
    await scene.cluster.ready();
    assert.equal((await scene.recover()).status, "whole");
    for (const name of ["THREE", "ONE", "LATER"]) await scene.assertSame(name);
  });
});
