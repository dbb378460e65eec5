import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";

const config = { name: "S", subjects: ["S.>"] };

describe("a stream whose history differs from the last backup", () => {
  it("RP-42: is stored completely and reported, and its earlier backup still restores", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { api } = story.server.session;
    await createStream(story.server.nc, config);
    await story.publish("S", 20);
    const { snapshot: first } = await story.backUp();
    await api.deleteStream("S");
    await createStream(story.server.nc, config);
    await story.publish("S", 30);
    const { snapshot, results } = await story.backUp();
    assert.deepEqual(
      results.map((one) => one.status === "stored" && one.how),
      ["whole"],
    );
    assert.deepEqual(
      snapshot.unexpected.map(({ code, stream }) => [code, stream]),
      [["created-anew", "S"]],
    );
    assert.match(snapshot.unexpected[0]?.text ?? "", /^the stream was recreated at .* reused the sequences/);
    assert.equal((await story.restored({})).messages.length, 30);
    assert.equal((await story.restored({ snapshot: first.id })).messages.length, 20);
  });

  it("RP-42: is detected if its last sequence went back, as after a crash", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, config);
    await story.publish("S", 20);
    await story.backUp();
    await story.server.session.api.deleteStream("S");
    await createStream(story.server.nc, config);
    await story.publish("S", 5);
    const { snapshot } = await story.backUp();
    assert.match(snapshot.unexpected[0]?.text ?? "", /last sequence dropped from 20 to 5 since/);
    assert.equal((await story.restored({})).messages.length, 5);
  });

  it("RP-42: is detected if other messages have filled the same sequences, and all counts are equal", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { server, session } = story.server;
    const copyStore = async (from: string, to: string): Promise<void> => {
      await server.terminate("SIGTERM");
      await rm(to, { recursive: true, force: true });
      await cp(from, to, { recursive: true });
      await server.launch();
      await eventually(() => session.api.connection.flush());
    };
    await createStream(story.server.nc, config);
    await story.publish("S", 10);
    await copyStore(server.storeDirectory, story.server.path("earlier"));
    await story.publish("S", 10);
    await story.backUp();
    await copyStore(story.server.path("earlier"), server.storeDirectory);
    await story.publish("S", 10);
    const { unexpected } = (await story.backUp()).snapshot;
    assert.deepEqual(
      unexpected.map(({ code }) => code),
      ["went-back"],
    );
  });

  it("RP-42: a deleted stream is reported once, and restores by its name", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, config);
    await story.publish("S", 20);
    await story.backUp();
    await story.server.session.api.deleteStream("S");
    const { snapshot } = await story.backUp();
    assert.deepEqual(
      snapshot.unexpected.map(({ code }) => code),
      ["vanished"],
    );
    assert.deepEqual((await story.backUp()).snapshot.unexpected, []);
    assert.equal((await story.restored({ streams: ["S"] })).messages.length, 20);
  });
});
