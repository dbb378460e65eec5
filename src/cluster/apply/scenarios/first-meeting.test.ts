import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { clusterVersions } from "../../../../test/support/cluster-versions.ts";
import { assertSameStream } from "../../../../test/support/compare-streams.ts";
import { fillStream } from "../../../../test/support/fill.ts";
import { RecoveryCluster } from "../../../../test/support/recovery-cluster.ts";
import { createStream } from "../../../../test/support/stream-setup.ts";
import { widens } from "../../../../test/support/tested-versions.ts";
import { backupAccount } from "../../../backup/account/backup-account.ts";
import { peerIdOf } from "../../state/peer-id.ts";

for (const version of clusterVersions("2.9", "2.10", "2.15")) {
  describe(`streams that Relight hardly knows, nats-server ${version}`, () => {
    it("CA-12: are restored from backups, whether they were last seen empty or never seen", async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      await on.fillReplicated("ORDERS", 3);
      const tagged = { placement: { tags: ["node:n4"] } };
      await createStream(on.nc, { name: "LOG", subjects: ["log.>"], ...tagged });
      await on.goodDay("empty");
      await fillStream(on.nc, "LOG", { messages: 1_000, size: 300, kind: "json", subjects: ["log.a"] });
      await on.fillOneOn("n4", "LOCAL");
      const { placement: _, ...anywhere } = (await on.session.api.streamInfo("LOG")).config;
      await on.session.api.updateStream(anywhere as never);
      await backupAccount(on.session, { directory: on.at("all"), tool: "test" });
      const before = await on.contents("ORDERS", "LOG", "LOCAL");

      await on.cluster.wipe("n4");
      await on.reconnect();
      const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] });
      assert.equal(outcome.status, "recovered", JSON.stringify([outcome.summary, outcome.left]));
      const after = await on.contents("ORDERS", "LOG", "LOCAL");
      for (const [index, stream] of before.entries()) {
        // A snapshot of a 2.15 cluster has no pending acknowledgements, so those messages are delivered again.
        const rolledBackToAckFloor = version === "2.15" && stream.name === "LOCAL";
        assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor });
      }
      const again = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] });
      assert.equal(again.status, "whole", JSON.stringify([again.summary, again.left]));
    });

    it("CA-13: lose no message that is published during the recovery", async () => {
      await using on = await RecoveryCluster.start({ version, size: 4 });
      await on.fillOneOn("n4", "LOG");
      await backupAccount(on.session, { directory: on.at("all"), tool: "test" });
      const [before = assert.fail()] = await on.contents("LOG");
      await on.cluster.wipe("n4");
      await on.reconnect();
      const publisher = publishAll(on, "log.a");
      const outcome = await on.recover({ gone: ["n4"] }, { backups: [on.at("all")] }).catch(async (error: unknown) => {
        await publisher.stop();
        throw error;
      });
      const stored = await publisher.stop();
      assert.equal(outcome.status, "recovered", JSON.stringify([outcome.summary, outcome.left, outcome.steps]));
      assert.ok(stored.length > 0, "nothing was published meanwhile");
      const all = [...((await on.contents("LOG"))[0]?.messages ?? [])];
      assert.deepEqual(all.slice(0, before.messages.length), [...before.messages]);
      const added = await on.session.api.streamInfo("LOG");
      assert.equal(added.state.messages, before.messages.length + stored.length, "each that was acknowledged, once");
    });

    it(
      "CA-12: are restored after the server was removed by hand and nothing recorded their content",
      widens,
      async () => {
        await using on = await RecoveryCluster.start({ version, size: 4 });
        await on.fillOneOn("n4", "LOG");
        await backupAccount(on.session, { directory: on.at("all"), tool: "test" });
        await on.cluster.wipe("n4");
        await on.reconnect();
        await removeByHand(on, "n4");
        const outcome = await on.recover({}, { backups: [on.at("all")] });
        assert.equal(outcome.status, "recovered", JSON.stringify([outcome.summary, outcome.left]));
        assert.equal((await on.session.api.streamInfo("LOG")).state.messages, 400);
      },
    );
  });
}

/** Publishes messages one by one. `stop` returns those that a stream has acknowledged. */
function publishAll(on: RecoveryCluster, subject: string): { stop(): Promise<readonly string[]> } {
  const stored: string[] = [];
  let stopped = false;
  const running = (async () => {
    for (let count = 1; !stopped; count++) {
      const payload = `message ${count}`;
      // While there is no stream, nobody stores the message, and the publisher knows it.
      const reply = await on.nc.request(subject, payload, { timeout: 2_000 }).catch(() => null);
      if (reply?.json<{ readonly seq?: number }>().seq !== undefined) stored.push(payload);
      else await sleep(20);
    }
  })();
  return {
    stop: async () => {
      stopped = true;
      await running;
      return stored;
    },
  };
}

/** Removes the server like `nats server raft peer-remove`, and waits until another server has the stream, empty. */
async function removeByHand(on: RecoveryCluster, server: string): Promise<void> {
  await on.elected();
  const body = JSON.stringify({ peer: "", peer_id: peerIdOf(server) });
  const reply = await on.system.request("$JS.API.SERVER.REMOVE", body, { timeout: 10_000 });
  assert.equal(reply.json<{ readonly success?: boolean }>().success, true, reply.string());
  await on.elected("LOG");
  assert.equal((await on.session.api.streamInfo("LOG")).state.messages, 0);
}
