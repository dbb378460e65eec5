import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { headers } from "@nats-io/nats-core";
import { readBatch } from "../../../test/support/entry-batch.ts";
import { MessageTable } from "../../../test/support/message-table.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { RelightError } from "../../errors.ts";
import type { Session } from "../session.ts";
import { type Captured, captureStream } from "./capture-stream.ts";

describe("a capture over a connection of its own", () => {
  let story: StoryServer;
  let expected: MessageTable;

  before(async () => {
    story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 24);
    const options = { headers: headers() };
    options.headers.append("Nats-Msg-Id", "4711");
    story.nc.publish("ORDERS.headers", "with headers", options);
    story.nc.publish("ORDERS.large", new Uint8Array(900_000).fill(7), options);
    story.nc.publish("ORDERS.empty");
    await story.nc.flush();
    await story.session.api.request("STREAM.MSG.DELETE.ORDERS", { seq: 300 });
    expected = (await readStream(story.nc, "ORDERS")).messages;
  });

  after(() => story?.[Symbol.asyncDispose]());

  /** Reads the stream, and compares all messages. `single`: those that did not come in a batch. */
  async function capture(
    { api, dedicate }: Session,
    onBatch?: () => void,
  ): Promise<{ readonly captured: Captured; readonly single: number }> {
    const found = new MessageTable();
    const push = (sequence: number, time: bigint, subject: string, head: Uint8Array, payload: Uint8Array): void =>
      found.push(sequence, time, subject, head, payload);
    let single = 0;
    const captured = await captureStream(api, await api.streamInfo("ORDERS"), {
      methods: ["consumer"],
      dedicate,
      sink: {
        take: (sequence, time, subject, head, payload) => {
          single++;
          push(sequence, time, Buffer.from(subject).toString(), head, payload);
        },
        batch: (batch) => {
          onBatch?.();
          for (const { sequence, time, subject, headers: head, payload } of readBatch(batch)) {
            push(sequence, time, subject, Buffer.from(head, "latin1"), Buffer.from(payload, "latin1"));
          }
        },
        room: () => Promise.resolve(),
      },
    });
    assert.deepEqual(found.sequences(), expected.sequences());
    for (let index = 0; index < found.length; index++) {
      assert.ok(found.sameAt(index, expected, index), `message ${found.sequenceAt(index)} differs`);
    }
    return { captured, single };
  }

  it("has every message as it is, and takes them in batches", async () => {
    const { captured, single } = await capture(story.session);
    assert.deepEqual([captured.interruptions, single], [[], 0]);
  });

  it("has no message twice if the answer about its consumer does not come in time", async (t) => {
    const { api } = story.session;
    const request = api.request.bind(api);
    let created = 0;
    const hasArrived = Promise.withResolvers<void>();
    t.mock.method(api, "request", async (...asked: Parameters<typeof request>) => {
      const answer = await request(...asked);
      if (!asked[0].startsWith("CONSUMER.CREATE") || created++ > 0) return answer;
      await hasArrived.promise;
      throw new RelightError("TIMEOUT", "no answer");
    });
    await capture(story.session, hasArrived.resolve);
    assert.ok(created > 0);
  });

  it("goes on where it was when the connection breaks", async () => {
    const { proxy, session } = await story.through();
    const cut = proxy.cutAfter("toClient", 9_000_000);
    const { captured } = await capture(session);
    await cut;
    assert.ok(captured.interruptions.length > 0);
  });
});
