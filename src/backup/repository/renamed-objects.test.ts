import assert from "node:assert/strict";
import { it } from "node:test";
import { RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { purgeStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";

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
      rotate: () => rename("e", "old e"),
      "rotate the next": () => store.delete("old e").then(() => rename("f", "old f")),
    };
    for (const [name, step] of Object.entries(steps)) {
      await step();
      assert.deepEqual(await reported(), [], name);
    }
    await purgeStream(story.server.nc, store.stream, { filter: "$O.f.M.>" });
    assert.match(String(await reported()), /the stream lost/);
  });

  it(`RP-45: renames by ${client} are no loss in a small store, also of links`, widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc } = story.server;
    const pair = await RawObjectStore.create(nc, "pair");
    const links = await RawObjectStore.create(nc, "links");
    for (const name of "ab") await pair.put(name, "content");
    await pair.rename("a", "a", { rollsUp });
    await pair.rename("b", "b2", { rollsUp });
    await links.put("data", "content");
    for (const name of "abcdefgh") await links.link(name, "data");
    await story.backUp();
    await pair.rename("a", "a2", { rollsUp });
    await pair.put("b2", "new content");
    for (const name of "abcdefgh") await links.rename(name, `${name}2`, { rollsUp });
    assert.deepEqual((await story.backUp()).snapshot.unexpected, []);
  });

  for (const [what, filter] of [
    ["store", ">"],
    ["chunks", "C.>"],
  ]) {
    it(
      `RP-45: a purge of the ${what} is a loss after renames by ${client}, although new objects follow`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const { nc } = story.server;
        const each = await RawObjectStore.create(nc, "each");
        const bulk = await RawObjectStore.create(nc, "bulk");
        for (let name = 0; name < 10; name++) {
          for (const store of [each, bulk]) await store.put(`upload${name}`, "content");
          await each.rename(`upload${name}`, `old${name}`, { rollsUp });
        }
        for (let name = 0; name < 10; name++) await bulk.rename(`upload${name}`, `old${name}`, { rollsUp });
        await story.backUp();
        for (const store of [each, bulk]) {
          await purgeStream(nc, store.stream, { filter: `$O.${store.bucket}.${filter}` });
          for (let name = 0; name < 12; name++) await store.put(`new${name}`, "content");
        }
        const { unexpected } = (await story.backUp()).snapshot;
        assert.deepEqual(unexpected.map(({ code, stream }) => `${code} ${stream}`).sort(), [
          "messages-lost OBJ_bulk",
          "messages-lost OBJ_each",
        ]);
      },
    );
  }
}
