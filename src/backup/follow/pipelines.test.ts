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
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";

const inputs = ["EVENTS", "JOBS"];

/** Workers have finished three messages of each input, and the log says so. It lacks their results until `endOutage`. */
async function startPipeline(context: TestContext, { unreadJobs = 0 } = {}) {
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
  await createStream(nc, { name: "JOBS", subjects: ["JOBS.>"], retention: "workqueue", max_msgs: 4 });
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
  await story.publish("JOBS", unreadJobs);
  const finishedIn = (stream: string): number => 3 + (stream === "JOBS" ? unreadJobs : 0);
  for (const stream of inputs) {
    const deliveries = await fetchMessages(nc, stream, "worker", finishedIn(stream));
    for (const { sequence } of deliveries) await publishOne(nc, { subject: `RESULTS.${stream}.${sequence}` });
    await answer(nc, deliveries);
  }
  following.run();
  await eventually(async () => {
    for (const stream of inputs) {
      const { consumers } = await story.repository.readRecord((await stateOf(story.repository, stream)).entry.record);
      assert.equal(consumers[0]?.ack_floor.stream_seq, finishedIn(stream));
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

  it("FO-26: finished jobs are queued again only as far as the queue's limits allow", widens, async (context) => {
    const { story, countRedeliveries } = await startPipeline(context);
    await story.publish("JOBS", 2);
    await eventually(async () => assert.equal((await stateOf(story.repository, "JOBS")).entry.lastSequence, 5));
    const [jobs] = repositorySources(story.repository, [await stateOf(story.repository, "JOBS")]);
    assert.deepEqual((await jobs?.describe())?.warnings?.slice(0, 1), [
      "2 messages will be requeued (sequences 2 to 3). Processing results from the last few seconds may not be backed up",
    ]);
    assert.deepEqual(await countRedeliveries(), [3, 4]);
  });

  it("FO-26: the plan names a job that was never read, and whose result the log may lack", widens, async (context) => {
    const { story } = await startPipeline(context, { unreadJobs: 1 });
    const [jobs] = repositorySources(story.repository, [await stateOf(story.repository, "JOBS")]);
    const warnings = (await jobs?.describe())?.warnings ?? [];
    assert.match(warnings.join("\n"), /^1 message entered and left the queue between two polls \(sequence 4\)/m);
  });

  it("FO-26: under load, no state skips an event that passes through a queue", widens, async (context) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    await createStream(nc, { name: "EVENTS", subjects: ["EVENTS"] });
    await createStream(nc, { name: "JOBS", subjects: ["JOBS"], retention: "workqueue" });
    await createStream(nc, { name: "RESULTS", subjects: ["RESULTS"] });
    for (const stream of inputs) await createConsumer(nc, stream, { durable_name: "worker" });
    await using _following = await Following.start(story.repository, session);
    // The log of the results lags behind the others, as with a distant leader.
    const streamInfo = session.api.streamInfo.bind(session.api);
    context.mock.method(session.api, "streamInfo", async (...request: Parameters<typeof streamInfo>) => {
      const info = await streamInfo(...request);
      if (request[0] === "RESULTS") await sleep(2_000);
      return info;
    });
    const forward = async (from: string, to: string): Promise<void> => {
      const deliveries = await fetchMessages(nc, from, "worker", 1);
      await publishOne(nc, { subject: to });
      await answer(nc, deliveries);
    };
    // Event n becomes job n and then result n.
    for (let acknowledged = 0, count = 0; acknowledged < 300; count++) {
      assert.ok(count < 20_000, "the positions are never covered");
      await publishOne(nc, { subject: "EVENTS" });
      await forward("EVENTS", "JOBS");
      await forward("JOBS", "RESULTS");
      if (count % 10 > 0) continue;
      const states = await selectStreams(story.repository, { snapshot: "latest", streams: [] });
      const sourceOf = (name: string) =>
        repositorySources(story.repository, states).find(({ stream }) => stream === name) ?? assert.fail(name);
      const results = (await sourceOf("RESULTS").describe()).live?.last ?? 0;
      for (const stream of inputs) {
        const [worker] = await sourceOf(stream).consumers();
        acknowledged = worker?.state?.ackFloor.stream ?? 0;
        assert.ok(acknowledged <= results, `${stream} is at ${acknowledged}, and the results end at ${results}`);
      }
    }
  });

  it("FO-26: the work is also repeated after a backup has found the streams gone", widens, async (context) => {
    const { story, countRedeliveries } = await startPipeline(context);
    for (const stream of [...inputs, "RESULTS", "QUIET"]) await story.server.session.api.deleteStream(stream);
    await story.backUp();
    assert.equal((await stateOf(story.repository, "JOBS")).entry.record.followed, undefined);
    assert.deepEqual(await countRedeliveries(), [3, 3]);
  });
});
