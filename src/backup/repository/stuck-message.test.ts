import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { answer, fetchAvailable, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { asRestored } from "../../drill/restore/as-restored.ts";
import { RepositorySource } from "../../source/repository-source.ts";
import { systemClock } from "../../system/clock.ts";

const worker = { durable_name: "worker", ack_wait: 3_600e9, headers_only: true };

/** Receives `count` messages, and acknowledges all but the first `stuck`. */
async function work({ server: { nc } }: RepositoryStory, count: number, stuck = 0): Promise<void> {
  const deliveries = await fetchMessages(nc, "S", "worker", count);
  await Promise.all(deliveries.slice(stuck).map((delivery) => answer(nc, [delivery])));
}

async function latestRecord({ repository }: RepositoryStory) {
  return await repository.readRecord((await stateOf(repository, "S")).entry.record);
}

/** Restores a copy of the stream. Returns the plan's bound, and where the consumer is. */
async function restoreCopy({ repository, server: { session } }: RepositoryStory) {
  const sources = [new RepositorySource(repository, await stateOf(repository, "S"))];
  const [result] = await restoreStreams(session, { sources, ifExists: "fail", as: "COPY", tool: "test" });
  assert.equal(result?.status, "restored");
  const [consumer] = (await session.api.consumers("COPY")).consumers;
  return {
    bound: result.plan?.redeliveries?.[0],
    position: [consumer?.delivered.stream_seq, consumer?.num_ack_pending],
  };
}

describe("one stuck message", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.12")) {
    it(`RP-46: ${version}: in a large stream, a restore repeats only what came after the last exact state`, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      await story.server.fill("S", 65);
      await createConsumer(story.server.nc, "S", worker);
      await work(story, 500, 1);
      // A slow clock keeps both backups within one refresh interval on a slow machine too.
      const start = Date.now();
      const clock = { ...systemClock, now: () => start + Math.round((Date.now() - start) / 20) };
      await story.backUp(story.repository, { clock });
      // Enough for another refresh, which the rate limit postpones.
      await work(story, 200);
      await story.backUp(story.repository, { clock });

      const { bound, position } = await restoreCopy(story);
      assert.deepEqual(position, [500, 1]);
      assert.deepEqual(bound, { consumer: "worker", atMost: 4_160 - 499, deliveredBeforeBackup: 201 });
      const record = await latestRecord(story);
      const [stored = assert.fail("no consumer")] = record.consumers;
      assert.equal(stored.exactState, undefined, "earlier releases would take it for current");
      const inDrill = asRestored(stored, record);
      assert.deepEqual([inDrill.delivered.stream_seq, inDrill.num_ack_pending], position);
    });

    it(`RP-46: ${version}: in a followed stream, a restore repeats only that message`, async () => {
      await using story = await RepositoryStory.start(version, { encrypted: false });
      const { nc, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await story.publish("S", 500);
      await createConsumer(nc, "S", worker);
      await using following = await Following.prepare(story.repository, session);
      await work(story, 500, 1);
      following.run();
      await eventually(async () => assert.ok((await latestRecord(story)).consumers[0]?.carriedState), 100);
      await following.stop();

      const { bound, position } = await restoreCopy(story);
      assert.deepEqual(position, [500, 1]);
      assert.deepEqual(bound, { consumer: "worker", atMost: 1, deliveredBeforeBackup: 1 });
      await session.api.request("CONSUMER.CREATE.COPY.worker", {
        stream_name: "COPY",
        config: { ...worker, ack_policy: "explicit", ack_wait: 50e6, max_deliver: 2 },
      });
      const [redelivery] = await fetchMessages(nc, "COPY", "worker", 1);
      assert.equal(redelivery?.sequence, 1);
      assert.deepEqual(await fetchAvailable(nc, "COPY", "worker", 10), []);
    });
  }
});
