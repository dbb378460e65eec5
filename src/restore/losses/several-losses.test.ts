import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";

const mergeOfLatest = { request: { purpose: "merge" } } as const;
const onlySubjectA = { cut: { select: { subjects: ["orders.a"] } } };

/** A rollback takes m11 to m20, and new messages reuse their sequences. So the counters of the stream hide the loss. */
async function afterRollback() {
  const scene = new MergeScene();
  scene.publish(20);
  const beforeRollback = await scene.backUp();
  scene.stream.messages.splice(10);
  scene.stream.lastSequence = 10;
  scene.publish(15);
  return { scene, beforeRollback, afterRollback: await scene.backUp() };
}

/** The repository cannot be read when the job looks for the stream's losses. */
async function mergeWithoutCheck(scene: MergeScene, backup: StreamEntry): Promise<void> {
  const repository = scene.repository.through(scene.repository.store);
  scene.deniedReads = /./;
  const onTargets = (): void => {
    scene.deniedReads = undefined;
  };
  await scene.undo({}, { repository, sources: [scene.source(backup, { relation: "before" })], onTargets });
}

describe("RP-85: a rollback whose sequences were reused", () => {
  it("stays open after the merge of a later loss whose check could not read the repository", async () => {
    const { scene, beforeRollback, afterRollback: beforePurge } = await afterRollback();
    scene.stream.purge();
    await scene.backUp();
    await mergeWithoutCheck(scene, beforePurge);
    assert.equal(scene.stream.texts.length, 25);
    assert.deepEqual(await scene.openLosses(), [beforeRollback.takenAt]);
  });

  it("stays open after the restore of the last backup into a renamed account", async () => {
    const { scene, afterRollback: last } = await afterRollback();
    scene.server.streams.clear();
    scene.server.accountName = "RENAMED";
    // The old API object has cached the account's name.
    Object.assign(scene.server.session, { api: new JetStreamApi(scene.server.session.api.connection) });
    assert.equal(outcomeText(await scene.undo({ ifExists: "fail" }, { sources: [scene.source(last)] })), "restored");
    assert.deepEqual((await scene.restores())[0]?.fromAccountBackups, [last.takenAt]);
  });
});

describe("RP-85: a purge that follows an undo before any backup has seen its result", () => {
  it("is reported as open by a merge of only the last backup", async () => {
    const scene = new MergeScene();
    const first = scene.publish(10);
    await scene.backUp();
    scene.stream.purge();
    const second = scene.publish(5);
    await scene.backUp();
    // The backup that follows the undo fails.
    const onEvent = (): void => {
      if (scene.server.streams.get(scene.name)?.messages.length === 15) scene.deniedWrites = /^snapshots/;
    };
    await scene.undo({}, { onEvent });
    scene.deniedWrites = undefined;
    const last = await scene.lastBackup();
    scene.stream.purge();
    await scene.backUp();
    const { lossReport } = await scene.undo({}, { sources: [scene.source(last, { chosenAt: last.takenAt })] });
    assert.deepEqual(
      lossReport?.onlyInBackup.map(({ count, isOpen }) => [count, isOpen]),
      [[10, true]],
    );
    assert.deepEqual(scene.stream.texts, second);
    await scene.backUp();
    assert.notDeepEqual(await scene.openLosses(), []);
    await scene.undo();
    assert.deepEqual(scene.stream.texts, [...first, ...second]);
  });
});

/** Removes the jobs up to a sequence. A purge moves the consumer without deliveries, which proves it. */
function removeJobs({ stream }: MergeScene, upTo: number, { deliveries }: { readonly deliveries: number }): void {
  const earlierDeliveries = stream.consumers.get("worker")?.delivered.consumer_seq ?? 0;
  stream.purgeBelow(upTo + 1);
  const consumer = stream.setConsumer("worker", upTo);
  const position = { consumer_seq: earlierDeliveries + deliveries, stream_seq: upTo };
  stream.consumers.set("worker", { ...consumer, delivered: position, ack_floor: position });
}

async function purgeAfterBackup(scene: MergeScene) {
  const jobs = [...scene.publish(5, "orders.a"), ...scene.publish(5, "orders.b")];
  const backup = await scene.backUp();
  removeJobs(scene, scene.stream.lastSequence, { deliveries: 0 });
  await scene.backUp();
  return { jobs, backup };
}

function createQueue(config: Partial<StreamConfig> = {}): MergeScene {
  const scene = new MergeScene({ retention: "workqueue", ...config });
  scene.stream.setConsumer("worker", 0);
  return scene;
}

describe("RP-85: the purge of a work queue", () => {
  it("is restored in full after the partial undo of an earlier one, without the jobs that were finished", async () => {
    const scene = createQueue();
    const first = await purgeAfterBackup(scene);
    await scene.undo(onlySubjectA);
    removeJobs(scene, 2, { deliveries: 2 });
    const second = await purgeAfterBackup(scene);
    await scene.undo({}, mergeOfLatest);
    assert.deepEqual(scene.stream.texts, [...first.jobs.slice(2), ...second.jobs]);
    assert.deepEqual(await scene.openLosses(), []);
  });

  it("stays open for the jobs that a partial undo had no room for", async () => {
    const scene = createQueue({ max_msgs: 20 });
    const { jobs } = await purgeAfterBackup(scene);
    const newJobs = scene.publish(17);
    await scene.undo(onlySubjectA);
    scene.configure({ max_msgs: -1 });
    await scene.undo();
    assert.deepEqual(scene.stream.texts, [...jobs, ...newJobs]);
  });

  it("stays open for the jobs without room after a merge whose check could not read the repository", async () => {
    const scene = createQueue({ max_msgs: 20 });
    const { backup } = await purgeAfterBackup(scene);
    scene.publish(17);
    await mergeWithoutCheck(scene, backup);
    assert.equal(scene.stream.texts.length, 20);
    assert.deepEqual(await scene.openLosses(), [backup.takenAt]);
  });

  it("is reported as open by a merge that takes its jobs for finished", async () => {
    const scene = createQueue();
    const { backup } = await purgeAfterBackup(scene);
    await purgeAfterBackup(scene);
    await scene.undo({ cut: { select: { subjects: ["orders.>"], firstSequence: 11 } } });
    const { lossReport } = await scene.undo({}, { sources: [scene.source(backup, { chosenAt: backup.takenAt })] });
    assert.deepEqual(
      lossReport?.onlyInBackup.map(({ reason, count, isOpen }) => [reason, count, isOpen]),
      [["missing", 10, true]],
    );
  });
});
