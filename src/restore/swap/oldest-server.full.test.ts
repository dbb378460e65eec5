import assert from "node:assert/strict";
import { it } from "node:test";
import { askLeader } from "../../../test/support/ask-leader.ts";
import { inRepository } from "../../../test/support/kills/jobs.ts";
import { Stage } from "../../../test/support/kills/stage.ts";
import { StageHost } from "../../../test/support/kills/stage-host.ts";
import { StageStream } from "../../../test/support/kills/stage-streams.ts";
import { contentOf } from "../../../test/support/kills/task.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";

for (const storage of ["file", "memory"]) {
  it(`undoes and replaces a stream in ${storage} storage on 2.9, whose consumer has a filter`, async () => {
    await using stage = await Stage.create({ version: "2.9", size: 1 });
    await stage.found();
    const [host, nc] = [new StageHost(stage, "first"), await stage.connect()];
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
    await assertHas([...old, ...(await orders.publish("last", 1))]);
  });
}
