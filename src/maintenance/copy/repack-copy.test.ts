import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { copySnapshots } from "./copy-snapshots.ts";

const secret = "Ada-Lovelace-1815";
const tool = "relight test";

describe("a copy of a repository with an erased message", () => {
  it("RP-67: lacks it, until a snapshot that has it is copied", async () => {
    await using erasure = await ErasureStory.start("2.15");
    const { repository, story } = erasure;
    const target = await erasure.newRepository();
    const erased = await erasure.fill("S", { text: secret });
    const first = { snapshot: (await erasure.backUp()).snapshot.id, streams: ["S"] };
    await erasure.erase("S", erased);
    await erasure.backUp();
    await copySnapshots(repository, target, { tool, snapshots: ["latest"] });
    assert.equal(await erasure.holds(secret, target), false);
    await copySnapshots(repository, target, { tool });
    assert.equal(await erasure.holds(secret, target), true);
    assertSameStream(await story.restored(first, repository), await story.restored(first, target));
    await erasure.assertRestores(["S"], target);
  });

  for (const when of testedCases(["after a week"], "after a repack whose snapshot is never copied")) {
    it(`RP-67: loses the one that it has, ${when}`, async () => {
      await using erasure = await ErasureStory.start("2.15");
      const { repository } = erasure;
      const target = await erasure.newRepository();
      const erased = await erasure.fill("S", { text: secret });
      await erasure.backUp();
      // Only in the copy do the two streams share a pack.
      await erasure.fill("STILL", { messages: 300 });
      await erasure.backUp();
      const copy = async (): Promise<number> => {
        const [result] = (await copySnapshots(repository, target, { tool, snapshots: ["latest"] })).results;
        return result?.status === "copied" ? result.bytes : assert.fail();
      };
      await copy();
      await erasure.erase("S", erased);
      await erasure.backUp();
      await copy();
      await erasure.forgetOlder(target);
      assert.equal(await erasure.holds(secret, target), true);
      if (when === "after a week") erasure.wait(7 * 24);
      else await erasure.backUp({ repack: true });
      await erasure.backUp();
      await copy();
      await erasure.forgetOlder(target);
      assert.equal(await erasure.holds(secret, target), false);
      await erasure.assertRestores(["S", "STILL"], target);
      erasure.wait(7 * 24);
      await erasure.backUp();
      assert.ok((await copy()) < 1_000);
    });
  }
});
