import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";

it("MG-47: a merge changes nothing if the stream has got a copy while the plan was shown", async () => {
  await using story = await RepositoryStory.start("2.15");
  for (const append of [false, true]) {
    const scene = await new UndoScene(append ? "APPENDED" : "SWAPPED", story.server.session, story.repository).create();
    await scene.publish(5);
    await scene.backUp();
    await scene.createAgain();
    const live = await scene.publish(2);
    const agree = async (): Promise<boolean> => {
      await createStream(scene.nc, { name: `${scene.name}_COPY`, sources: [{ name: scene.name }] });
      return true;
    };
    const result = await scene.undo({ append, agree });
    assert.equal("error" in result && result.error.code, "PLAN_OUTDATED");
    assert.deepEqual(await scene.texts(), live);
    assert.deepEqual(
      (await scene.accidents()).map(({ kind }) => kind),
      ["created-anew"],
    );
    assert.equal((await scene.undo({ append })).status, "restored");
  }
});
