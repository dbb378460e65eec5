import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { exactConsumer } from "../../../test/support/stuck-consumer.ts";
import { decodeConsumerState, encodeConsumerState } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { consumerNeeds, decideStart, type StreamRole, wholeStart } from "./decide-start.ts";
import { measureTail } from "./measure-tail.ts";

const consumer = (name: string, [floor, delivered]: [number, number], fields: object = {}): ConsumerInfo => ({
  stream_name: "S",
  name,
  created: "",
  config: { durable_name: name, ack_policy: "explicit" },
  ack_floor: { stream_seq: floor, consumer_seq: floor },
  delivered: { stream_seq: delivered, consumer_seq: delivered },
  num_ack_pending: 0,
  num_pending: 1,
  num_redelivered: 0,
  num_waiting: 0,
  ...fields,
});

const role = (config: object, fields: Partial<StreamRole> = {}): StreamRole => ({
  config: { name: "S", max_msgs_per_subject: -1, ...config },
  consumers: [consumer("worker", [5, 5])],
  copy: undefined,
  isAlone: false,
  ...fields,
});

describe("TL-2: the streams that are restored whole", () => {
  const kinds = {
    "key-value": { name: "KV_a", subjects: ["$KV.a.>"] },
    objects: { name: "OBJ_a", subjects: ["$O.a.C.>", "$O.a.M.>"] },
    mqtt: { name: "$MQTT_msgs" },
    counters: { allow_msg_counter: true },
    schedules: { allow_msg_schedules: true, allow_rollup_hdrs: true },
    rollups: { allow_rollup_hdrs: true },
    "per-subject": { max_msgs_per_subject: 10 },
    mirror: { mirror: { name: "O" } },
    sources: { sources: [{ name: "O" }] },
    queue: { retention: "interest" },
    sealed: { sealed: true },
  };

  it("are those whose old messages are state, under every kind of start", () => {
    for (const [reason, config] of Object.entries(kinds)) {
      for (const choice of [{ tail: true }, { sequence: 5 }, { time: 5n }])
        assert.deepEqual(wholeStart(role(config), choice), { firstSequence: 0, reason });
      assert.equal(wholeStart(role(config, { isAlone: true }), { tail: true, sequence: 5 })?.reason, reason);
    }
    const origin = wholeStart(role({}, { copy: "COPY" }), { tail: true });
    assert.deepEqual(origin, { firstSequence: 0, reason: "origin", name: "COPY" });
    assert.equal(wholeStart(role({ sealed: true }, { copy: "COPY" }), { tail: true })?.name, undefined);
    assert.equal(wholeStart(role({ retention: "workqueue" }), { tail: true })?.reason, "queue");
    assert.equal(wholeStart(role({ sources: [] }), { tail: true }), undefined);
    assert.equal(wholeStart(role({ max_age: 5, max_bytes: 5 }), { tail: true }), undefined);
  });

  it("are cut if a person names one stream and its start, unless that would break it", () => {
    const kept = Object.values(kinds).flatMap((one) => wholeStart(role(one, { isAlone: true }), { sequence: 5 }) ?? []);
    assert.deepEqual(
      kept.map(({ reason }) => reason),
      ["mqtt", "sources"],
    );
  });

  it("include one without a durable consumer, unless a start is given", () => {
    const consumers = [consumer("reader", [5, 5], { config: { ack_policy: "explicit" } })];
    assert.equal(wholeStart(role({}, { consumers }), { tail: true })?.reason, "no-consumer");
    assert.deepEqual(wholeStart(role({}, { consumers: [] }), { tail: true }), {
      firstSequence: 0,
      reason: "no-consumer",
    });
    const mixed = [...consumers, consumer("worker", [5, 5])];
    assert.equal(wholeStart(role({}, { consumers: mixed }), { tail: true }), undefined);
    for (const start of [{ sequence: 1 }, { time: 0n }])
      assert.equal(wholeStart(role({}, { consumers }), { tail: true, ...start }), undefined);
  });
});

