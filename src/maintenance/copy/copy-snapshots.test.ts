import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { newKeyPair } from "../../repository/packs/keys.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { copySnapshots } from "./copy-snapshots.ts";

const tool = "relight test";

async function makeTarget(story: RepositoryStory, name = "target"): Promise<Repository> {
  const { recipient } = await newKeyPair();
  return await Repository.init(new DiskStore(story.server.path(name)), { recipients: [recipient] });
}

describe("a copy to a repository with other keys", () => {
  it("RP-60: has every snapshot as it was, and only what is new is copied the next time", async () => {
    await using story = await RepositoryStory.start("2.15");
    const target = await makeTarget(story);
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await createStream(story.server.nc, { name: "OTHER", subjects: ["OTHER.>"] });
    await story.publish("OTHER", 5);
    for (let run = 0; run < 3; run++) {
      await story.publish("S", 50);
      await story.backUp();
    }
    const planned = await copySnapshots(story.repository, target, { tool, dryRun: true });
    assert.deepEqual([planned.results.length, (await target.snapshots()).length], [3, 0]);
    assert.equal((await copySnapshots(story.repository, target, { tool })).results.length, 3);
    const { damages } = await verifyRepository(target, { share: 1 });
    assert.deepEqual(damages, []);
    for (const { id: snapshot } of await story.repository.snapshots()) {
      const selection = { snapshot, streams: ["S"] };
      assertSameStream(await story.restored(selection), await story.restored(selection, target));
    }
    await story.publish("S", 1);
    await story.backUp();
    const { results, there } = await copySnapshots(story.repository, target, { tool });
    assert.deepEqual([results.map(({ status }) => status), there], [["copied"], 3]);
    const { packs } = await verifyRepository(target, { share: 1 });
    assert.equal((await copySnapshots(story.repository, target, { tool })).there, 4);
    assert.equal((await target.packs()).length, packs);
    // The copy knows where a stream ended, so that a backup continues from there.
    await story.publish("S", 1);
    const backup = await story.backUp(target);
    assert.deepEqual(backup.results.map((one) => one.status === "stored" && one.how).sort(), [
      "continued",
      "unchanged",
    ]);
  });

  it("RP-60: continues after a snapshot that a concurrent copy has stored first", async (test) => {
    await using story = await RepositoryStory.start("2.15");
    const target = await makeTarget(story);
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    for (let run = 0; run < 2; run++) {
      await story.publish("S", 50);
      await story.backUp();
    }
    const writeSnapshot = test.mock.method(target, "writeSnapshot");
    writeSnapshot.mock.mockImplementationOnce(async (snapshot) => {
      await copySnapshots(story.repository, target, { tool, snapshots: [snapshot.id] });
      return await target.writeSnapshot(snapshot);
    });
    const { results, there } = await copySnapshots(story.repository, target, { tool });
    assert.deepEqual([results.map(({ status }) => status), there], [["copied"], 1]);
    assert.deepEqual((await verifyRepository(target, { share: 1 })).damages, []);
    for (const { id: snapshot } of await story.repository.snapshots()) {
      const selection = { snapshot, streams: ["S"] };
      assertSameStream(await story.restored(selection), await story.restored(selection, target));
    }
  });

  it("RP-61: `latest` has the newest backup of each stream from either repository", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { api } = story.server.session;
    const target = await makeTarget(story);
    await createStream(story.server.nc, { name: "ONE", subjects: ["ONE.>"] });
    await story.publish("ONE", 1);
    await story.backUp();
    await api.deleteStream("ONE");
    await createStream(story.server.nc, { name: "TWO", subjects: ["TWO.>"] });
    await story.publish("TWO", 2);
    await story.backUp(target);
    await copySnapshots(story.repository, target, { tool });
    const count = async (name: string): Promise<number> =>
      (await story.restored({ streams: [name] }, target)).messages.length;
    assert.deepEqual([await count("ONE"), await count("TWO")], [1, 2]);
    await story.publish("TWO", 1);
    await story.backUp();
    await copySnapshots(story.repository, target, { tool });
    assert.deepEqual([await count("ONE"), await count("TWO")], [1, 3]);
  });

  it("RP-62: refuses damaged messages, and copies the snapshots that do not need them", async () => {
    await using story = await RepositoryStory.start("2.15");
    const target = await makeTarget(story);
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 10);
    const { snapshot: first } = await story.backUp();
    await story.server.session.api.request("STREAM.PURGE.S");
    await story.publish("S", 10);
    await story.backUp(story.repository, { expectPurges: ["S"] });
    const pack = join(story.store.address, "packs", first.streams[0]?.packs[0] as string);
    const bytes = await readFile(pack);
    bytes[bytes.length - 1] = (bytes.at(-1) as number) ^ 1;
    await writeFile(pack, bytes);
    const { results } = await copySnapshots(await story.open(), target, { tool });
    assert.deepEqual(
      results.map(({ status }) => status),
      ["failed", "copied"],
    );
    assert.equal((await story.restored({}, target)).messages.length, 10);
  });
});
