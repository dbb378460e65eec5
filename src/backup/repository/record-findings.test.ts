import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";

/** The consumer of S has not received its 100 messages, and the first three are removed after a backup. */
async function startWithRemoval(): Promise<BackupScene> {
  const scene = await BackupScene.start();
  scene.server.publish("S", 90);
  await scene.backUp();
  scene.server.purge("S", 3);
  return scene;
}

const counts = (scene: BackupScene): readonly number[] =>
  (scene.entry().findings ?? []).flatMap((finding) => (finding.kind === "removal" ? finding.count : []));

describe("RP-123: a small removal", () => {
  it("is no loss, pins nothing, and lasts through unchanged and incremental backups", async () => {
    using scene = await startWithRemoval();
    assert.deepEqual(await scene.backUp(), []);
    await scene.backUp();
    scene.server.publish("S", 1);
    await scene.backUp();
    assert.deepEqual([counts(scene), await scene.pins()], [[3], []]);
  });

  it("is not recorded if purges are expected", async () => {
    using scene = await startWithRemoval();
    await scene.backUp({ expectPurges: ["S"] });
    assert.deepEqual(counts(scene), []);
  });

  it("ends with a release", async () => {
    using scene = await startWithRemoval();
    await scene.backUp();
    assert.equal((await releaseStream(scene.repository, "S", { tool: "test" })).removed, 3);
    await scene.backUp();
    assert.deepEqual(counts(scene), []);
  });

  it("ends when no backup has its messages", async () => {
    using scene = await startWithRemoval();
    const earlier = await scene.repository.snapshots();
    await scene.backUp();
    const removeSnapshot = ({ id }: { readonly id: string }) => scene.store.delete(`snapshots/${id}`);
    await removeSnapshot(earlier.at(-1)!);
    await scene.backUp();
    assert.deepEqual(counts(scene), [3], "the first backup has them too");
    await removeSnapshot(earlier[0]!);
    await scene.backUp();
    assert.deepEqual(counts(scene), []);
  });

  it("ends when the only older backup is of the stream's predecessor", async () => {
    using scene = await BackupScene.start();
    scene.server.create("S");
    scene.server.publish("S", 90);
    await scene.backUp();
    const withMessages = (await scene.repository.snapshots()).at(-1)!;
    scene.server.purge("S", 3);
    await scene.backUp();
    assert.deepEqual(counts(scene), [3]);
    await scene.store.delete(`snapshots/${withMessages.id}`);
    await scene.backUp();
    assert.deepEqual(counts(scene), []);
  });
});
