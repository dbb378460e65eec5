import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf, stateOf, valuesIn } from "../../../test/support/following.ts";
import { startLeafPair } from "../../../test/support/leaf-pair.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { RecoveryCluster } from "../../../test/support/recovery-cluster.ts";
import { runRelight, startRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { testedCases, testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

describe("following in its surroundings", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.11", "2.12", "2.14")) {
    it(`FO-6: ${version}: a program gets the last consumer slot, and a full stream is followed too`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      const streams = { FREE: "KV_FREE", FULL: "KV_FULL" };
      const buckets = await Array.fromAsync(Object.keys(streams), (name) =>
        RawBucket.create(nc, name, { max_consumers: 1 }),
      );
      await createConsumer(nc, streams.FULL, { durable_name: "C" });
      await using following = await Following.start(story.repository, session);
      const write = async (value: string): Promise<void> => {
        for (const bucket of buckets) await bucket.put("k", value);
        for (const name of Object.values(streams)) {
          await following.caughtUp(name);
          assert.deepEqual(valuesIn(await momentOf(story.repository, name)), { k: value });
        }
      };
      await write("before");
      const config = { durable_name: "C", ack_policy: "explicit" };
      await session.api.request(`CONSUMER.DURABLE.CREATE.${streams.FREE}.C`, { stream_name: streams.FREE, config });
      await write("after");
      assert.deepEqual((await following.snapshot()).snapshot.unexpected, []);
      await write("last");
      assert.deepEqual(
        following.events.filter(({ kind }) => kind !== "following"),
        [],
      );
    });
  }

  for (const version of testedVersions(["2.15"], "2.10")) {
    it(
      `${version}: works through a leaf node whose payloads are small, and never cuts its connection`,
      widens,
      async () => {
        await using pair = await startLeafPair(version, 64 * 1024);
        await inTemporaryDirectory(async (directory) => {
          const repository = await Repository.init(new DiskStore(directory), undefined);
          const { connection: nc } = pair.atHub.api;
          await createStream(nc, { name: "S", subjects: ["S"] });
          const bucket = await RawBucket.create(nc, "B");
          await bucket.put("first", "kept");
          await using following = await Following.start(repository, pair.atLeaf);
          const payload = "x".repeat(40_000);
          await publishAll(
            nc,
            Array.from({ length: 50 }, () => ({ subject: "S", payload })),
          );
          // The list of deleted sequences outgrows the leaf's payloads.
          await publishAll(
            nc,
            Array.from({ length: 20_000 }, (_, at) => ({ subject: "$KV.B.k", payload: `${at}` })),
          );
          await eventually(async () => {
            assert.deepEqual(valuesIn(await momentOf(repository, "KV_B")), { first: "kept", k: "19999" });
            assert.equal((await momentOf(repository, "S")).messages.length, 50);
          }, 500);
          await sleep(2_000);
          assert.deepEqual([await pair.cuts(), following.events.filter(({ kind }) => kind !== "following")], [0, []]);
        });
      },
    );
  }

  for (const isKilled of testedCases([true], false)) {
    it(`a recovery restores the followed messages of a lost server, ${isKilled ? "after a kill of" : "beside"} the follower`, async (t) => {
      await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
      const repository = await Repository.init(new DiskStore(join(on.directory, "repository")), undefined);
      const where = ["-r", repository.store.address, "--server", on.cluster.node("n1").url];
      await on.fillOneOn("n4", "LOG");
      const follower = startRelight(on.directory, ["backup", "--follow", ...where]);
      t.after(() => follower.child.kill("SIGKILL"));
      const has = (last: number): Promise<void> =>
        eventually(async () => assert.equal((await stateOf(repository, "LOG")).entry.lastSequence, last), 200);
      await has(400);
      await publishAll(
        on.nc,
        Array.from({ length: 100 }, (_, at) => ({ subject: "log.a", payload: `${at}` })),
      );
      await has(500);
      assert.equal((await repository.snapshots()).length, 1);
      const [before] = await on.contents("LOG");
      if (isKilled) follower.child.kill("SIGKILL");
      await on.cluster.wipe("n4");
      await on.reconnect();
      await on.elected();

      const system = ["--system-user", "sys", "--system-password", "sys", "--yes"];
      const run = await runRelight(on.directory, ["cluster", "apply", "--gone", "n4", ...where, ...system]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      assert.deepEqual((await on.contents("LOG"))[0]?.messages, before?.messages);
      if (!isKilled) {
        await publishAll(on.nc, [{ subject: "log.a", payload: "later" }]);
        await has(501);
      }
      assert.match((await runRelight(on.directory, ["undo", ...where])).stdout, /Nothing to undo/);
    });
  }
});
