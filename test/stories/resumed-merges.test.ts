import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { Published } from "../support/kills/run-watched.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { UndoStage } from "../support/undo-stage.ts";

describe("a resumed merge", () => {
  let stage: UndoStage;
  before(async () => {
    stage = await UndoStage.start({ version: "2.15" });
  });
  after(() => stage[Symbol.asyncDispose]());

  /** Matches the request that opens the rebuilt stream. */
  function opening(name: string): (published: Published) => boolean {
    let isDeleted = false;
    return ({ subject, text }) => {
      isDeleted ||= subject === `$JS.API.STREAM.DELETE.${name}`;
      return isDeleted && subject === `$JS.API.STREAM.UPDATE.${name}` && text.includes(`"subjects":["${name}.>"`);
    };
  }

  it("records what the killed run has restored, which explains its consumers' positions", async () => {
    await stage.create("ORDERS");
    await createConsumer(stage.nc, "ORDERS", { durable_name: "worker" });
    await stage.publish("ORDERS.a", "old", 5);
    await stage.expect(0, "backup", "ORDERS");
    await purgeStream(stage.nc, "ORDERS");
    await stage.kill(opening("ORDERS"), "undo", "ORDERS", "--yes");
    assert.doesNotMatch(await stage.expect(0, "undo", "ORDERS", "--yes"), /rolled back/);
    assert.match(await stage.expect(0, "log"), /5 messages merged/);
  });

  /** Purges five jobs that a directory has, and three others. Returns the output of the run after the kill. */
  async function resume(name: string, isLast: (published: Published) => boolean | "before"): Promise<string> {
    await stage.create(name, { retention: "workqueue" });
    await createConsumer(stage.nc, name, { durable_name: "worker" });
    const backedUp = await stage.publish(`${name}.a`, "old", 5);
    await stage.expect(0, "stream", "backup", name, stage.path(name));
    await stage.publish(`${name}.a`, "unsaved", 3);
    await purgeStream(stage.nc, name);
    const merge = ["stream", "restore", stage.path(name), "--if-exists", "merge", "--yes", "--no-append"];
    await stage.kill(isLast, ...merge);
    const output = await stage.expect(0, ...merge);
    assert.deepEqual(await stage.texts(name), backedUp);
    return output.replaceAll(/\s+/g, " ");
  }

  it("reports the jobs after a queue's backup as unknown, once the queue is rebuilt", async () => {
    const output = await resume("REBUILT", opening("REBUILT"));
    assert.match(output, /REBUILT: messages written between the backup and the loss, if any, cannot be restored/);
  });

  it("does not count them from the saved queue", widens, async () => {
    const output = await resume("SAVED", ({ subject }) => subject === "$JS.API.STREAM.DELETE.SAVED" && "before");
    assert.match(output, /SAVED: messages written between the backup and the loss, if any, cannot be restored/);
  });
});
