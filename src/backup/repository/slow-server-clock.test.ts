import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";

const hourMs = 3_600_000;

/** A queue with ten jobs and one backup. */
async function startQueue(clockLagMs: number): Promise<BackupScene> {
  const scene = await BackupScene.start({});
  scene.server.clockLagMs = clockLagMs;
  scene.server.create("S", { retention: "workqueue" });
  await scene.backUp();
  return scene;
}

describe("with a server clock that is behind the repository's", () => {
  it("a queue's purge pins the last backup before it", async () => {
    using scene = await startQueue(hourMs);
    scene.wait(2 * hourMs);
    for (let round = 0; round < 2; round++) {
      scene.server.publish("S", 10);
      await scene.backUp();
    }
    const { takenAt } = scene.entry();
    scene.server.purge("S");
    await scene.recordEvent("purge", { at: scene.server.now(), receivedAt: new Date().toISOString(), messages: 10 });
    assert.deepEqual(await scene.backUp(), ["APP/S messages-lost"]);
    assert.deepEqual(await scene.pins(), [takenAt]);
  });

  /** Workers have finished the newest jobs, by which a backup recognises the queue. */
  async function startWithUnmarkedJob(clockLagMs: number): Promise<BackupScene> {
    const scene = await startQueue(clockLagMs);
    scene.server.publish("S", 90);
    await scene.backUp();
    const marked = new Set((await scene.record()).marks.map(({ sequence }) => sequence));
    const queue = scene.server.stream("S");
    queue.messages = queue.messages.filter(({ seq }) => !marked.has(seq)).slice(-1);
    queue.delivered = 100;
    return scene;
  }

  it("a new job under a backed-up sequence shows a rollback", async () => {
    using scene = await startWithUnmarkedJob(hourMs);
    Object.assign(scene.server.stream("S").messages[0]!, { time: scene.server.now(), data: btoa("another") });
    assert.deepEqual(await scene.backUp(), ["APP/S went-back"]);
  });

  it("jobs from before the clock was set back are no rollback", async () => {
    using scene = await startQueue(0);
    scene.server.publish("S", 50);
    scene.server.clockLagMs = hourMs;
    scene.server.publish("S", 40);
    await scene.backUp();
    const marked = new Set((await scene.record()).marks.map(({ sequence }) => sequence));
    const queue = scene.server.stream("S");
    queue.messages = queue.messages.filter(({ seq }) => !marked.has(seq) && seq <= 60);
    queue.delivered = 100;
    assert.deepEqual(await scene.backUp(), []);
  });
});
