import assert from "node:assert/strict";
import { it } from "node:test";
import { RawObjectStore } from "../../test/support/bucket-clients.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { messagesOf } from "../formats/message-batches.ts";
import { drain } from "./read-edited.ts";
import { selectStreams } from "./select-streams.ts";
import { StreamReader } from "./stream-reader.ts";

it("a point in time between two backups has a renamed object under one name", async () => {
  await using story = await RepositoryStory.start("2.15");
  const store = await RawObjectStore.create(story.server.nc, "f");
  for (const name of ["go", "js", "late", "kept"]) await store.put(name, "content");
  await store.rename("js", "js", { rollsUp: false });
  await story.backUp();
  await story.moment();
  await store.rename("go", "new go");
  await store.rename("js", "new js", { rollsUp: false });
  const snapshot = await story.moment();
  await story.moment();
  await store.rename("late", "too late");
  await story.backUp();

  const [state] = await selectStreams(story.repository, { snapshot, streams: [store.stream] });
  const reader = await StreamReader.openToRestore(story.repository, state ?? assert.fail());
  const texts: string[] = [];
  await drain(
    reader.read((batch) => texts.push(...messagesOf(batch).map(({ payload }) => Buffer.from(payload).toString()))),
  );
  const names = texts.filter((text) => text.startsWith("{")).map((text) => JSON.parse(text).name);
  assert.deepEqual(names, ["late", "kept", "new go", "new js"]);
});
