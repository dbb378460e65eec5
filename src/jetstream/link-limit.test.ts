import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { headers } from "@nats-io/nats-core";
import { eventually } from "../../test/support/eventually.ts";
import { type LeafPair, startLeafPair } from "../../test/support/leaf-pair.ts";
import { publishOne } from "../../test/support/publish.ts";
import { isLong } from "../../test/support/tested-versions.ts";
import type { StreamConfig, StreamInfo } from "./api-types.ts";
import { captureStream } from "./capture/capture-stream.ts";
import { findMessage } from "./capture/find-message.ts";
import { linkLimit } from "./link-limit.ts";
import { streamWithDeleted } from "./stream-with-deleted.ts";

const maxPayload = 64 * 1024;

for (const version of isLong ? ["2.10", "2.11", "2.12", "2.14", "2.15"] : ["2.14"]) {
  describe(`through a leaf node with a max_payload of 64 KiB, nats-server ${version}`, () => {
    let pair: LeafPair;
    before(async () => {
      pair = await startLeafPair(version, maxPayload);
    });
    after(() => pair?.[Symbol.asyncDispose]());
    afterEach(async () => assert.equal(await pair.cuts(), 0, "the leaf connection was closed"));

    async function streamOf(config: StreamConfig, sizes: readonly number[]): Promise<StreamInfo> {
      const { api } = pair.atHub;
      await api.createStream({ subjects: [config.name], ...config });
      for (const size of sizes)
        await publishOne(api.connection, { subject: config.name, payload: new Uint8Array(size) });
      return pair.atLeaf.api.streamInfo(config.name);
    }
    async function sizesOf(info: StreamInfo): Promise<readonly number[]> {
      const sizes: number[] = [];
      await captureStream(pair.atLeaf.api, info, {
        sink: { take: (...[, , , , payload]) => sizes.push(payload.length), room: () => Promise.resolve() },
      });
      return sizes;
    }
    const tooLarge = { code: "SNAPSHOT_UNSUPPORTED", message: /too large .* 65,536 bytes/ };

    it("knows the limit from a stream's information and from the list, and none at the hub", async () => {
      const info = await streamOf({ name: "EMPTY" }, []);
      for (const one of [info, ...(await pair.atHub.api.streams()).streams]) {
        assert.deepEqual([linkLimit(pair.atLeaf.api, one), linkLimit(pair.atHub.api, one)], [maxPayload, Infinity]);
      }
    });

    it("reads messages up to the limit, and refuses one whose headers exceed it", async () => {
      const sizes = [10, maxPayload, 60_000];
      assert.deepEqual(await sizesOf(await streamOf({ name: "FULL" }, sizes)), sizes);
      const options = { timeout: 20_000, headers: headers() };
      options.headers.set("A", "b");
      await pair.atHub.api.connection.request("FULL", new Uint8Array(maxPayload - 17), options);
      await assert.rejects(sizesOf(await pair.atLeaf.api.streamInfo("FULL")), tooLarge);
    });

    it("reads the messages before a large one without a consumer, which would send that too", async () => {
      const info = await streamOf({ name: "LATER" }, [1, 2]);
      await publishOne(pair.atHub.api.connection, { subject: "LATER", payload: new Uint8Array(100_000) });
      assert.deepEqual(await sizesOf(info), [1, 2]);
    });

    it("reads a work queue only if its messages fit in base64", async () => {
      assert.deepEqual(await sizesOf(await streamOf({ name: "JOBS", retention: "workqueue" }, [40_000])), [40_000]);
      await assert.rejects(sizesOf(await streamOf({ name: "BIG", retention: "workqueue" }, [50_000])), tooLarge);
    });

    it("does not run into a large message that follows those which were taken from a work queue", async () => {
      const info = await streamOf({ name: "BUSY", retention: "workqueue" }, [1, 2]);
      const { api } = pair.atHub;
      const room = async (): Promise<void> => {
        if ((await api.streamInfo("BUSY")).state.last_seq > 2) return;
        await publishOne(api.connection, { subject: "BUSY", payload: new Uint8Array(500_000) });
        await api.request("STREAM.MSG.DELETE.BUSY", { seq: 2 });
        await api.request("STREAM.MSG.DELETE.BUSY", { seq: 1 });
      };
      await captureStream(pair.atLeaf.api, info, { sink: { take: () => assert.fail("no message is left"), room } });
    });

    it("trusts max_msg_size only where there is no snapshot", async () => {
      const queue = { retention: "workqueue", max_msg_size: 40_000 } as const;
      const sizes = [30_000, 30_000];
      await assert.rejects(sizesOf(await streamOf({ ...queue, name: "FILE" }, sizes)), tooLarge);
      const read = sizesOf(await streamOf({ ...queue, name: "MEMORY", storage: "memory" }, sizes));
      if (version === "2.15") await assert.rejects(read, tooLarge);
      else assert.deepEqual(await read, sizes);
    });

    it("finds a large message without its payload", async () => {
      const info = await streamOf({ name: "FIND" }, [500_000, 1, 500_000]);
      await pair.atHub.api.request("STREAM.MSG.DELETE.FIND", { seq: 2 });
      const { api } = pair.atLeaf;
      assert.equal((await findMessage(api, info, { seq: 3 }))?.timeMs, Date.parse(info.state.last_ts));
      assert.equal(await findMessage(api, info, { seq: 2 }), undefined);
      assert.equal((await findMessage(api, info, { seq: 2, next_by_subj: "FIND" }))?.seq, 3);
    });

    it("lists deleted messages only while the list fits, however old the given state is", async () => {
      const { api } = pair.atHub;
      const info = await api.createStream({ name: "KEYS", subjects: ["k.*"], max_msgs_per_subject: 1 });
      for (const key of ["old", "hot", "hot"]) await publishOne(api.connection, { subject: `k.${key}` });
      assert.deepEqual((await streamWithDeleted(pair.atLeaf.api, info))?.state.deleted, [2]);
      for (let count = 0; count < 15_000; count++) api.connection.publish("k.hot");
      await eventually(async () => assert.equal((await api.streamInfo("KEYS")).state.last_seq, 15_003));
      assert.equal(await streamWithDeleted(pair.atLeaf.api, info), undefined);
      assert.equal((await streamWithDeleted(api, info))?.state.num_deleted, 15_001);
      const sequences: number[] = [];
      const sink = { take: (sequence: number) => sequences.push(sequence), room: () => Promise.resolve() };
      await captureStream(pair.atLeaf.api, await api.streamInfo("KEYS"), { sink, methods: ["message-get"] });
      assert.deepEqual(sequences, [1, 15_003]);
    });

    it("lists streams and consumers whose pages are too large", async () => {
      const { api } = pair.atHub;
      const description = "x".repeat(4_000);
      for (let index = 0; index < 20; index++) {
        await api.createStream({ name: `S${index}`, storage: "memory", description });
        const config = { durable_name: `c${index}`, ack_policy: "explicit", description };
        await api.request(`CONSUMER.DURABLE.CREATE.S0.c${index}`, { stream_name: "S0", config });
      }
      const { streams } = await pair.atLeaf.api.streams();
      assert.deepEqual(
        streams.map(({ config }) => config.name),
        await api.streamNames(),
      );
      assert.equal((await pair.atLeaf.api.consumers("S0")).consumers.length, 20);
    });
  });
}
