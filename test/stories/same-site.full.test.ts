import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { runRelight } from "../support/relight-process.ts";
import { numbered, read, SharedRepository, withConnection, write } from "../support/sites.ts";

const real = numbered("real", 20);

describe("a cluster stays the same site", () => {
  for (const version of ["2.10", "2.15"]) {
    it(`ST-11: ${version}: if each backup meets another server, while a stream is lost and restored by hand`, async () => {
      await using shared = await SharedRepository.start();
      await using cluster = await LocalCluster.start({ version });
      const [first, second, third] = cluster.servers;
      await write(cluster.url, real, "ORDERS", 3);
      const copy = `${shared.directory}/orders`;
      const byHand = async (...words: readonly string[]): Promise<void> =>
        assert.equal((await runRelight(shared.directory, [...words, "-s", cluster.url])).code, 0);
      await byHand("stream", "backup", "ORDERS", copy);
      assert.equal(await shared.backUp(first), "relight");
      await withConnection(cluster.url, (nc) => jsRequest(nc, "STREAM.DELETE.ORDERS"));
      await eventually(async () => assert.deepEqual(await read(second?.url ?? ""), []));
      assert.equal(await shared.backUp(second), "relight: vanished");
      await byHand("stream", "restore", copy);
      for (const server of [first, third, second, first]) assert.match(await shared.backUp(server), /^relight(?::|$)/);
      assert.deepEqual(new Set(await shared.sitesOfSnapshots()), new Set(["relight"]));
    });

    it(`ST-11: ${version}: through a total loss under its old name`, async () => {
      await using shared = await SharedRepository.start();
      // Started later, it could get a port of the old cluster, and would then be at the site's address.
      await using fresh = await LocalCluster.start({ version, prefix: "new" });
      {
        await using old = await LocalCluster.start({ version });
        await write(old.url, real, "ORDERS", 3);
        await shared.backUp(old);
      }
      await write(fresh.url, ["after the loss"], "ORDERS", 3);
      assert.equal(await shared.backUp(fresh.servers[0]), "relight-2 claims relight");
      await shared.ends(0, fresh.servers[2], "site move relight");
      assert.equal(await shared.backUp(fresh.servers[0]), "relight: created-anew");
      await shared.ends(0, fresh.servers[1], "undo ORDERS --yes");
      for (const server of fresh.servers) assert.equal(await shared.backUp(server), "relight");
      assert.deepEqual(await shared.stored("relight"), [...real, "after the loss"]);
    });
  }
});
