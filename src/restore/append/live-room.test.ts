import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { admit } from "./live-room.ts";

describe("an append to a stream that changes while the plan is shown", () => {
  let story: RepositoryStory;
  before(async () => {
    story = await RepositoryStory.start("2.15", {
      config: 'mappings { "MAPPED.a": "MAPPED.b", "MAPPED.in": "MAPPED.a" }',
    });
  });
  after(() => story[Symbol.asyncDispose]());
  const sceneOf = (name: string): UndoScene => new UndoScene(name, story.server.session, story.repository);

  for (const [limit, most] of Object.entries({ max_msgs: 100, max_msgs_per_subject: 50, max_bytes: 22_000 })) {
    it(`MG-50: pushes no live message beyond ${limit}, and saves those first`, async () => {
      const scene = await sceneOf(limit).create({ [limit]: most });
      await scene.publish(80);
      await scene.backUp();
      await purgeStream(scene.nc, scene.name);
      let live: readonly string[] = [];
      const agree = async (): Promise<boolean> => {
        live = await scene.publish(limit === "max_bytes" ? 300 : 60);
        return true;
      };
      const result = await scene.undo({ append: true, agree });
      assert.equal("error" in result && result.error.code, "NO_ROOM_LEFT");
      const texts = await scene.texts();
      assert.deepEqual(texts.slice(0, live.length), live);
      assert.ok(texts.length > live.length);
      const saved = await story.restored({ streams: [scene.name], withSafety: true });
      assert.equal(saved.messages.length, live.length);
    });
  }

  it("MG-50: stops after the first message if the account maps its subject", async () => {
    const scene = await sceneOf("MAPPED").create();
    for (const text of ["1", "2", "3"]) await scene.nc.request("MAPPED.in", text);
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    const result = await scene.undo({ append: true });
    assert.match("error" in result ? result.error.message : "", /the account maps MAPPED\.a/);
    assert.deepEqual(await scene.texts(), ["1"]);
  });
});

it("MG-50: busy subjects take no room from empty ones", () => {
  const held = { messages: 500, bytes: 50_000, bySubject: new Map([["full", 5]]) };
  const items = [{ subject: "full" }, { subject: "empty" }];
  const { now } = admit({ name: "S", max_msgs_per_subject: 5 }, held, items, { sizeOf: () => 100, reserve: 200 });
  assert.deepEqual(now, [{ subject: "empty" }]);
});
