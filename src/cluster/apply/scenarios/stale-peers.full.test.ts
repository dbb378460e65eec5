/**
 * A server was removed by hand while it led the meta group. Up to 2.14, its streams keep it as a peer, because nobody
 * was told to replace it.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertRecovered, stepsDone } from "../../../../test/support/cluster-harness/recovery-outcome.ts";
import { RecoveryScene } from "../../../../test/support/cluster-harness/recovery-scene.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import type { Probe } from "../../state/cluster-state.ts";
import { isKnown } from "../../state/known.ts";

/** Removes the meta leader, like an administrator who does not know that it leads. */
async function removeLeader(scene: RecoveryScene): Promise<string> {
  const { meta } = await scene.probe(({ meta: seen }) => isKnown(seen) && seen.leader !== null);
  const leader = isKnown(meta) ? (meta.leader ?? "") : "";
  const rest = scene.cluster.servers.map(({ name }) => name).filter((name) => name !== leader);
  // From 2.11 on, the leader that decided a removal answers it. This one is no longer the leader, so only the state
  // shows the result.
  const remove = async (): Promise<unknown> =>
    await jsRequest(await scene.administer(...rest), "SERVER.REMOVE", { peer: leader }).catch(() => undefined);
  const hasNewLeader = ({ meta }: Probe): boolean => isKnown(meta) && meta.leader !== null && meta.leader !== leader;
  const isRemoved = ({ meta }: Probe): boolean =>
    isKnown(meta) && isKnown(meta.peers) && meta.peers.every(({ name }) => name !== leader);
  await remove();
  // On 2.10, the new leader sometimes keeps the old one in its list of peers.
  if (!isRemoved(await scene.probe(hasNewLeader, ...rest))) await remove();
  await scene.probe((probe) => hasNewLeader(probe) && isRemoved(probe), ...rest);
  return leader;
}

// A new leader of 2.9 may list it as a member until that leader restarts.
for (const version of ["2.10", "2.15"]) {
  const replaces = version !== "2.15";
  describe(`a cluster of ${version} whose living meta leader was removed by hand`, () => {
    const story = replaces
      ? "streams that still list the removed server get another replica, one after the other, once it is stopped"
      : "the next leader replaces the removed server in all streams, unasked";
    it(story, async () => {
      await using scene = await RecoveryScene.start({ version });
      for (const name of ["FIRST", "SECOND"]) await scene.load({ name, num_replicas: 3 });
      await scene.cluster.add();
      await scene.cluster.ready();
      await scene.remember();
      const removed = await removeLeader(scene);
      const from = scene.cluster.servers.map(({ name }) => name).filter((name) => name !== removed);
      const running = await scene.recover({}, { from });
      assert.deepEqual(running.steps, []);
      const [{ step = "", text = "", hint = "" } = {}] = running.left;
      // If it blocks no replacement, 2.15 has already replaced it.
      const replaced = !replaces && running.status === "whole";
      if (!replaced) {
        assert.equal(step, `ask:removed:${removed}`, running.summary);
        assert.match(`${text} ${hint}`, /with replicas of APP\/FIRST and APP\/SECOND .*Stop/);
      }
      await scene.cluster.node(removed).terminate("SIGTERM");
      const outcome = await scene.recover({}, { from });
      const done = ["FIRST", "SECOND"].map((name) => `peer-remove:APP/${name}>${removed}`);
      if (replaces) assertRecovered(outcome);
      else assert.equal(outcome.status, "whole", outcome.summary);
      assert.deepEqual(stepsDone(outcome), replaces ? done : []);
      for (const name of ["FIRST", "SECOND"]) {
        await scene.assertSame(name);
        assert.deepEqual([...(await scene.homes(name))].sort(), from);
      }
    });
  });
}
