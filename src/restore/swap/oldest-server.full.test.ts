import assert from "node:assert/strict";
import { it } from "node:test";
import { askLeader } from "../../../test/support/ask-leader.ts";
import { inRepository } from "../../../test/support/kills/jobs.ts";
import { Stage } from "../../../test/support/kills/stage.ts";
import { StageHost } from "../../../test/support/kills/stage-host.ts";
import { StageStream } from "../../../test/support/kills/stage-streams.ts";
import { contentOf } from "../../../test/support/kills/task.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoStage } from "../../../test/support/undo-stage.ts";

for (const storage of ["file", "memory"]) {
  it(`undoes and replaces a stream in ${storage} storage on 2.9, whose consumer has a filter`, async () => {
    await using stage = await Stage.create({ version: "2.9", size: 1 });
    await stage.found();
    const host = new StageHost(stage, "first");
    const nc = await stage.connect();
    const orders = new StageStream(stage, "ORDERS", { storage });
    const { messages: old } = await orders.fill();
    await createConsumer(nc, "ORDERS", { durable_name: "filtered", filter_subject: "ORDERS.a" });
    await host.succeed(`init --no-encryption ${inRepository}`);
    await host.succeed(`backup ${inRepository}`);
    const assertHas = async (expected: readonly string[]): Promise<void> => {
      const { info, messages } = await askLeader(nc, "ORDERS");
      assert.deepEqual([messages.map(contentOf), info.state.consumer_count], [expected, 2]);
    };

    await purgeStream(nc, "ORDERS");
    const newer = await orders.publish("new", 2);
    await host.succeed(`undo ORDERS --yes ${inRepository}`);
    await assertHas([...old, ...newer, ...(await orders.publish("later", 1))]);

    await host.succeed(`restore latest ${inRepository} --if-exists replace --safety-dir {stage}/safety`);
    // The undo has ended with a backup.
    await assertHas([...old, ...newer, ...(await orders.publish("last", 1))]);
  });
}

it("finishes an undo on 2.9 that was killed while a temporary stream held the subjects", async () => {
  await using stage = await UndoStage.start({ version: "2.9" });
  await stage.create("S");
  await stage.publish("S.a", "old", 5);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "S");
  await stage.kill(({ subject }) => subject === "$JS.API.STREAM.DELETE.S", "undo", "S", "--yes");

  await stage.expect(0, "undo", "S", "--yes");
  assert.deepEqual([(await stage.info("S")).state.messages, await stage.streamNames()], [5, ["S"]]);
});
