import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { planRedeliveries, type RedeliveryInput, redeliveryLines } from "./plan-redeliveries.ts";

describe("the redeliveries in a restore plan", () => {
  const pair = (sequence: number) => ({ consumer_seq: sequence, stream_seq: sequence });
  const worker = { name: "worker", config: {}, state: { delivered: pair(60), ack_floor: pair(9), pending: 2 } };
  const input: RedeliveryInput = {
    facts: { consumers: [worker], messages: 90, lastSequence: 100 },
    sequences: SequenceRanges.from([
      [1, 60],
      [71, 100],
    ]),
    lastDelivered: new Map([["worker", 80]]),
    startsAtFloors: false,
  };
  const bounds = (change: Partial<RedeliveryInput>) =>
    planRedeliveries({ ...input, ...change }).flatMap((bound) => [bound.atMost, bound.deliveredBeforeBackup]);

  it("count the pending messages and all messages after the restored position", () => {
    assert.deepEqual(redeliveryLines(planRedeliveries(input)), [
      'consumer "worker" may receive up to 32 duplicates (12 of these messages had been delivered at the time of the backup)',
    ]);
    assert.deepEqual(bounds({ sequences: undefined, lastDelivered: undefined }), [42, null]);
  });

  it("count from the floor or the start if the restore cannot set the state", () => {
    assert.deepEqual(bounds({ startsAtFloors: true }), [81, 61]);
    const inMemory = { ...worker, config: { mem_storage: true } };
    assert.deepEqual(bounds({ facts: { ...input.facts, consumers: [inMemory] } }), [90, 70]);
  });
});
