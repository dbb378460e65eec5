import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { degraded, healed, lostR1, ScriptedCluster } from "../../../test/support/scripted-cluster.ts";
import { failWith } from "../../../test/support/scripted-steps.ts";
import { rememberingServer, replicated, type Situation, three, whole } from "../../../test/support/sketch-situation.ts";
import { FileLock } from "../../system/files/file-lock.ts";
import { recoveryPlaces } from "../ledger/find-ledger-path.ts";
import { peerIdOf } from "../state/peer-id.ts";
import { type ChangeStreamRequest, changeStream } from "./change-stream.ts";
import { type RemoveServerRequest, removeServer } from "./remove-server.ts";

const healthy: Situation = { servers: [...three, "n4"], streams: [whole()] };
const confirm = async () => false;
const lock = ({ request }: ScriptedCluster) =>
  FileLock.take(recoveryPlaces(request.ledger).lock, { waitMs: 0, what: "test" });

describe("the guards of a server's removal", () => {
  const remove = (cluster: ScriptedCluster, changes: Partial<RemoveServerRequest>) =>
    removeServer(
      { ...cluster.request, server: "n3", force: false, dryRun: false, confirm: undefined, ...changes },
      cluster.options,
    );
  const twoDead = { ...degraded, servers: ["n1", "n2", "!n3", "n4", "!n5"], offline: ["n3", "n5"], silentMs: 900_000 };
  const cases: readonly [string, Situation, Partial<RemoveServerRequest>, string][] = [
    ["a dead server", degraded, {}, "done"],
    ["a dry run", degraded, { dryRun: true }, "planned"],
    ["no confirmation", degraded, { confirm }, "declined"],
    ["the last replica of a stream", lostR1, {}, "refused"],
    ["no spare server", { ...degraded, servers: ["n1", "n2", "!n3"] }, { dryRun: true }, "refused"],
    ["the last replica, forced", lostR1, { force: true }, "done"],
    ["a forced dry run", lostR1, { force: true, dryRun: true }, "planned"],
    ["forced without confirmation", lostR1, { force: true, confirm }, "declined"],
    ["a running server, forced", healthy, { force: true }, "refused"],
    [
      "no meta leader, forced",
      { ...degraded, version: "2.10.27", servers: ["n1", "!n2", "!n3"] },
      { force: true },
      "refused",
    ],
    ["a former member", { ...healed, ledger: rememberingServer("n3", 900_000, 600_000) }, {}, "nothing"],
  ];
  for (const [name, situation, changes, status] of cases) {
    it(`${name}: ${status}`, async () => {
      using cluster = new ScriptedCluster(situation);
      assert.equal((await remove(cluster, changes)).status, status);
      assert.deepEqual(cluster.subjects, status === "done" ? ["SERVER.REMOVE"] : []);
    });
  }

  it("removes no other dead server", async () => {
    using cluster = new ScriptedCluster(twoDead, { ...twoDead, ...healed, servers: [...healed.servers, "!n5"] });
    await remove(cluster, {});
    assert.deepEqual(cluster.writes, [["SERVER.REMOVE", { peer: "", peer_id: peerIdOf("n3") }]]);
  });

  it("plans again after the confirmation, even with a --force that was not needed", async () => {
    using cluster = new ScriptedCluster(degraded);
    const { status } = await remove(cluster, {
      force: true,
      confirm: async () => Boolean(Object.assign(cluster, { situation: lostR1 })),
    });
    assert.deepEqual([status, cluster.writes], ["refused", []]);
  });

  it("reports a refusal by the server", async () => {
    for (const situation of [degraded, lostR1]) {
      using cluster = new ScriptedCluster(situation);
      cluster.handlers["SERVER.REMOVE"] = failWith("API_ERROR");
      assert.equal((await remove(cluster, { force: true })).status, "failed");
    }
  });

  it("holds the lock while a forced removal runs", async () => {
    using cluster = new ScriptedCluster(lostR1);
    cluster.handlers["SERVER.REMOVE"] = async () => {
      await assert.rejects(lock(cluster), { code: "LOCKED" });
      cluster.situation = healed;
    };
    assert.equal((await remove(cluster, { force: true })).status, "done");
  });

  it("needs the exact name and the lock", async () => {
    using cluster = new ScriptedCluster(lostR1);
    await assert.rejects(remove(cluster, { server: "n", force: true }), { code: "USAGE" });
    await using _ = await lock(cluster);
    await assert.rejects(remove(cluster, { force: true }), { code: "LOCKED" });
  });
});

describe("the guards of a replica's removal", () => {
  const change = { verb: "peer-remove", stream: "ORDERS", server: "n3" } as const;
  const remove = (cluster: ScriptedCluster, changes: Partial<ChangeStreamRequest>) =>
    changeStream(
      {
        ...cluster.request,
        account: cluster.session,
        change,
        force: false,
        dryRun: false,
        confirm: undefined,
        ...changes,
      },
      cluster.options,
    );
  const single = { ...healthy, streams: [replicated("ORDERS", ["+n3"], "n3")] };
  const cases: readonly [string, Situation, Partial<ChangeStreamRequest>, string][] = [
    ["one of three", healthy, {}, "done"],
    ["a dry run", healthy, { dryRun: true }, "planned"],
    ["no confirmation", healthy, { confirm }, "declined"],
    ["the only replica", single, {}, "refused"],
    ["the only replica, forced", single, { force: true }, "done"],
    ["a forced dry run", single, { force: true, dryRun: true }, "planned"],
    ["forced without confirmation", single, { force: true, confirm }, "declined"],
  ];
  for (const [name, situation, changes, status] of cases) {
    it(`${name}: ${status}`, async () => {
      using cluster = new ScriptedCluster(situation);
      cluster.handlers["STREAM.PEER"] = () => {
        cluster.situation = { ...healed, servers: healthy.servers };
      };
      assert.equal((await remove(cluster, changes)).status, status);
      assert.deepEqual(cluster.subjects, status === "done" ? ["STREAM.PEER.REMOVE.ORDERS"] : []);
      assert.ok(cluster.clock.longestSleep >= 12_000, "the probes are a full interval apart");
    });
  }

  it("is not repeated if it has no effect, and needs the lock", async () => {
    using cluster = new ScriptedCluster(healthy);
    assert.deepEqual([(await remove(cluster, {})).status, cluster.writes.length], ["failed", 1]);
    await using _ = await lock(cluster);
    await assert.rejects(remove(cluster, {}), { code: "LOCKED" });
  });

  it("does not write a partial view to the ledger", async () => {
    using cluster = new ScriptedCluster(healthy);
    await remove(cluster, { system: undefined, dryRun: true });
    assert.deepEqual(cluster.ledger.streams, []);
  });
});
