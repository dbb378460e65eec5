import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

it("SW-02: an undo that wakes up after a colleague has finished it doubles nothing", async () => {
  await using story = await RepositoryStory.start("2.15");
  for (const accident of ["PURGED", "ANEW"]) {
    const repository = await story.init(new DiskStore(story.server.path(accident)));
    const scene = await new UndoScene(accident, story.server.session, repository).create();
    const texts = await scene.publish(20);
    await scene.backUp();
    await (accident === "PURGED" ? purgeStream(scene.nc, accident) : scene.createAgain());
    texts.push(...(await scene.publish(5)));

    // The first run blocks the stream, and hears nothing more until the second one has ended.
    const { proxy, session } = await story.server.through({}, "120s");
    const asleep = Promise.withResolvers<void>();
    const { api } = session;
    const update = api.updateStream.bind(api);
    api.updateStream = async (config) => {
      api.updateStream = update;
      const info = await update(config);
      proxy.stall("toClient");
      asleep.resolve();
      await second;
      proxy.resume();
      return info;
    };
    const second = asleep.promise
      .then(() => scene.undo())
      .finally(() => scene.publish(1).then((last) => texts.push(...last)));
    const first = await new UndoScene(accident, session, repository).undo();

    assert.deepEqual([first.status, (await second).status], ["skipped", "restored"], JSON.stringify(first));
    texts.push(...(await scene.publish(1)));
    assert.deepEqual(await scene.texts(), texts);
    assert.deepEqual(await scene.accidents(), []);
  }
});
