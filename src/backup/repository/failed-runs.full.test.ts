import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import {
  assertBelow,
  checkpointsOf,
  finishBackup,
  interruptBackup,
  mebibytesIn,
} from "../../../test/support/interrupted-backups.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream, settingUp } from "../../../test/support/stream-setup.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import { shardOf } from "../../repository/snapshots/shard.ts";
import { isLoss } from "../../repository/snapshots/snapshot.ts";

const add = ({ server }: RepositoryStory, mebibytes: number, seed: number) =>
  fillStream(server.nc, "S", { messages: mebibytes * 64, size: 16 * 1024, kind: "random", subjects: ["S.x"], seed });

/** A stream of 32 MiB, of which a failed first backup has stored at least 16. */
async function halfStored(version = "2.15", config = {}): Promise<RepositoryStory> {
  const story = await RepositoryStory.start(version);
  await story.server.fill("S", 32, config);
  assert.ok(await interruptBackup(story, 18, "disconnect"));
  return story;
}

/** Stops the server, runs `work`, and waits until the story is connected again. */
async function whileDown({ server }: RepositoryStory, work: (directory: string) => Promise<void>): Promise<void> {
  await server.server.terminate("SIGTERM");
  await work(server.server.storeDirectory);
  await server.server.launch();
  await eventually(() => jsRequest(server.nc, "STREAM.INFO.S", undefined, { timeout: 2_000 }));
}

describe("the backup after a failed one continues", () => {
  it("a large catch-up", async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("S", 4);
    await story.backUp();
    await add(story, 32, 2);
    const kept = await interruptBackup(story, 18, "disconnect");
    assertBelow((kept?.parts[0]?.bytes ?? Number.NaN) / 2 ** 20, 23, "kept beyond the last backup");
    await story.forgetAll();
    assertBelow((await finishBackup(story, "S")).read, 19, "read");
    assert.deepEqual(await checkpointsOf(story), []);
  });

  for (const how of ["disconnect", "cancel"] as const) {
    it(`a stream that was created again since its last backup, and reports that loss (${how})`, async () => {
      await using story = await RepositoryStory.start("2.15");
      await story.server.fill("S", 1);
      await story.backUp();
      await story.server.session.api.deleteStream("S");
      await story.server.fill("S", 32);
      await interruptBackup(story, 18, how);
      const { read, snapshot } = await finishBackup(story, "S");
      assertBelow(read, 19, "read");
      assert.equal(snapshot.unexpected.filter(isLoss).length, 1);
    });
  }

  it("with another number of shards, after runs of the other shards", async () => {
    await using story = await RepositoryStory.start("2.15");
    await story.server.fill("S", 32);
    const [{ account, stream } = assert.fail()] = (await interruptBackup(story, 8, "disconnect"))?.parts ?? [];
    const shard = (count: number, offset = 0) => ({
      index: (shardOf({ account, stream }, count) + offset) % count,
      count,
    });
    await story.backUp(await story.open(), { shard: shard(2, 1) });
    await interruptBackup(story, 10, "disconnect", { shard: shard(2) });
    await story.backUp(await story.open(), { shard: shard(3, 1) });
    await story.forgetAll();
    assertBelow((await finishBackup(story, "S", { shard: shard(3) })).read, 19, "read");
    assert.deepEqual(await checkpointsOf(story), []);
  });

  it("after a restart of 2.10, which changes the creation time of an updated stream", async () => {
    await using story = await RepositoryStory.start("2.10");
    await story.server.fill("S", 32);
    await whileDown(story, async () => {});
    const { config, created } = await story.server.session.api.streamInfo("S");
    await settingUp(story.server.nc, "STREAM.UPDATE.S", { ...config, description: "updated" });
    await interruptBackup(story, 18, "disconnect");
    await whileDown(story, async () => {});
    assert.notEqual((await story.server.session.api.streamInfo("S")).created, created);
    assertBelow((await finishBackup(story, "S")).read, 19, "read");
  });

  for (const version of ["2.10", "2.15"]) {
    it(`a work queue, which ${version} sends as a snapshot, without storing it again`, async () => {
      await using story = await RepositoryStory.start(version);
      await story.server.fill("S", 32, { retention: "workqueue" });
      await interruptBackup(story, 10, "cancel");
      assertBelow((await finishBackup(story, "S")).stored, 26, "stored");
    });
  }
});

describe("a checkpoint is not trusted", () => {
  it("if the stream was created again, and does not hide the progress with the new one", async () => {
    await using story = await halfStored();
    await story.server.session.api.deleteStream("S");
    await story.server.fill("S", 32);
    await interruptBackup(story, 10, "disconnect");
    assertBelow((await finishBackup(story, "S")).read, 27, "read");
    await story.forgetAll();
    assertBelow(await mebibytesIn(story), 35, "left after a prune");
  });

  for (const what of [{}, { filter: "S.3" }, { seq: 600 }]) {
    it(`for messages that were purged: ${JSON.stringify(what)}`, async () => {
      await using story = await halfStored();
      await purgeStream(story.server.nc, "S", what);
      await add(story, 1, 2);
      await finishBackup(story, "S");
    });
  }

  for (const mebibytes of [2, 30]) {
    it(`if the stream went back, and has got ${mebibytes} MiB of other messages`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const old = story.server.path("old");
      await story.server.fill("S", 6);
      await whileDown(story, (directory) => cp(directory, old, { recursive: true }));
      await add(story, 26, 2);
      assert.ok(await interruptBackup(story, 18, "disconnect"));
      await whileDown(story, async (directory) => {
        await rm(directory, { recursive: true });
        await cp(old, directory, { recursive: true });
      });
      await add(story, mebibytes, 3);
      await finishBackup(story, "S");
    });
  }

  it("if one of its packs is gone", async () => {
    await using story = await halfStored();
    const [largest = assert.fail()] = (await story.store.list("packs/")).toSorted((a, b) => b.bytes - a.bytes);
    await story.store.delete(largest.name);
    await finishBackup(story, "S");
    assert.deepEqual(await checkpointsOf(story), []);
  });
});

it("a checkpoint that no run continues keeps only its own packs, and those for a week", async () => {
  await using story = await halfStored();
  const kept = await mebibytesIn(story);
  const backUpAfter = async (days: number): Promise<void> => {
    const later = {
      ...watchedStore(story.store, (_, work) => work()),
      now: async () => new Date(Date.now() + days * 86_400_000),
    };
    await story.backUp(await story.open(later), { exclude: ["S"] });
    await story.forgetAll();
  };
  await story.store.put(`packs/${"0".repeat(32)}`, new Uint8Array(2 ** 20));
  await backUpAfter(6);
  assert.equal(await mebibytesIn(story), kept);
  await backUpAfter(8);
  assert.deepEqual([await checkpointsOf(story), await mebibytesIn(story)], [[], 0]);
});

it("a loss that a failed run has found is reported by the next one", async () => {
  await using story = await RepositoryStory.start("2.15");
  await story.server.fill("S", 1);
  await story.backUp();
  await purgeStream(story.server.nc, "S");
  await add(story, 4, 2);
  let isStored = false;
  const failing = watchedStore(story.store, (request, work) => {
    if (isStored && request.kind === "now") throw new Error("the run ends before its snapshot");
    return work();
  });
  const onResult = (): void => {
    isStored = true;
  };
  await assert.rejects(story.backUp(await story.open(failing), { onResult }));
  const { snapshot, stored } = await finishBackup(story, "S");
  assert.equal(snapshot.unexpected.filter(isLoss).length, 1);
  assertBelow(stored, 1, "stored");
});
