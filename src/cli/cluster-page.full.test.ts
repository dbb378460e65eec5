import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { PageClient } from "../../test/support/page-client.ts";
import { RecoveryCluster } from "../../test/support/recovery-cluster.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import type { ClusterDocument, JobDocument } from "../web/server/api.ts";

describe("a recovery on the page", () => {
  it("gives up a server whose name was typed, and brings its streams back from the repository", async () => {
    await using on = await RecoveryCluster.start({ version: "2.15", size: 4 });
    process.env.XDG_STATE_HOME = on.at("state");
    const [victim = ""] = await on.fillReplicated("ORDERS", 3);
    await on.fillOneOn(victim, "ONE");
    const repository = await Repository.init(new DiskStore(on.at("repository")), undefined);
    await backupToRepository(repository, on.session, { tool: "test" });
    const before = await on.contents("ORDERS", "ONE");
    const openCluster = async () => {
      const { session, system } = on;
      return { session, account: session.api, others: [], system, [Symbol.asyncDispose]: async () => {} };
    };
    await using page = await PageClient.open(repository, { openCluster }, ["recover"]);

    // This probe is also what is remembered of the streams on the server.
    const well = await page.get<ClusterDocument>("/api/cluster");
    assert.deepEqual([well.plan, well.steps, well.servers.length], [null, [], 4]);
    await page.get("/api/cluster?gone=n9", 400);

    await on.cluster.wipe(victim);
    await on.reconnect();
    await on.elected("ORDERS");
    const { plan, confirm, command } = await eventually(async () => {
      const found = await page.get<ClusterDocument>(`/api/cluster?gone=${victim}`);
      assert.ok(found.steps.some(({ text }) => text.startsWith("Restore APP/ONE from the backup at")));
      return found;
    });
    assert.deepEqual(confirm, [victim]);
    assert.match(command, /^relight cluster apply --gone n\d -r /);
    await page.post("/api/recover", { plan, confirm: ["n9"] }, 400);
    const job = await page.ended(await page.post<JobDocument>("/api/recover", { plan, confirm }));
    assert.equal(job.state, "done", JSON.stringify(job));

    const after = await on.contents("ORDERS", "ONE");
    for (const [index, stream] of before.entries()) {
      assertSameStream(stream, after[index] ?? assert.fail(), { rolledBackToAckFloor: stream.name === "ONE" });
    }
  });
});
