import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { storedState } from "../../repository/snapshots/carried-state.ts";
import { readConsumers } from "./read-consumers.ts";

const worker = { durable_name: "worker", ack_wait: 3_600e9 };

/** A consumer that has received 100 of 200 messages. Messages 10 and 50 are pending, and a backup has that state. */
async function backUpStuckConsumer(story: RepositoryStory) {
  const { nc, session } = story.server;
  await createStream(nc, { name: "S", subjects: ["S.>"] });
  await story.publish("S", 200);
  await createConsumer(nc, "S", worker);
  const work = async (count: number, ...stuck: number[]) => {
    const deliveries = await fetchMessages(nc, "S", "worker", count);
    await answer(
      nc,
      deliveries.filter(({ sequence }) => !stuck.includes(sequence)),
    );
    return deliveries.filter(({ sequence }) => stuck.includes(sequence));
  };
  const stuck = await work(100, 10, 50);
  await story.backUp();
  const latestConsumers = async () =>
    (await story.repository.readRecord((await stateOf(story.repository, "S")).entry.record)).consumers;
  const stored = await latestConsumers();
  const carriedPending = async (): Promise<number[] | undefined> => {
    const request = { stream: "S", consumerCount: 1, readStored: async () => stored };
    const [consumer = assert.fail("no consumer")] = (await readConsumers(session, request)).consumers;
    const state = storedState(consumer);
    return state && [...state.pending.stream];
  };
  return { work, stuck, carriedPending };
}

describe("a carried consumer state", () => {
  for (const version of ["2.10", "2.12", "2.15"]) {
    it(`${version}: survives retries and a rising floor, but not the consumer's re-creation`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      const { work, stuck, carriedPending } = await backUpStuckConsumer(story);
      await answer(nc, stuck.slice(1), "-NAK");
      await work(21, 50);
      assert.deepEqual(await carriedPending(), [10, 50]);
      await answer(nc, stuck.slice(0, 1));
      assert.deepEqual(await carriedPending(), [50]);

      await session.api.request("CONSUMER.DELETE.S.worker");
      await createConsumer(nc, "S", worker);
      await work(150, 10, 30);
      assert.equal(await carriedPending(), undefined);
    });
  }

  it("is dropped after a reset, although the consumer has passed its earlier counters", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { work, carriedPending } = await backUpStuckConsumer(story);
    await story.server.session.api.request("CONSUMER.RESET.S.worker", { seq: 10 });
    await work(150, 10, 30);
    assert.equal(await carriedPending(), undefined);
  });

  it("is taken from a later backup if the follower has none", async () => {
    await using story = await RepositoryStory.start("2.10");
    const { nc, session } = story.server;
    // On this version, the follower takes no snapshot of an interest stream.
    await createStream(nc, { name: "S", subjects: ["S.>"], retention: "interest" });
    await createConsumer(nc, "S", worker);
    await story.publish("S", 200);
    await using following = await Following.start(story.repository, session);
    await answer(nc, (await fetchMessages(nc, "S", "worker", 100)).slice(1));
    await following.snapshot();
    await answer(nc, await fetchMessages(nc, "S", "worker", 20));
    await eventually(async () => {
      const record = await story.repository.readRecord((await stateOf(story.repository, "S")).entry.record);
      const [consumer = assert.fail("no consumer")] = record.consumers;
      assert.deepEqual([consumer.delivered.stream_seq, storedState(consumer)?.delivered.stream], [120, 100]);
    }, 200);
  });
});
