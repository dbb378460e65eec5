import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../../test/support/bucket-clients.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, deleteMessage, purgeStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { marginMs } from "../../repository/log/change.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import { Accidents } from "./find-accidents.ts";

async function relight({ server, store }: RepositoryStory, ...words: readonly string[]): Promise<string> {
  const run = await runRelight(server.directory, [...words, "-r", store.address, "-s", server.server.url]);
  assert.equal(run.code, 0, run.stdout + run.stderr);
  return run.stdout;
}

const countOf = async ({ server }: RepositoryStory, stream: string): Promise<number> =>
  (await server.session.api.streamInfo(stream)).state.messages;

async function absorb({ repository }: RepositoryStory, following: Following): Promise<void> {
  await sleep(marginMs + 1_000);
  const { snapshot } = await following.snapshot();
  for (let step = 0; step < 2; step++) await mergeLog(repository, snapshot, { keepMs: 0 });
}

describe("a loss that ends no chain", () => {
  // One of the first ten messages is so large a share that the next snapshot reports it.
  const cases = { before: [3, 50, 70], after: [30, 50, 70], "reported by": [3, 50, 70] };
  for (const [when, deleted] of Object.entries(cases)) {
    it(`is undone with the followed messages, ${when} the next snapshot`, widens, async () => {
      await using story = await RepositoryStory.start("2.15", { encrypted: false });
      const { nc, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await createStream(nc, { name: "Q", subjects: ["Q.>"], retention: "workqueue" });
      await createConsumer(nc, "Q", { durable_name: "C" });
      for (const name of ["S", "Q"]) await story.publish(name, 10);
      await using following = await Following.start(story.repository, session);
      for (const name of ["S", "Q"]) await story.publish(name, 100);
      await answer(nc, await fetchMessages(nc, "Q", "C", 30));
      for (const name of ["S", "Q"]) await following.caughtUp(name);
      await purgeStream(nc, "Q", {});
      for (const sequence of deleted) {
        await deleteMessage(nc, "S", sequence, false);
        await following.caughtUp("S");
      }
      for (const name of ["S", "Q"]) await story.publish(name, 5);
      for (const name of ["S", "Q"]) await following.caughtUp(name);
      if (when !== "before") await absorb(story, following);
      else assert.match(await relight(story, "undo"), /Q was purged|Q lost/);
      await following.stop();

      for (const name of ["S", "Q"]) await relight(story, "undo", name, "--yes");
      assert.deepEqual([await countOf(story, "S"), await countOf(story, "Q")], [115, 85]);
    });
  }

  it("is reported as open by a merge of only its last followed state", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { repository, server } = story;
    await createStream(server.nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 10);
    await using following = await Following.start(repository, server.session);
    for (const deleted of [[3, 50], [150]]) {
      await story.publish("S", 100);
      await following.caughtUp("S");
      for (const sequence of deleted) await deleteMessage(server.nc, "S", sequence, false);
      await following.caughtUp("S");
    }
    await absorb(story, following);
    await following.stop();
    const accidents = await Accidents.open(repository, server.session);
    const [loss] = await accidents.of((await stateOf(repository, "S")).entry);
    assert.ok(loss && loss.states.length > 1);
    const merged = await relight(story, "undo", "S", "--at", loss.backup, "--yes");
    assert.match(merged, /still in a backup\):\s+S: 3 messages/);
    await relight(story, "undo", "S", "--yes");
    assert.equal(await countOf(story, "S"), 210);
  });

  it("is not seen in acknowledgements, limits or new values", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { repository, server } = story;
    const { nc, session } = server;
    const names = ["Q", "I", "COUNT", "AGE"];
    const settings = [{ retention: "workqueue" }, { retention: "interest" }, { max_msgs: 50 }, { max_age: 2e9 }];
    for (const [at, name] of names.entries())
      await createStream(nc, { name, subjects: [`${name}.>`], ...settings[at] });
    for (const name of ["Q", "I"]) await createConsumer(nc, name, { durable_name: "C" });
    const bucket = await RawBucket.create(nc, "B");
    for (const name of names) await story.publish(name, 500);
    await using following = await Following.start(repository, session);
    const check = async (): Promise<void> => {
      const accidents = await Accidents.open(repository, session);
      for (const name of [...names, "KV_B"])
        assert.deepEqual(await accidents.of((await stateOf(repository, name)).entry), [], name);
    };
    for (let round = 0; round < 6; round++) {
      for (const name of names) await story.publish(name, 20);
      for (const key of ["a", "a", "b", `k${round}`]) await bucket.put(key, `${round}`);
      await (round % 2 ? bucket.purge("a") : bucket.delete("b"));
      for (const name of ["Q", "I"]) await answer(nc, await fetchMessages(nc, name, "C", 60));
      await following.caughtUp("Q");
      await check();
    }
    await absorb(story, following);
    await check();
  });
});
