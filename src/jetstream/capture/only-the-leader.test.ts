import assert from "node:assert/strict";
import { access, rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { clusterVersions } from "../../../test/support/cluster-versions.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { type CaptureOptions, captureStream } from "./capture-stream.ts";

for (const version of clusterVersions("2.10", "2.15")) {
  describe(`a capture in a cluster, nats-server ${version}`, () => {
    let story: StoryCluster;
    before(async () => {
      story = await StoryCluster.start(version);
    });
    after(() => story?.[Symbol.asyncDispose]());

    const fill = (stream: string, messages: number, size: number): Promise<unknown> =>
      fillStream(story.session.api.connection, stream, { messages, size, kind: "random", subjects: [stream] });

    async function read(stream: string, options: Partial<CaptureOptions> = {}) {
      const { api } = story.session;
      const sequences: number[] = [];
      const sink = { take: (sequence: number) => sequences.push(sequence), room: () => Promise.resolve() };
      const { methods } = await captureStream(api, await api.streamInfo(stream), { sink, ...options });
      return { methods, sequences };
    }

    it("leaves the last slot to the application, and respects the stream's limits for consumers", async () => {
      const { api } = story.session;
      const limits = { max_consumers: 1, consumer_limits: { inactive_threshold: 1e9, max_ack_pending: 5 } };
      await createStream(api.connection, { name: "ONE", subjects: ["ONE"], ...limits }, { replicas: 3 });
      await fill("ONE", 60, 100_000);
      // The reading waits for room in its middle, until the application has its consumer.
      let created: Promise<void> | undefined;
      const room = (): Promise<void> => {
        created ??= createConsumer(api.connection, "ONE", { durable_name: "app" });
        return created;
      };
      const { methods } = await read("ONE", { sink: { take: () => {}, room }, silenceMs: 60_000 });
      assert.ok(created);
      await created;
      assert.deepEqual(methods, ["consumer"]);
    });

    it("does not take a mirror's word for its origin", { skip: ["2.9", "2.10"].includes(version) }, async () => {
      const { api } = story.session;
      await createStream(api.connection, { name: "JOBS", subjects: ["JOBS"], allow_direct: true });
      await fill("JOBS", 600, 10);
      const mirror = { name: "JOBS" };
      await api.createStream({ name: "COPY", mirror, allow_direct: true, mirror_direct: true, max_msgs: 100 });
      await eventually(async () => assert.equal((await api.streamInfo("COPY")).state.last_seq, 600));
      // An interest stream is read by direct gets.
      const { config } = await api.streamInfo("JOBS");
      const info = { ...(await api.streamInfo("JOBS")), config: { ...config, retention: "interest" as const } };
      // The server chooses between the two at random, and the mirror joins some time after it has caught up.
      await eventually(async () => {
        let count = 0;
        const sink = { take: () => count++, room: () => Promise.resolve() };
        const { methods } = await captureStream(api, info, { sink });
        if (count === 600) assert.deepEqual(methods, ["message-get"]);
        return count;
      }).then((count) => assert.equal(count, 600));
    });

    it("gets every message although a follower has lost some", async () => {
      const { api } = story.session;
      await createStream(api.connection, { name: "KEYS", subjects: ["KEYS"] }, { replicas: 3 });
      await fill("KEYS", 300, 60_000);
      const { cluster } = await api.streamInfo("KEYS");
      const follower = story.cluster.servers.find(({ name }) => name !== cluster?.leader);
      assert.ok(follower);
      await eventually(async () => {
        assert.ok((await api.streamInfo("KEYS")).cluster?.replicas?.every(({ current, lag }) => current && !lag));
      });
      const folder = join(follower.storeDirectory, "jetstream/APP/streams/KEYS/msgs");
      // A current follower has the messages in its Raft log, but may not have stored them yet.
      await eventually(() => access(join(folder, "3.blk")));
      await follower.terminate("SIGTERM");
      await rm(join(folder, "2.blk"));
      await rm(join(folder, "index.db"), { force: true });
      await follower.launch();
      await story.cluster.ready();
      // An ordinary consumer would land on the follower in one of three readings.
      for (let reading = 0; reading < 12; reading++) assert.equal((await read("KEYS")).sequences.length, 300);
    });
  });
}
