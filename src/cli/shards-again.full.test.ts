import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { addStreams, backUpShards, exits, loseStreams, shardsOf } from "../../test/support/shard-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

const start = (): Promise<RepositoryStory> => RepositoryStory.start("2.15", { encrypted: false });

describe("a restore in shards that follows an ended one", () => {
  it("SH-11: does not take a stream for restored that has lost messages since", async () => {
    await using story = await start();
    const { nc, session } = story.server;
    const names = await addStreams(story, 3);
    const empty = { name: "EMPTY", subjects: ["EMPTY.>"] };
    await createStream(nc, empty);
    await story.backUp();
    await loseStreams(story, [...names, "EMPTY"]);
    await exits(story, 0, "restore latest --shard 0/1");
    await story.publish("EMPTY", 2);
    await story.backUp();
    await session.api.request("STREAM.PURGE.S1", {});
    await session.api.request("STREAM.PURGE.S2", { keep: 1 });
    await loseStreams(story, ["EMPTY"]);
    await createStream(nc, empty);
    await story.publish("EMPTY", 3);
    const { stdout } = await exits(story, 3, "restore latest --shard 0/1");
    assert.equal(stdout.match(/\(already restored\)/g)?.length, 1, stdout);
  });

  it("SH-11: merges a stream that a repeated shard has skipped", async () => {
    await using story = await start();
    const { api } = story.server.session;
    const names = await addStreams(story, 2);
    await story.backUp();
    await loseStreams(story, names);
    for (const index of [0, 1]) await exits(story, 0, `restore latest --shard ${index}/2`);
    await story.backUp();
    for (const name of names) await api.request(`STREAM.PURGE.${name}`, {});
    await story.backUp();
    await exits(story, 3, "restore latest --shard 0/2");
    for (const index of [0, 1]) await exits(story, 0, `restore latest --if-exists merge --yes --shard ${index}/2`);
    assert.deepEqual(await Array.fromAsync(names, async (name) => (await api.streamInfo(name)).state.messages), [1, 2]);
  });
});

describe("a stream that a backup has found gone", () => {
  it("is named by every shard that leaves it out", async () => {
    await using story = await start();
    await addStreams(story, 3);
    await story.backUp();
    await loseStreams(story, ["S1"]);
    await story.backUp();
    await exits(story, 3, "restore latest --shard 0/2");
    for (const index of [0, 1]) {
      const { stderr } = await exits(story, 0, `restore latest --if-exists merge --yes --shard ${index}/2`);
      assert.match(stderr, /Skipped deleted streams: S1/);
    }
  });
});

describe("a shard that has never run", () => {
  it("SH-7: makes the restore of a time incomplete", async () => {
    await using story = await start();
    await addStreams(story, 5);
    await backUpShards(story, shardsOf(3).slice(0, 2));
    const { stderr } = await exits(story, 3, `restore ${await story.moment()} --if-exists skip`);
    assert.match(stderr, /shard 2\/3 .* may have no backups/);
  });

  it("SH-7: is not hidden by the safety snapshot of a merge", async () => {
    await using story = await start();
    await addStreams(story, 5);
    const backups = await backUpShards(story, shardsOf(3).slice(0, 2));
    const stream = backups.flatMap(({ snapshot }) => snapshot.streams)[0]?.stream ?? assert.fail();
    await story.server.session.api.request(`STREAM.PURGE.${stream}`, {});
    await story.publish(stream, 1);
    for (let run = 0; run < 2; run++) await exits(story, 3, "restore latest --if-exists merge --yes");
  });
});
