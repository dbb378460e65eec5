import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { MergeScene } from "../../../test/support/memory-jetstream/merge-scene.ts";

describe("a stream with a limit per subject, whose messages have all been replaced since its backup", () => {
  async function backedUp(name: string, prefix: string, count: number) {
    const scene = new MergeScene({ name, subjects: [`${prefix}.>`], max_msgs_per_subject: 1 });
    const put = (kind: string, headers?: Record<string, string>): void => {
      for (let key = 1; key <= count; key++) scene.stream.add(`${prefix}.${kind}${key}`, "value", headers);
    };
    put("old");
    await scene.backUp();
    const countLosses = async (): Promise<number> => (await scene.backUp()).beforeLosses?.length ?? 0;
    return { scene, put, countLosses };
  }

  for (const [name, prefix, count] of [
    ["KV_b", "$KV.b", 4],
    ["KV_b", "$KV.b", 500],
    ["DEVICES", "devices", 50],
  ] as const) {
    it(`has lost them if it has ${count} other subjects now (${name})`, async () => {
      const { scene, put, countLosses } = await backedUp(name, prefix, count);
      scene.stream.purge();
      put("new");
      assert.equal(await countLosses(), 1);
      await scene.undo();
      assert.equal(scene.stream.messages.length, 2 * count);
    });

    it(`has lost nothing if its ${count} subjects were overwritten (${name})`, async () => {
      const { scene, put, countLosses } = await backedUp(name, prefix, count);
      scene.stream.purge();
      put("old");
      assert.equal(await countLosses(), 0);
    });
  }

  it("has lost nothing if a few keys were deleted and compacted", async () => {
    const { scene, put, countLosses } = await backedUp("KV_b", "$KV.b", 4);
    put("old", { "KV-Operation": "DEL" });
    scene.stream.purge();
    put("new");
    assert.equal(await countLosses(), 0);
  });
});
