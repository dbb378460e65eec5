import assert from "node:assert/strict";
import { it } from "node:test";
import type { ConsumerConfig, ConsumerInfo, StreamInfo } from "../../jetstream/api-types.ts";
import { findChangedSettings, findJump, findUnknownStarts, recoverSkippedHint } from "./consumer-faults.ts";

const stream = { config: { name: "S" }, state: { first_seq: 1, last_seq: 100 } } as StreamInfo;
const at60 = { consumer_seq: 60, stream_seq: 60 };
const archived = (config: ConsumerConfig) => ({
  name: "c",
  config: { durable_name: "c", ...config },
  state: { delivered: at60, ack_floor: at60, pending: 0 },
});
const restored = (config: ConsumerConfig, consumer_seq = 0, stream_seq = 0): ConsumerInfo =>
  ({ name: "c", config, delivered: { consumer_seq, stream_seq } }) as ConsumerInfo;

it("tells a consumer that restarted at the end from one whose client is working", () => {
  const skipped = (deliver_policy: string, deliveries: number, position: number, isRecreated = false): unknown => {
    const config = { deliver_policy };
    const jump = findJump(archived(config), restored(config, deliveries, position), stream, isRecreated);
    return jump && [jump.first, jump.last];
  };
  assert.deepEqual(skipped("new", 0, 100), [61, 100]);
  assert.deepEqual(skipped("new", 5, 105), [61, 100]);
  assert.deepEqual(skipped("new", 0, 100, true), [61, 100]);
  assert.deepEqual(skipped("last", 0, 99), [61, 99]);
  assert.deepEqual(skipped("last_per_subject", 0, 10), [61, 99]);
  assert.equal(skipped("new", 70, 100), undefined);
  assert.equal(skipped("new", 10, 100, true), undefined);
  assert.equal(skipped("new", 0, 60), undefined);
  assert.equal(skipped("all", 0, 0), undefined);
});

it("reports the settings that make the application's declaration fail", () => {
  const report = (original: ConsumerConfig, actual: ConsumerConfig): string =>
    findChangedSettings("S", archived(original), restored(actual))?.text ?? "";
  assert.match(report({}, { opt_start_seq: 61 }), /opt_start_seq: 61/);
  assert.match(report({ mem_storage: true }, {}), /mem_storage: false/);
  assert.equal(report({ mem_storage: true, opt_start_seq: 5 }, { mem_storage: true, opt_start_seq: 5 }), "");
});

it("recovers skipped messages with the consumer's filters", () => {
  assert.match(
    recoverSkippedHint("S", "c", { filter_subjects: ["a.>", "b"] }, 61),
    /: nats consumer add S c-from-61 --pull --deliver 61 --filter 'a\.>' --filter b --defaults$/,
  );
});

it("does not call a consumer exact whose start a cluster of 2.10 did not report", () => {
  const outcomes = (serverVersion: string, num_replicas: number, stream_seq: number): unknown => {
    const pair = { consumer_seq: 0, stream_seq };
    const consumer = {
      ...archived({ deliver_policy: "last" }),
      state: { delivered: pair, ack_floor: pair, pending: 0 },
    };
    const backup = {
      config: { name: "S", num_replicas },
      serverVersion,
      facts: { messages: 9, consumers: [consumer] },
    };
    return findUnknownStarts(backup).map(({ outcome }) => outcome);
  };
  assert.deepEqual(outcomes("2.10.26", 3, 0), ["behind"]);
  assert.deepEqual([outcomes("2.11.11", 3, 0), outcomes("2.10.26", 1, 0), outcomes("2.10.26", 3, 8)], [[], [], []]);
});
