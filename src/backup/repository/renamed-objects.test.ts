import assert from "node:assert/strict";
import { it } from "node:test";
import { RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";

for (const [client, rollsUp] of [
  ["nats.go", true],
  ["nats.js", false],
] as const) {
  it(`RP-45: objects that ${client} renames or updates are no loss, and their purged descriptions are one`, async () => {
    await using story = await RepositoryStory.start("2.15");
    const store = await RawObjectStore.create(story.server.nc, "f");
    const rename = (name: string, to: string): Promise<void> => store.rename(name, to, { rollsUp });
    const reported = async (): Promise<readonly string[]> =>
      (await story.backUp()).snapshot.unexpected.map(({ text }) => text);
    const steps: Readonly<Record<string, () => Promise<unknown>>> = {
      fill: async () => {
        for (const name of "abcdef") await store.put(name, "content");
      },
      rename: () => rename("a", "x"),
      "rename again": () => rename("x", "y"),
      "update twice": () => rename("b", "b").then(() => rename("b", "b")),
      "put the updated one": () => store.put("b", "new content"),
      "put the renamed one": () => store.put("y", "new content"),
      delete: () => store.delete("c"),
      "rename to the deleted name": () => rename("d", "c"),
    };
    for (const [name, step] of Object.entries(steps)) {
      await step();
      assert.deepEqual(await reported(), [], name);
    }
    await purgeStream(story.server.nc, store.stream, { filter: "$O.f.M.>" });
    assert.match(String(await reported()), /it lost/);
  });

  it(`RP-45: a purge of objects that ${client} has renamed is a loss, although new ones follow`, async () => {
    await using story = await RepositoryStory.start("2.15");
    const store = await RawObjectStore.create(story.server.nc, "f");
    for (let name = 0; name < 10; name++) {
      await store.put("upload", "content");
      await store.rename("upload", `old${name}`, { rollsUp });
    }
    await story.backUp();
    await purgeStream(story.server.nc, store.stream, {});
    for (let name = 0; name < 7; name++) await store.put(`new${name}`, "content");
    assert.deepEqual(
      (await story.backUp()).snapshot.unexpected.map(({ code }) => code),
      ["messages-lost"],
    );
  });
}
