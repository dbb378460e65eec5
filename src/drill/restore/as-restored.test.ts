import assert from "node:assert/strict";
import { it } from "node:test";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { encodeConsumerState, redelivered } from "../../formats/filestore/consumer-state.ts";
import { PendingColumns } from "../../formats/filestore/pending-columns.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamState } from "../../jetstream/api-types.ts";
import { asRestored } from "./as-restored.ts";

it("a drill expects no pending job that a worker finished while the backup ran, and every other one", () => {
  const pending = new PendingColumns(3);
  for (const sequence of [62, 63, 64]) pending.add(sequence, sequence, 1_700_000_000_000_000_000n);
  const delivered = { consumer: 64, stream: 64 };
  const ackFloor = { consumer: 61, stream: 61 };
  const state = encodeConsumerState({ delivered, ackFloor, pending: pending.build(), redelivered: redelivered([]) });
  const consumer = {
    ...sketchConsumer({ position: 64 }),
    num_ack_pending: 3,
    exactState: Buffer.from(state).toString("base64"),
  };
  const waiting = (first: number): number =>
    asRestored(consumer, {
      through: 70,
      state: { last_seq: 70 } as StreamState,
      live: SequenceRanges.from([[first, 70]]),
    }).num_ack_pending;
  assert.deepEqual([waiting(62), waiting(63)], [3, 2]);
});
