import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer as consumer, sketchTime as time } from "../../../../test/support/sketch-consumer.ts";
import { SequenceRanges } from "../../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamState } from "../../../jetstream/api-types.ts";
import type { MergePlan } from "../../plan/restore-plan.ts";
import type { SeenRecord } from "./skipping-consumers.ts";
import { findUnverifiedConsumers, type ReusedSequences, remainingNotes } from "./unverified-consumers.ts";

const backupAt = (minute: number, position: number): SeenRecord => ({
  record: { consumers: [consumer({ position })], state: {} as StreamState },
  takenAt: time(minute),
});

/** The backup has the consumer at 200. Then the stream has gone back to 180, and has grown to 260. */
function replayTimes(live: ConsumerInfo, changes: Partial<ReusedSequences> = {}): string[] {
  const stream = { sequences: SequenceRanges.from([[1, 260]]), firstReused: 181, backups: [backupAt(10, 200)] };
  return findUnverifiedConsumers({ ...stream, consumers: [live], ...changes }).map(({ backup }) => backup);
}

describe("the consumers that may have skipped messages after a rollback", () => {
  it("CU-12: include each one that has passed a reused sequence", () => {
    assert.deepEqual(replayTimes(consumer({ position: 260 })), [time(10)]);
    assert.deepEqual(replayTimes(consumer({ position: 181 })), [time(10)], "it may have gone back less far");
    assert.deepEqual(replayTimes(consumer({ position: 260, config: { filter_subject: "a" } })), [time(10)]);
    assert.deepEqual(replayTimes(consumer({ position: 260 }), { backups: [backupAt(10, 20)] }), [time(10)]);
    assert.deepEqual(replayTimes(consumer({ position: 260 }), { firstReused: 1 }), [time(10)]);
  });

  it("CU-12: replay from the backup before the rollback", () => {
    const backups = [backupAt(10, 200), backupAt(20, 250)];
    assert.deepEqual(replayTimes(consumer({ position: 260 }), { backups }), [time(10)]);
  });

  it("exclude one that has passed no new message", () => {
    assert.deepEqual(replayTimes(consumer({ position: 180 })), []);
    const emptiedQueue = { sequences: SequenceRanges.from([[251, 260]]) };
    assert.deepEqual(replayTimes(consumer({ position: 250 }), emptiedQueue), []);
  });

  it("exclude one that has restarted together with its stream", () => {
    assert.deepEqual(replayTimes(consumer({ position: 100 }), { firstReused: 1 }), [], "a lost disk in a cluster");
    assert.deepEqual(replayTimes(consumer({ created: 20, position: 260 }), { firstReused: 1 }), [], "a new stream");
  });

  const afterLoss = (position: number, created?: number) => ({
    record: { consumers: [consumer({ position, ...(created && { created }) })], state: {} as StreamState },
    takenAt: time(20),
    isAfterLoss: true,
  });

  it("exclude one that a backup after the loss saw before the first new message", () => {
    const live = consumer({ position: 260 });
    assert.deepEqual(replayTimes(live, { backups: [backupAt(10, 200), afterLoss(180)] }), []);
    assert.deepEqual(replayTimes(live, { backups: [backupAt(10, 200), afterLoss(181)] }), [time(10)]);
  });

  it("exclude one whose restart only a backup after the loss shows", () => {
    const replayAfter = (position: number): string[] =>
      replayTimes(consumer({ position: 260 }), { firstReused: 1, backups: [backupAt(10, 200), afterLoss(position)] });
    assert.deepEqual([replayAfter(50), replayAfter(210)], [[], [time(10)]]);
  });

  it("exclude one that the application has added to its new stream", () => {
    const withoutConsumer = { record: { consumers: [], state: {} as StreamState }, takenAt: time(10) };
    const backups = [withoutConsumer, afterLoss(50, 15)];
    assert.deepEqual(replayTimes(consumer({ created: 15, position: 260 }), { firstReused: 1, backups }), []);
  });

  it("exclude a queue's consumer that has only jobs in progress behind it", () => {
    const busy = {
      ...consumer({ position: 250 }),
      delivered: consumer({ position: 253 }).delivered,
      num_ack_pending: 3,
    };
    assert.deepEqual(replayTimes(busy, { sequences: SequenceRanges.from([[251, 260]]) }), []);
    const withSkippedJobs = SequenceRanges.from([
      [181, 200],
      [251, 260],
    ]);
    assert.deepEqual(replayTimes(busy, { sequences: withSkippedJobs }), [time(10)]);
  });

  it("exclude one that the merge rewinds past all new messages", () => {
    const notes = ["rewound", "partly", "ahead"].map((name) => ({ consumer: name, text: name }));
    const consumers = [
      { name: "rewound", goesBack: { isExact: true } },
      { name: "partly", goesBack: { isExact: false } },
      { name: "ahead" },
    ];
    assert.deepEqual(remainingNotes(notes, { consumers } as unknown as MergePlan), ["partly", "ahead"]);
  });
});
