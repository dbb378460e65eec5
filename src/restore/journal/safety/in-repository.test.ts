import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BackupScene } from "../../../../test/support/backup-scene.ts";
import { MergeScene } from "../../../../test/support/memory-jetstream/merge-scene.ts";
import { inRepository } from "./in-repository.ts";
import type { SavedStream } from "./saved-stream.ts";

async function save({ server, repository }: BackupScene, earlier?: SavedStream): Promise<SavedStream> {
  const store = inRepository(server.session, { repository, tool: "test" });
  return (await store.save({}, [server.streamInfo("S")], { earlier }))[0]!;
}

/** Backs up one new message, and corrupts its payload. Records and indexes stay readable. */
async function addCorruptMessage(scene: BackupScene): Promise<void> {
  scene.server.publish("S", 1);
  await scene.backUp();
  await scene.corruptPack((await scene.record()).segments.at(-1)!.pack);
}

describe("the read-back of a safety snapshot", () => {
  it("reports what the snapshot contains", async () => {
    const scene = new MergeScene();
    scene.publish(10);
    scene.stream.remove(1, 2, 10);
    const store = inRepository(scene.server.session, { repository: scene.repository, tool: "test" });
    const [saved] = await store.save({}, [scene.stream.info()], {});
    const { messages, lastSequence, streamLastSequence, lastTime } = saved!;
    assert.deepEqual([messages, lastSequence, streamLastSequence], [7, 9, 10]);
    // A server keeps the time of the last message when that is deleted.
    assert.equal(Date.parse(lastTime!), Number(scene.stream.lastTime / 1_000_000n));
  });

  it("fails for a corrupt message, unless an earlier safety snapshot has verified that sequence", async () => {
    // A failed read records the damage, and the next snapshot stores the message again. So each case has its own scene.
    const saveAfter = async (earlier: Partial<SavedStream> | undefined): Promise<SavedStream> => {
      using scene = await BackupScene.start();
      const upTo10 = await save(scene);
      await addCorruptMessage(scene);
      return await save(scene, earlier && { ...upTo10, ...earlier });
    };
    const upTo11 = { streamLastSequence: 11 };
    const inDirectory = { ...upTo11, entry: undefined };
    for (const earlier of [undefined, {}, inDirectory])
      await assert.rejects(saveAfter(earlier), { code: "REPOSITORY_DAMAGED" });
    assert.equal((await saveAfter(upTo11)).messages, 11);
  });
});
