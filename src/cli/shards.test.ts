import assert from "node:assert/strict";
import { it } from "node:test";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { addStreams, backUpShards, exits, loseStreams, shardsOf } from "../../test/support/shard-story.ts";

it("SH-10: shards back up and restore everything, although a snapshot arrives between two of them", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const names = await addStreams(story, 6);
  await exits(story, 0, "backup --shard 0/2");
  assert.match((await exits(story, 0, "snapshots")).stderr, /shard 1\/2 has not run a backup yet/);
  await exits(story, 0, "backup --shard 1/2");
  const areBack = await loseStreams(story, names);

  assert.match((await exits(story, 0, "restore latest --shard 1/2")).stderr, /Unfinished shards: 0\/2/);
  // These backups take the streams that are not back yet for deleted.
  await backUpShards(story, shardsOf(2));
  assert.match((await exits(story, 0, "restore latest --shard 0/2")).stderr, /All shards have finished/);
  await areBack();
});
