import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { CopiedOrders } from "../../../../test/support/copied-orders.ts";
import { type Delivery, fetchAvailable, fetchMessages } from "../../../../test/support/pull.ts";
import { readConsumer } from "../../../../test/support/read-consumers.ts";
import { createConsumer } from "../../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../../test/support/undo-scene.ts";
import type { StreamRestoreResult } from "../../job/restore-result.ts";

const countWarnings = ({ plan }: StreamRestoreResult): number =>
  plan?.warnings.filter((text) => /consumer "worker" may be delivered early/.test(text)).length ?? 0;

for (const version of testedVersions(["2.12"], "2.10", "2.14")) {
  describe(`postponed jobs on ${version}`, () => {
    let site: CopiedOrders;
    before(async () => {
      site = await CopiedOrders.start(version);
    });
    after(() => site[Symbol.asyncDispose]());

    /** A work queue of four jobs, of which the worker has the first three in progress. */
    async function busyQueue(name: string, config = {}): Promise<[UndoScene, Delivery[]]> {
      const scene = new UndoScene(name, site.session, site.repository);
      await scene.create({ retention: "workqueue", ...config });
      await createConsumer(scene.nc, name, { durable_name: "worker", ack_wait: 600e9 });
      await scene.publish(4);
      return [scene, await fetchMessages(scene.nc, name, "worker", 3)];
    }

    const postpone = ({ nc }: UndoScene, job: Delivery | undefined, seconds: number) =>
      nc.request(job?.reply ?? assert.fail(), `-NAK {"delay": ${seconds * 1e9}}`, { timeout: 30_000 });

    it("MG-62: keep their time and count through an undo, although a NAK changes no counter", async () => {
      const [scene, jobs] = await busyQueue("PURGED");
      await scene.nc.request(jobs[2]?.reply ?? assert.fail(), "-NAK");
      const [retry] = await fetchMessages(scene.nc, scene.name, "worker", 1);
      await scene.backUp();
      await scene.session.api.request("STREAM.PURGE.PURGED", { filter: "PURGED.b" });
      await scene.backUp();
      await postpone(scene, retry, 2);

      const result = await scene.undo();
      assert.equal(mergeOf(result).returning.messages, 2);
      assert.equal(countWarnings(result), 0);
      const deliveries = await fetchMessages(scene.nc, scene.name, "worker", 3);
      assert.deepEqual(deliveries.map(({ sequence, tries }) => `${sequence} try ${tries}`).sort(), [
        "2 try 2",
        "3 try 3",
        "4 try 1",
      ]);
      assert.deepEqual(await fetchAvailable(scene.nc, scene.name, "worker", 4), []);
    });

    it("MG-62: keep the time of the last backup through the merge of a lost stream", async () => {
      const [scene, [first, second]] = await busyQueue("LOST");
      await scene.backUp();
      await postpone(scene, first, 3_600);
      await postpone(scene, second, 1);
      await scene.backUp();
      await scene.session.api.deleteStream(scene.name);

      assert.equal(countWarnings(await scene.mergeLatest()), 0);
      const deliveries = await fetchMessages(scene.nc, scene.name, "worker", 2);
      assert.deepEqual(deliveries.map(({ sequence }) => sequence).sort(), [2, 4]);
      assert.deepEqual(await fetchAvailable(scene.nc, scene.name, "worker", 4), []);
      assert.equal((await readConsumer(scene.nc, scene.name, "worker")).num_ack_pending, 4);
    });

    it("MG-63: are announced once by each plan that cannot keep their timers", async () => {
      const [scene] = await busyQueue("MEMORY", { storage: "memory" });
      await scene.backUp();
      await scene.session.api.request("STREAM.PURGE.MEMORY", { filter: "MEMORY.b" });
      assert.equal(countWarnings(await scene.mergeLatest({ dryRun: true, evenIfConsumed: true })), 1);
      await scene.session.api.deleteStream(scene.name);
      assert.equal(countWarnings(await scene.mergeLatest({ dryRun: true })), 1);
      assert.equal(countWarnings(await scene.mergeLatest({ dryRun: true, ifExists: "fail" })), 1);
    });

    it("MG-63: are announced by the plan of an append and of a rewind", async () => {
      const [scene, [first]] = await busyQueue("RECREATED");
      await postpone(scene, first, 3_600);
      await scene.backUp();
      await scene.createAgain({ retention: "workqueue" });
      await scene.publish(1);
      const appended = await scene.mergeLatest({ dryRun: true });
      assert.deepEqual([appended.plan?.merge?.way, countWarnings(appended)], ["append", 1]);

      const [ordered] = await busyQueue("ORDERED");
      await ordered.backUp();
      await ordered.session.api.request("STREAM.PURGE.ORDERED", { filter: "ORDERED.b" });
      assert.equal(
        countWarnings(await ordered.mergeLatest({ dryRun: true, evenIfConsumed: true, keepOrder: true })),
        1,
      );
    });
  });
}
