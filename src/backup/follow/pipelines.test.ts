import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { answer, fetchAvailable, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { selectBackups } from "../../restore/choose/choose-backups.ts";

const inputs = ["EVENTS", "JOBS"];

/** Workers have finished three messages of each input, and the log says so. It lacks their results until `endOutage`. */
async function startPipeline(context: TestContext) {
  const story = await RepositoryStory.start("2.15");
  const target = await RepositoryStory.start("2.15");
  const outage = Promise.withResolvers<void>();
  let following: Following | undefined;
  context.after(async () => {
    outage.resolve();
    await following?.stop();
    for (const one of [story, target]) await one[Symbol.asyncDispose]();
  });
  const { nc, session } = story.server;
  await createStream(nc, { name: "EVENTS", subjects: ["EVENTS.>"] });
  await createStream(nc, { name: "JOBS", subjects: ["JOBS.>"], retention: "workqueue" });
  await createStream(nc, { name: "RESULTS", subjects: ["RESULTS.>"] });
  await createStream(nc, { name: "QUIET", subjects: ["QUIET.>"] });
  for (const stream of inputs) {
    await createConsumer(nc, stream, { durable_name: "worker" });
    await story.publish(stream, 3);
  }
  following = await Following.prepare(story.repository, session);

  // The follower's requests for RESULTS wait, as they do during an election.
  const streamInfo = session.api.streamInfo.bind(session.api);
  context.mock.method(session.api, "streamInfo", async (...request: Parameters<typeof streamInfo>) => {
    if (request[0] === "RESULTS") await outage.promise;
    return await streamInfo(...request);
  });
  for (const stream of inputs) {
    const deliveries = await fetchMessages(nc, stream, "worker", 3);
    for (const { sequence } of deliveries) await publishOne(nc, { subject: `RESULTS.${stream}.${sequence}` });
    await answer(nc, deliveries);
  }
  following.run();
  await eventually(async () => {
    for (const stream of inputs) {
      const { consumers } = await story.repository.readRecord((await stateOf(story.repository, stream)).entry.record);
      assert.equal(consumers[0]?.ack_floor.stream_seq, 3);
    }
  });
  const countResults = async (): Promise<number> => (await stateOf(story.repository, "RESULTS")).entry.messages;
  assert.equal(await countResults(), 0);

  /** Restores each input to an empty server, and counts what its worker gets there. */
  const countRedeliveries = (at?: Date): Promise<number[]> =>
    Array.fromAsync(inputs, async (stream) => {
      await target.restore({ streams: [stream], at }, {}, story.repository);
      const deliveries = await fetchAvailable(target.server.nc, stream, "worker", 10);
      await target.server.session.api.deleteStream(stream);
      return deliveries.length;
    });
  return { story, following, endOutage: outage.resolve, countResults, countRedeliveries };
}

describe("a followed pipeline", () => {
  it("FO-26: a restore repeats the work whose results the log lacks, and none after a clean stop", async (context) => {
    const { story, following, endOutage, countResults, countRedeliveries } = await startPipeline(context);
    assert.deepEqual(await countRedeliveries(), [3, 3]);
    assert.deepEqual(await countRedeliveries(new Date(await story.moment())), [3, 3]);
    endOutage();
    await following.stop();
    assert.equal(await countResults(), 6);
    assert.deepEqual(await countRedeliveries(), [0, 0]);
    const { states } = await selectBackups(story.repository, { purpose: "restore", snapshot: "latest", streams: [] });
    const warnings = states.flatMap((state) => state.warnings ?? []);
    assert.deepEqual(warnings, [], "a quiet stream is followed, although its backup is older");
  });

  it("FO-26: a running follower covers the acknowledgements once it has the results", widens, async (context) => {
    const { endOutage, countResults, countRedeliveries } = await startPipeline(context);
    await sleep(5_000);
    assert.deepEqual(await countRedeliveries(), [3, 3]);
    endOutage();
    await eventually(async () => assert.deepEqual(await countRedeliveries(), [0, 0]), 500);
    assert.equal(await countResults(), 6);
  });

  it("FO-26: the work is also repeated after a backup has found the streams gone", widens, async (context) => {
    const { story, countRedeliveries } = await startPipeline(context);
    for (const stream of [...inputs, "RESULTS", "QUIET"]) await story.server.session.api.deleteStream(stream);
    await story.backUp();
    assert.equal((await stateOf(story.repository, "JOBS")).entry.record.followed, undefined);
    assert.deepEqual(await countRedeliveries(), [3, 3]);
  });
});
