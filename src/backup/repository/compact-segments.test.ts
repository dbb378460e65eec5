import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";

/** MiB of packs after everything but the last snapshot was forgotten. */
async function needed(story: RepositoryStory): Promise<number> {
  await story.forgetAll();
  return (await story.repository.packs()).reduce((sum, { bytes }) => sum + bytes, 0) / 2 ** 20;
}

async function assertRestores(story: RepositoryStory, stream: string): Promise<void> {
  const before = await readStream(story.server.nc, stream);
  await story.server.session.api.deleteStream(stream);
  await story.restore({ streams: [stream] });
  assertSameStream(before, await readStream(story.server.nc, stream));
}

const add = ({ server }: RepositoryStory, stream: string, messages: number): Promise<unknown> =>
  fillStream(server.nc, stream, { messages, size: 16 * 1024, kind: "random", subjects: [`${stream}.0`] });

describe("the space of messages that a stream no longer has", () => {
  it("RP-57: is freed when limits have removed them", async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("LOG", 1, { max_msgs: 64 });
    for (let day = 0; day < 5; day++) {
      await add(story, "LOG", 64);
      await story.backUp();
    }
    assert.ok((await needed(story)) < 1.1);
    await assertRestores(story, "LOG");
  });

  for (const retention of testedCases(["limits"], "workqueue")) {
    it(`RP-57: is freed when a few messages among them remain, even with a write-only key: ${retention}`, async () => {
      await using story = await RepositoryStory.start("2.10");
      const { identity, recipient } = await newKeyPair();
      await story.repository.keyRing.add({ recipients: [recipient] }, { messages: false });
      const writer = await Repository.open(story.store, { identities: [identity as string] });
      await story.server.fill("S", 8, { retention });
      await story.backUp(writer);
      for (let index = 1; index < 8; index++) {
        await story.server.session.api.request("STREAM.PURGE.S", { filter: `S.${index}` });
      }
      await story.backUp(writer, { expectPurges: ["S"] });
      assert.ok((await needed(story)) < 1.5);
      await assertRestores(story, "S");
    });
  }

  it("RP-57: is freed when they share their packs with a stream that keeps everything", async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("LOG", 2, { max_msgs: 128 });
    await story.server.fill("ORDERS", 0.25);
    for (let day = 0; day < 6; day++) {
      await add(story, "LOG", 128);
      await add(story, "ORDERS", 16);
      await story.backUp();
    }
    // All of ORDERS, and two days of LOG: a run finds the packs that were sparse when it began.
    assert.ok((await needed(story)) < 6);
    await assertRestores(story, "ORDERS");
  });
});
