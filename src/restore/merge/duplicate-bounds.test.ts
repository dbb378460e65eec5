import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { CopiedOrders, numbered } from "../../../test/support/copied-orders.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases, testedVersions } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { mergePlanLines } from "./report/merge-report.ts";
import { block } from "./report/plan-lines.ts";

// From 2.15 on, a source skips renumbered messages that it has already copied.
for (const version of testedVersions(["2.14"], "2.11")) {
  describe(`the duplicates that a merge announces on ${version}`, () => {
    let site: CopiedOrders;
    before(async () => {
      site = await CopiedOrders.start(version);
    });
    after(() => site[Symbol.asyncDispose]());

    async function streamWithWorker(name: string): Promise<UndoScene> {
      const scene = await new UndoScene(name, site.session, site.repository).create();
      await createConsumer(scene.nc, name, { durable_name: "worker" });
      return scene;
    }

    /** Returns the snapshot's id. */
    async function backUp(stream: string): Promise<string> {
      const { snapshot } = await backupToRepository(site.repository, site.session, { tool: "test", streams: [stream] });
      return snapshot.id;
    }

    for (const append of testedCases([false], true)) {
      it(`MG-59: include acknowledged messages after a rollback and ${append ? "an append" : "a swap"}`, async () => {
        const scene = await streamWithWorker(append ? "APPENDED" : "SWAPPED");
        await scene.publish(6);
        await scene.consume("worker", 2);
        const early = await backUp(scene.name);
        await scene.publish(20);
        const received = await scene.consume("worker", 15);
        const late = await backUp(scene.name);
        received.push(...(await scene.consume("worker", 9)));
        await site.restored(scene.name, { snapshot: early });
        await scene.publish(3);

        const options = { snapshot: late, ifExists: "merge", repository: site.repository, append } as const;
        const result = await site.restored(scene.name, options);
        const duplicates = (await scene.consumeAll("worker", 27)).filter((text) => received.includes(text));
        assert.equal(duplicates.length, 24);
        assert.match(
          block(mergePlanLines(result.plan, mergeOf(result))),
          /Up to 24 messages may be delivered twice\.\n.*rolled back or recreated/,
        );
      });
    }

    it("MG-59: do not trust the delivery count of a recreated consumer", async () => {
      const scene = await streamWithWorker("PURGED");
      await scene.publish(10);
      await scene.backUp();
      const received = await scene.consume("worker", 10);
      await purgeStream(scene.nc, scene.name);
      await scene.session.api.request("CONSUMER.DELETE.PURGED.worker");
      await createConsumer(scene.nc, scene.name, { durable_name: "worker" });

      const result = await site.restored(scene.name, { ifExists: "merge", repository: site.repository });
      assert.deepEqual(await scene.consumeAll("worker", 10), received);
      assert.match(
        block(mergePlanLines(result.plan, mergeOf(result))),
        /Up to 10 messages may be delivered twice.*More duplicates are possible/s,
      );
    });

    it("MG-59: do not trust the creation time that a swap has given a recreated consumer", async () => {
      const scene = await streamWithWorker("SWAPPED_TWICE");
      await scene.publish(10);
      const early = await backUp(scene.name);
      const received = await scene.consume("worker", 10);
      await purgeStream(scene.nc, scene.name);
      await scene.session.api.request("CONSUMER.DELETE.SWAPPED_TWICE.worker");
      await createConsumer(scene.nc, scene.name, { durable_name: "worker" });
      const later = await scene.publish(2);
      const late = await backUp(scene.name);
      await purgeStream(scene.nc, scene.name);
      const merge = { ifExists: "merge", repository: site.repository } as const;
      await site.restored(scene.name, { ...merge, snapshot: late });

      const result = await site.restored(scene.name, { ...merge, snapshot: early });
      assert.deepEqual(await scene.consumeAll("worker", 12), [...received, ...later]);
      assert.match(block(mergePlanLines(result.plan, mergeOf(result))), /Up to 12 messages may be delivered twice/);
    });

    it("MG-60: include an aggregate stream that the same run leaves as it is", async () => {
      const added = numbered("new", 5);
      await site.create("ORIGIN");
      await site.publish("ORIGIN.a", numbered("old", 3));
      await backUp("ORIGIN");
      await site.session.api.deleteStream("ORIGIN");
      await site.create("ORIGIN");
      await site.create("ALL", { sources: [{ name: "ORIGIN" }] });
      const options = { ifExists: "merge", repository: site.repository } as const;
      const warningsOfOrigin = async (): Promise<string> => {
        const [result] = await site.restore(["ORIGIN"], { ...options, dryRun: true });
        return result?.plan?.warnings.join("\n") ?? "";
      };
      assert.match(await warningsOfOrigin(), /duplicates are possible in ALL if newer messages/);

      await site.publish("ORIGIN.a", added);
      await site.holds("ALL", added);
      assert.match(await warningsOfOrigin(), /prevents this only for streams that were also recreated/);

      await backUp("ALL");
      const results = await site.restore(["ORIGIN", "ALL"], options);
      const warnings = results.find(({ stream }) => stream === "ORIGIN")?.plan?.warnings.join("\n") ?? "";
      assert.match(warnings, /"ALL".* store some messages twice/);
      assert.doesNotMatch(warnings, /in one run/);
      await site.publish("ORIGIN.a", ["later"]);
      await site.holds("ALL", [...added, ...added, "later"]);
    });
  });
}
