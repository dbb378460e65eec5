import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene, outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { releaseStreams } from "../../maintenance/release/release-stream.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import type { LossReport } from "../plan/loss-report.ts";

/** Backs up 5 messages, then 5 more. Then the stream is deleted, and the loss is accepted. */
async function afterRelease({ isRecreated = false } = {}) {
  const scene = new MergeScene();
  scene.server.create({ name: "OTHER", subjects: ["other"] });
  scene.publish(5);
  const first = await scene.backUp();
  if (isRecreated) scene.recreate();
  scene.publish(5);
  await scene.backUp();
  scene.server.streams.delete(scene.name);
  const last = await scene.backUp();
  await releaseStreams(scene.repository, ["APP/ORDERS"], { tool: "test" });
  return { scene, first, last };
}

async function restore(scene: MergeScene, { takenAt }: StreamEntry): Promise<LossReport> {
  const result = await scene.undo({ ifExists: "fail" }, { request: { purpose: "restore", at: new Date(takenAt) } });
  return (result.status === "restored" && result.lossReport) || assert.fail(outcomeText(result));
}

describe("the restore of an earlier backup after a deletion was accepted", () => {
  it("reports only the time after the last backup as unrecoverable, and says how to get the rest", async () => {
    const { scene, first, last } = await afterRelease();
    const { inNoBackup, onlyInBackup } = await restore(scene, first);
    assert.deepEqual(
      inNoBackup.map(({ from, until }) => [from, until]),
      [[last.takenAt, last.vanishedAt]],
    );
    assert.deepEqual(
      onlyInBackup.map(({ reason, isOpen, command }) => [reason, isOpen, command?.words.join(" ")]),
      [["later", false, `relight undo ORDERS --at ${last.takenAt}`]],
    );
    await scene.backUp();
    assert.deepEqual(await scene.openLosses(), []);
    await scene.undo({}, { request: { at: new Date(last.takenAt) } });
    assert.equal(scene.stream.texts.length, 10);
  });

  it("does not count the backups of a later stream with the same name", async () => {
    const { scene, first } = await afterRelease({ isRecreated: true });
    assert.equal((await restore(scene, first)).inNoBackup[0]?.from, first.takenAt);
  });
});
