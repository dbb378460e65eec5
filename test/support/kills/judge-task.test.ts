import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { jsRequest } from "../js-request.ts";
import { publishOne } from "../publish.ts";
import { answer, fetchMessages } from "../pull.ts";
import { createConsumer, createStream, deleteMessage } from "../stream-setup.ts";
import { judgeTask } from "./judge-task.ts";
import { Stage } from "./stage.ts";
import { StageStream } from "./stage-streams.ts";
import type { Task } from "./task.ts";

describe("the judge of killed jobs", () => {
  let original: Stage;
  let task: Task;
  before(async () => {
    original = await Stage.create({ version: "2.15", size: 1 });
    await original.found();
    task = { command: "", streams: [await new StageStream(original, "ORDERS").fill()] };
    await original.halt();
  });
  after(() => original[Symbol.asyncDispose]());

  async function judgeAfter(change: (nc: NatsConnection) => Promise<unknown>, isAcknowledged = false): Promise<void> {
    await using stage = await original.copy();
    await stage.launch();
    await change(await stage.connect());
    await judgeTask(stage, task, [{ content: "ORDERS.a late", isAcknowledged }]);
  }

  it("accepts a whole stream, with or without a message that got no answer", async () => {
    await judgeAfter(async () => {});
    await judgeAfter((nc) => publishOne(nc, { subject: "ORDERS.a", payload: "late" }));
  });

  it("finds that an acknowledged message is missing", () =>
    assert.rejects(
      judgeAfter(async () => {}, true),
      /the messages of ORDERS/,
    ));

  const faults: Readonly<Record<string, readonly [(nc: NatsConnection) => Promise<unknown>, RegExp]>> = {
    "a lost message": [(nc) => deleteMessage(nc, "ORDERS", 1, false), /the messages of ORDERS/],
    "a doubled message": [(nc) => publishOne(nc, { subject: "ORDERS.a", payload: "old 6" }), /the messages of ORDERS/],
    "a blocked stream": [
      (nc) => jsRequest(nc, "STREAM.UPDATE.ORDERS", { ...task.streams[0]?.config, subjects: ["blocked"] }),
      /the configuration of ORDERS/,
    ],
    "a consumer that skips a message": [
      async (nc) => answer(nc, await fetchMessages(nc, "ORDERS", "reader", 1)),
      /what the consumer of ORDERS delivers/,
    ],
    "a consumer that is left over": [(nc) => createConsumer(nc, "ORDERS", { durable_name: "x" }), /the consumers of/],
    "a stream that is left over": [(nc) => createStream(nc, { name: "TEMPORARY" }), /streams of APP/],
  };
  for (const [fault, [change, said]] of Object.entries(faults)) {
    it(`finds ${fault}`, () => assert.rejects(judgeAfter(change), said));
  }
});