describe("TL-1: the start of a tail", () => {
  const needOf = (one: ConsumerInfo, consumersAfter?: number) =>
    consumerNeeds({ consumers: [one], consumersAfter })[0]?.sequence;

  it("is after the floor of a consumer with unacknowledged messages, and else after its last delivery", () => {
    assert.equal(needOf(consumer("a", [10, 50], { num_ack_pending: 1, num_pending: 0 }), 90), 11);
    assert.equal(needOf(consumer("a", [0, 50]), 90), 51);
  });

  it("passes an idle consumer only as far as the stream was when the consumer was asked", () => {
    const idle = consumer("a", [3, 3], { num_pending: 0 });
    assert.deepEqual([needOf(idle, 90), needOf(idle), needOf(idle, 2)], [91, 4, 4]);
  });

  it("waits for the last message of each subject, and for workers that are not durable, but not for a watcher", () => {
    const config = { durable_name: "a", deliver_policy: "last_per_subject" };
    assert.equal(needOf(consumer("a", [0, 0], { config, delivered: { stream_seq: 70, consumer_seq: 0 } })), 1);
    assert.equal(needOf(consumer("a", [7, 7], { config })), 8);
    assert.equal(needOf(consumer("a", [0, 0], { delivered: { stream_seq: 70, consumer_seq: 0 } })), 71);
    assert.equal(needOf(consumer("a", [7, 7], { config: {} })), undefined);
    assert.equal(needOf(consumer("a", [7, 7], { config: { ack_policy: "all" } })), 8);
    assert.equal(needOf(consumer("a", [7, 7], { config: { ack_policy: "none" } })), undefined);
    assert.equal(needOf(consumer("a", [7, 7], { config: { durable_name: "a", ack_policy: "none" } })), 8);
  });

  const needs = consumerNeeds({ consumers: [consumer("quick", [80, 80]), consumer("slow", [49, 49])] });
  const startOf = (window: number | undefined, chosen?: number, own = needs) =>
    decideStart({ needs: own, window, chosen, first: 10, last: 100 });

  it("is the earliest of the consumers, the duplicate window and a chosen start", () => {
    assert.deepEqual(startOf(90, 70), { firstSequence: 50, reason: "consumer", name: "slow" });
    assert.deepEqual(startOf(40), { firstSequence: 40, reason: "duplicate-window" });
    assert.deepEqual(startOf(40, 30), { firstSequence: 30, reason: "chosen" });
    assert.deepEqual(startOf(50, 50), { firstSequence: 50, reason: "consumer", name: "slow" });
    assert.deepEqual(startOf(90, undefined, []), { firstSequence: 90, reason: "duplicate-window" });
  });

  it("keeps the last message, and is no cut at the first one", () => {
    assert.equal(startOf(101, undefined, [{ name: "done", sequence: 101 }]).firstSequence, 100);
    assert.deepEqual([startOf(10).firstSequence, startOf(11).firstSequence], [0, 11]);
    assert.equal(decideStart({ needs: [], window: undefined, chosen: 5, first: 0, last: 0 }).firstSequence, 0);
  });

  it("names the consumers that a chosen start passes", () => {
    assert.deepEqual(startOf(undefined, 50), { firstSequence: 50, reason: "chosen" });
    assert.deepEqual(startOf(undefined, 51).skipping, ["slow"]);
    assert.deepEqual(startOf(undefined, 82).skipping, ["slow", "quick"]);
    assert.deepEqual(startOf(undefined, 500, [{ name: "busy", sequence: 100 }]).skipping, ["busy"]);
    assert.deepEqual(startOf(undefined, 500, [{ name: "done", sequence: 101 }]).skipping, undefined);
  });

  it("divides the bytes by the sizes of the segments", () => {
    const segments = [
      { first: 1, last: 10, messages: 10, bytes: 9_000 },
      { first: 11, last: 20, messages: 10, bytes: 1_000 },
    ] as Segment[];
    const stream = { live: SequenceRanges.from([[1, 20]]), bytes: 20_000, segments };
    const { restored, history } = measureTail({ firstSequence: 16, reason: "chosen" }, stream);
    assert.deepEqual([restored.messages, restored.bytes, history.messages, history.bytes], [5, 1_000, 15, 19_000]);
    assert.deepEqual(measureTail({ firstSequence: 0, reason: "queue" }, stream).history, { messages: 0, bytes: 0 });
  });
});

it("starts a tail at the first pending message of a consumer whose ack floor is not set yet", () => {
  const stuck = exactConsumer(2_000, [1_990]);
  const unsetFloor = { consumer: 0, stream: 0 };
  const state = { ...decodeConsumerState(Buffer.from(stuck.exactState ?? "", "base64")), ackFloor: unsetFloor };
  const consumer = {
    ...stuck,
    config: { ...stuck.config, deliver_policy: "new" },
    ack_floor: { consumer_seq: 0, stream_seq: 0 },
    exactState: Buffer.from(encodeConsumerState(state)).toString("base64"),
  };
  assert.equal(consumerNeeds({ consumers: [consumer] })[0]?.sequence, 1_990);
});
