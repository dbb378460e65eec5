import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { sameMomentMs } from "../../src/jetstream/server-times.ts";
import { eventually } from "../support/eventually.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

for (const version of ["2.10", "2.15"]) {
  it(`an R1 queue on ${version} loses its disk, and finishes as many new jobs as its backup has`, widens, async () => {
    await using stage = await UndoStage.start({ version, size: 3 });
    const { nc } = stage;
    await createStream(nc, { name: "JOBS", subjects: ["JOBS.>"], retention: "workqueue" }, { replicas: 1 });
    await createConsumer(nc, "JOBS", { durable_name: "worker" });
    const backedUp = await stage.publish("JOBS.a", "old", 5);
    await stage.expect(0, "backup");

    const { cluster } = await stage.info("JOBS");
    const host = stage.servers.find(({ name }) => name === cluster?.leader) ?? assert.fail();
    await host.kill();
    await rm(host.storeDirectory, { recursive: true });
    await sleep(sameMomentMs);
    await host.launch();
    await eventually(async () => assert.equal((await stage.info("JOBS")).state.consumer_count, 1));
    await stage.publish("JOBS.a", "new", 5);
    await answer(nc, await eventually(() => fetchMessages(nc, "JOBS", "worker", 5)));
    await eventually(async () => assert.equal((await stage.info("JOBS")).state.messages, 0));

    assert.match(await stage.expect(16, "backup"), /sequence 5 of "JOBS" has changed/);
    await stage.expect(0, "undo", "JOBS", "--yes");
    const jobs = await fetchMessages(nc, "JOBS", "worker", 5);
    assert.deepEqual(
      jobs.map(({ payload }) => Buffer.from(payload).toString()),
      backedUp,
    );
  });
}
