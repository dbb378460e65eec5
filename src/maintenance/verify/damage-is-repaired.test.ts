import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { verifyAndReport, verifyRepository } from "../../repository/verify/verify-repository.ts";

describe("a backup after damage", () => {
  it("RP-31: stores the data of damaged packs and damaged records again", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository } = story;
    await story.server.fill("S", 3);
    await story.backUp();
    const [entry] = (await repository.readSnapshot((await repository.snapshots())[0] as never)).streams;
    assert.ok(entry);
    const [messages = ""] = entry.packs;
    const flip = async (pack: string): Promise<void> => {
      const path = story.server.path(`repository/packs/${pack}`);
      const bytes = await readFile(path);
      const at = bytes.length - 20;
      bytes[at] = (bytes[at] as number) ^ 1;
      await writeFile(path, bytes);
    };

    const sample = await verifyRepository(repository, { share: Number.MIN_VALUE });
    assert.equal(sample.read, 1, "even the smallest share reads a pack");

    await flip(messages);
    const { damages } = await verifyAndReport(repository, { share: 1 });
    const [snapshot] = await repository.snapshots();
    assert.deepEqual(
      damages.map(({ object, streams, snapshots }) => [object, streams, snapshots]),
      [[`packs/${messages}`, ["$G/S"], [snapshot?.id]]],
    );
    const repaired = await story.backUp(await story.open());
    assert.deepEqual(
      repaired.results.map((one) => one.status === "stored" && one.how),
      ["continued"],
    );
    assert.equal((await story.restored({}, await story.open())).messages.length, 3 * 64);
    const again = await story.backUp(await story.open());
    assert.equal(again.snapshot.addedBytes, 0);

    await flip(repaired.snapshot.streams[0]?.record.pack ?? "");
    await story.backUp(await story.open());
    assert.equal((await story.restored({}, await story.open())).messages.length, 3 * 64);
  });
});
