import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import type { StreamConfig, StreamState } from "../../jetstream/api-types.ts";
import { lossBetween } from "./loss-between.ts";
import { isRefilledQueue } from "./refilled-queue.ts";

async function backUpTenJobs(): Promise<BackupScene> {
  const scene = await BackupScene.start({ S: { retention: "workqueue" } }, "east");
  scene.server.publish("S", 10);
  await scene.backUp();
  return scene;
}

describe("an empty queue whose last sequence has a later time than in its backup", () => {
  it("has lost its jobs, unless replication or a restore can have set that time", async () => {
    using scene = await backUpTenJobs();
    const record = await scene.record();
    const queueWith = (state: Partial<StreamState> = {}, config: Partial<StreamConfig> = {}) => ({
      created: record.created,
      config: { ...record.config, ...config },
      state: { ...record.state, messages: 0, first_seq: 11, last_ts: new Date().toISOString(), ...state },
    });
    const lossOf = (isRestored: boolean) =>
      lossBetween(record, { info: queueWith(), live: undefined, at: record.takenAt, isRestored });
    assert.deepEqual([lossOf(false), lossOf(true)], ["went-back", undefined]);

    const unproven = [
      queueWith({ last_ts: record.state.last_ts }),
      queueWith({ last_ts: "0001-01-01T00:00:00Z" }),
      queueWith({ last_seq: 11 }),
      queueWith({ messages: 1 }),
      queueWith({}, { num_replicas: 3 }),
      queueWith({}, { retention: "limits" }),
    ];
    for (const queue of unproven) assert.equal(isRefilledQueue(record, queue), false, JSON.stringify(queue));
    assert.equal(isRefilledQueue({ ...record, live: record.live.upTo(9) }, queueWith()), false);
  });
});
