import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, momentOf, stateOf, valuesIn } from "../../../test/support/following.ts";
import { headerBlock, publishOne } from "../../../test/support/publish.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";

describe("following each kind of stream", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.9")) {
    it(`FO-6: ${version}: queues are polled, no slot is taken, and limits are no loss`, async () => {
      await using story = await RepositoryStory.start(version);
      const { repository, server } = story;
      const { nc, session } = server;
      const { api } = session;
      const settings = {
        Q: { retention: "workqueue" },
        I: { retention: "interest" },
        SLOT: { max_consumers: 1 },
        COUNT: { max_msgs: 20 },
        SIZE: { max_bytes: 2_000 },
      } as const;
      for (const [name, own] of Object.entries(settings))
        await createStream(nc, { name, subjects: [`${name}.>`], ...own });
      const addConsumer = (stream: string): Promise<unknown> =>
        api.request(`CONSUMER.DURABLE.CREATE.${stream}.C`, {
          stream_name: stream,
          config: { durable_name: "C", ack_policy: "explicit" },
        });
      const bucket = await RawBucket.create(nc, "B", { max_msgs_per_subject: 3 });
      const objects = await RawObjectStore.create(nc, "O");
      await using following = await Following.start(repository, session);
      const names = [...Object.keys(settings), "KV_B", "OBJ_O"];
      for (let round = 0; round < 3; round++) {
        for (const name of Object.keys(settings)) await story.publish(name, 30);
        for (let value = 0; value < 5; value++) await bucket.put(`k${value % 2}`, `${round}-${value}`);
        await bucket.purge("k1");
        await objects.put("one", `version ${round}`);
        for (const name of names) await following.caughtUp(name);
      }
      assert.equal((await api.streamInfo("I")).state.messages, 0);
      for (const name of ["SLOT", "Q"]) await addConsumer(name);
      for (const { reply } of await fetchMessages(nc, "Q", "C", 10)) await nc.request(reply, "+ACK");
      await api.updateStream({ ...(await api.streamInfo("COUNT")).config, description: "changed" });
      const recordOf = async (name: string) =>
        await repository.readRecord((await stateOf(repository, name)).entry.record);
      await eventually(async () => {
        assert.equal((await recordOf("Q")).consumers[0]?.ack_floor.stream_seq, 10);
        assert.equal((await recordOf("SLOT")).consumers.length, 1);
        assert.equal((await recordOf("COUNT")).config.description, "changed");
      }, 200);
      for (const name of names) await following.caughtUp(name);
      const followed = await Array.fromAsync(names, (name) => momentOf(repository, name));
      assert.deepEqual(
        following.events.filter(({ kind }) => kind !== "following"),
        [],
      );
      // Only the first promises count. Before 2.15, SLOT gets another one some time after its slot is taken.
      const promises = following.events.filter((one) => one.kind === "following");
      const polled = names.filter((name) => !promises.find(({ stream }) => stream === name)?.mayGetConsumer);
      // On an old single server, a consumer would get in the way of `consumer_limits`.
      const expected = version === "2.10" ? ["COUNT", "I", "Q", "SIZE", "SLOT"] : ["I", "Q"];
      assert.deepEqual(polled.sort(), expected);
      assert.deepEqual((await following.snapshot()).snapshot.unexpected, []);
      assert.deepEqual(followed, await Array.fromAsync(names, (name) => momentOf(repository, name)));
    });
  }

  it("FO-2: a purged key and a history of two are right at each moment", async () => {
    await using story = await RepositoryStory.start("2.15");
    const bucket = await RawBucket.create(story.server.nc, "B", { max_msgs_per_subject: 2 });
    await using following = await Following.start(story.repository, story.server.session);
    await bucket.put("other", "0");
    await following.caughtUp("KV_B");
    const seen: (readonly [Date, readonly number[]])[] = [];
    let kept: number[] = [];
    for (const value of ["1", "2", "3", "", "4", "5", ""]) {
      kept = value ? [...kept, await bucket.put("k", value)].slice(-2) : [await bucket.purge("k")];
      seen.push([new Date(await story.moment()), [1, ...kept]]);
      await sleep(50);
    }
    await bucket.put("other", "1");
    await following.caughtUp("KV_B");
    for (const [at, sequences] of seen) {
      const moment = await momentOf(story.repository, "KV_B", at);
      assert.equal(valuesIn(moment, 2).other, "0");
      assert.deepEqual([moment.messages.map((one) => Number.parseInt(one, 10)), moment.warnings], [sequences, []]);
    }
  });

  it("FO-5: no state ends inside an atomic batch", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"], allow_atomic: true });
    await using following = await Following.start(story.repository, session);
    const size = 400;
    const deadline = Date.now() + 5_000;
    for (let batch = 0; Date.now() < deadline; batch++) {
      const fields = (place: number) =>
        [
          ["Nats-Batch-Id", `b${batch}`],
          ["Nats-Batch-Sequence", `${place}`],
        ] as const;
      for (let place = 1; place < size; place++) nc.publish("S", "", { headers: headerBlock(fields(place)) });
      await publishOne(nc, { subject: "S", headers: [...fields(size), ["Nats-Batch-Commit", "1"]] });
      await sleep(5);
    }
    await following.caughtUp("S");
    const { chains } = await story.repository.log.read(() => true);
    const ends = [...chains.values()].flat(2).flatMap(({ seen }) => seen?.through ?? []);
    assert.ok(ends.length > 1);
    assert.deepEqual(
      ends.filter((end) => end % size !== 0),
      [],
    );
  });
});
