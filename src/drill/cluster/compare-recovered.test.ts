import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryBatch } from "../../../test/support/entry-batch.ts";
import type { TestEntryV2 } from "../../../test/support/natsarc-writer.ts";
import type { Outline } from "../../formats/compare-outlines.ts";
import type { ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { messageOutliner } from "../outliner.ts";
import type { StreamContent } from "../read-stream.ts";
import { compareRecovered } from "./compare-recovered.ts";

const consumer = (name: string, delivered: number, floor: number): ConsumerInfo =>
  ({
    name,
    delivered: { consumer_seq: delivered, stream_seq: delivered },
    ack_floor: { consumer_seq: floor, stream_seq: floor },
    num_ack_pending: delivered - floor,
  }) as ConsumerInfo;

const message = (sequence: number, changes: Partial<TestEntryV2> = {}): TestEntryV2 => {
  return { sequence, name: "s", time: 1n, payload: `m${sequence}`, ...changes };
};

function outlineOf(...messages: readonly TestEntryV2[]): Outline {
  const outliner = messageOutliner();
  outliner.messages(entryBatch(messages));
  return outliner.finish();
}

function content(changes: Partial<StreamContent> = {}): StreamContent {
  return {
    name: "ORDERS",
    info: { config: { name: "ORDERS", num_replicas: 3 }, state: { first_seq: 1 } } as StreamInfo,
    outline: outlineOf(message(1), message(2), message(3)),
    consumers: [consumer("billing", 3, 2)],
    silentConsumers: [],
    ...changes,
  };
}

const kept = { added: [], restored: false };
const differences = (
  after: Partial<StreamContent>,
  expected: Parameters<typeof compareRecovered>[2] = kept,
): readonly string[] => compareRecovered(content(), content(after), expected).differences;

describe("the comparison of a drill", () => {
  it("finds no differences in equal streams", () => {
    assert.deepEqual(differences({}), []);
  });

  it("finds missing, unexpected and changed messages", () => {
    const outline = outlineOf(message(1), message(2, { payload: "another" }), message(4));
    assert.deepEqual(differences({ outline }), [
      "missing: 1 message (sequence 3)",
      "unexpected: 1 message (sequence 4)",
      "changed: 1 message (sequence 2)",
    ]);
  });

  it("finds a message with another time", () => {
    const outline = outlineOf(message(1), message(2, { time: 2n }), message(3));
    assert.deepEqual(differences({ outline }), ["changed: 1 message (sequence 2)"]);
  });

  it("expects messages that were acknowledged after the first reading", () => {
    const expected = { added: [4], restored: false };
    assert.deepEqual(differences({}, expected), ["missing: 1 message (sequence 4)"]);
    assert.deepEqual(differences({ outline: outlineOf(...[1, 2, 3, 4].map((one) => message(one))) }, expected), []);
  });

  it("finds consumers that are missing, silent, unexpected, or at another position", () => {
    assert.deepEqual(differences({ consumers: [] }), ['consumer "billing" is missing']);
    assert.deepEqual(differences({ consumers: [], silentConsumers: ["billing"] }), [
      'consumer "billing" did not respond',
    ]);
    assert.deepEqual(differences({ consumers: [consumer("billing", 3, 2), consumer("other", 0, 0)] }), [
      'consumer "other" did not exist before',
    ]);
    assert.deepEqual(differences({ consumers: [consumer("billing", 0, 0)] }), [
      'consumer "billing" is behind its previous position (delivered 3 → 0, ack floor 2 → 0, unacknowledged 1 → 0), so some messages will be redelivered',
    ]);
  });

  it("lets only a restored consumer resume, and only at its acknowledgement floor, and mentions it", () => {
    const after = content({ consumers: [consumer("billing", 2, 2)] });
    const restored = compareRecovered(content(), after, { added: [], restored: true });
    assert.deepEqual(restored.differences, []);
    assert.deepEqual(restored.notes, [
      'consumer "billing" will resume from its ack floor, so 1 message will be redelivered',
    ]);
    assert.equal(compareRecovered(content(), after, kept).differences.length, 1);
    assert.equal(differences({ consumers: [consumer("billing", 1, 1)] }, { added: [], restored: true }).length, 1);
  });

  it("finds a stream with fewer replicas than before", () => {
    const info = { config: { name: "ORDERS", num_replicas: 1 }, state: { first_seq: 1 } } as StreamInfo;
    assert.deepEqual(differences({ info }), ["the stream configuration differs: num_replicas: 3 → 1"]);
  });
});

describe("a recovered stream", () => {
  it("must keep its retention and storage", () => {
    const { info } = content();
    for (const change of [{ retention: "interest" }, { storage: "memory" }] as const)
      assert.equal(differences({ info: { ...info, config: { ...info.config, ...change } } }).length, 1);
  });

  it("must have the messages that were acknowledged meanwhile, in whatever order", () => {
    assert.deepEqual(differences({}, { ...kept, added: [6, 4, 5, 4] }).length, 1);
    const outline = outlineOf(...[1, 2, 3, 4, 5, 6].map((sequence) => message(sequence)));
    assert.deepEqual(differences({ outline }, { ...kept, added: [6, 4, 5, 4] }), []);
  });
});
