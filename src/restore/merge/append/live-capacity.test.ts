import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../../../test/support/eventually.ts";
import { jsRequest } from "../../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../../../test/support/stream-setup.ts";
import { isLong, widens } from "../../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../../test/support/undo-scene.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { admit } from "./live-capacity.ts";

describe("an append to a stream that changes while the plan is shown", () => {
  let story: RepositoryStory;
  before(async () => {
    story = await RepositoryStory.start("2.15", {
      config: 'mappings { "MAPPED.a": "MAPPED.b", "MAPPED.in": "MAPPED.a" }',
    });
  });
  after(() => story[Symbol.asyncDispose]());
  const sceneOf = (name: string): UndoScene => new UndoScene(name, story.server.session, story.repository);

  it("MG-50: an interest stream gets nothing once a consumer that the plan has named is gone", widens, async () => {
    const scene = await sceneOf("WANTED").create({ retention: "interest" });
    await createConsumer(scene.nc, "WANTED", { durable_name: "work" });
    await scene.publish(5);
    await scene.backUp();
    await purgeStream(scene.nc, "WANTED");
    const agree = async (): Promise<boolean> => Boolean(await jsRequest(scene.nc, "CONSUMER.DELETE.WANTED.work"));
    const result = await scene.undo({ append: true, agree });
    assert.equal("error" in result && result.error.code, "RESTORE_REFUSED");
    assert.equal((await story.server.session.api.streamInfo("WANTED")).state.last_seq, 5);
  });

  for (const [limit, most] of Object.entries({ max_msgs: 20, max_bytes: 900 }).slice(0, isLong ? undefined : 1)) {
    it(`MG-50: a swap pushes no live message beyond ${limit} either`, async () => {
      const name = `swap_${limit}`;
      const scene = await sceneOf(name).create({ [limit]: most });
      const publish = async (subject: string, count: number): Promise<readonly string[]> => {
        const texts = Array.from({ length: count }, (_, n) => `${subject}${n}`);
        for (const text of texts) await scene.nc.request(`${name}.${subject}`, text);
        return texts;
      };
      const live = [...(await publish("a", 8))];
      await publish("b", 8);
      await scene.backUp();
      await jsRequest(scene.nc, `STREAM.PURGE.${name}`, { filter: `${name}.b` });
      const agree = async (): Promise<boolean> => live.push(...(await publish("c", 8))) > 0;
      assert.equal((await scene.undo({ agree })).status, "restored");
      const { b: back = [], stayed } = Object.groupBy(await scene.texts(), (text) =>
        text[0] === "b" ? "b" : "stayed",
      );
      assert.deepEqual(stayed, live);
      assert.ok(back.length > 0 && back.length < 8);
    });
  }

  for (const [limit, most] of Object.entries({ max_msgs: 100, max_msgs_per_subject: 50, max_bytes: 22_000 }).slice(
    0,
    isLong ? undefined : 1,
  )) {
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

  it("MG-50: names a copy that it has filled before it stopped", widens, async () => {
    const scene = await sceneOf("HALF").create({ max_msgs: 100 });
    await scene.publish(80);
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    await jsRequest(scene.nc, "STREAM.CREATE.SMALL", { name: "SMALL", sources: [{ name: "HALF" }], max_msgs: 70 });
    const agree = async (): Promise<boolean> => {
      await scene.publish(60);
      await eventually(async () =>
        assert.equal((await jsRequest<StreamInfo>(scene.nc, "STREAM.INFO.SMALL")).state.messages, 60),
      );
      return true;
    };
    const result = await scene.undo({ append: true, agree });
    assert.match(
      "error" in result ? result.error.message : "",
      /filled up after the plan was created.*"SMALL" reached max_msgs/,
    );
  });

  it("MG-50: stops after the first message if the account maps its subject", async () => {
    const scene = await sceneOf("MAPPED").create();
    for (const text of ["1", "2", "3"]) await scene.nc.request("MAPPED.in", text);
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    const result = await scene.undo({ append: true });
    assert.match("error" in result ? result.error.message : "", /subject mapping applies to MAPPED\.a/);
    assert.deepEqual(await scene.texts(), ["1"]);
  });
});

it("MG-50: busy subjects take no room from empty ones", () => {
  const held = { messages: 500, bytes: 50_000, bySubject: new Map([["full", 5]]) };
  const items = [{ subject: "full" }, { subject: "empty" }];
  const { now } = admit({ name: "S", max_msgs_per_subject: 5 }, held, items, { sizeOf: () => 100, reserve: 200 });
  assert.deepEqual(now, [{ subject: "empty" }]);
});
