import assert from "node:assert/strict";
import { it } from "node:test";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { hasPassedItsBacklog, wereConsumed } from "./were-consumed.ts";

it("MG-07: a backup may miss the last deliveries of a busy queue, but not a purge", () => {
  const after = [
    {
      name: "worker",
      config: {},
      num_ack_pending: 0,
      delivered: { consumer_seq: 1_000, stream_seq: 1_000 },
    } as ConsumerInfo,
  ];
  const queue = { config: { name: "WORK", retention: "workqueue" }, unseen: 0, before: [], after } as const;
  const explains = (gone: number, isEarly: boolean): boolean =>
    wereConsumed({ ...queue, gone: SequenceRanges.from([[1, gone]]), isEarly });
  assert.deepEqual([explains(1_005, false), explains(1_005, true), explains(1_100, true)], [false, true, false]);
});

it("MG-07: deliveries from before the backup, and those that are still unacknowledged, explain no loss", () => {
  const before = [{ name: "worker", state: { delivered: { consumer_seq: 900, stream_seq: 900 }, pending: 10 } }];
  const delivered = { consumer_seq: 1_000, stream_seq: 1_000 };
  const after = [{ name: "worker", config: {}, num_ack_pending: 30, delivered } as ConsumerInfo];
  const queue = { config: { name: "WORK", retention: "workqueue" }, unseen: 0, before, after } as const;
  const explains = (gone: number): boolean =>
    wereConsumed({ ...queue, gone: SequenceRanges.from([[901, 900 + gone]]) });
  assert.deepEqual([explains(80), explains(81)], [true, false]);
});

it("MG-07: a few messages may go without a delivery across a merge, but not a purge", () => {
  const delivered = { consumer_seq: 76, stream_seq: 90 };
  const after = [{ name: "worker", config: {}, num_ack_pending: 0, delivered } as ConsumerInfo];
  const queue = { config: { name: "WORK", retention: "workqueue" }, unseen: 0, before: [], after } as const;
  const explains = (gone: number, spansMerge: boolean): boolean =>
    wereConsumed({ ...queue, gone: SequenceRanges.from([[1, gone]]), spansMerge });
  assert.deepEqual([explains(77, false), explains(77, true), explains(100, true)], [false, true, false]);
});

it("a consumer shows a purge only if it has passed its backlog without the deliveries", () => {
  const before = { consumers: [sketchConsumer({ position: 100, deliveries: 5, waiting: 70 })], through: 200 };
  const shows = (position: number, deliveries: number, created = 0): boolean =>
    hasPassedItsBacklog(before, [sketchConsumer({ position, deliveries, created })]);
  assert.deepEqual([shows(230, 5), shows(230, 30)], [true, true]);
  assert.deepEqual(
    [shows(100, 5), shows(230, 75), shows(230, 70), shows(230, 0), shows(230, 5, 9)],
    Array(5).fill(false),
  );
});
