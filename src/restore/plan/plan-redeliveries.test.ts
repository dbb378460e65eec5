import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { account, config, facts } from "../../../test/support/plan-orders.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { parseServerVersion, type ServerVersion } from "../../jetstream/server-version.ts";
import type { BackupDescription, BackupSource } from "../../source/backup-source.ts";
import { planRedeliveries, type RedeliveryInput, redeliveryLines } from "./plan-redeliveries.ts";
import { prepareRestore } from "./prepare-restore.ts";

describe("the redeliveries in a restore plan", () => {
  const pair = (sequence: number) => ({ consumer_seq: sequence, stream_seq: sequence });
  const worker = { name: "worker", config: {}, state: { delivered: pair(60), ack_floor: pair(9), pending: 2 } };
  const input: RedeliveryInput = {
    facts: { consumers: [worker], messages: 90, lastSequence: 100 },
    sequences: SequenceRanges.from([
      [1, 60],
      [71, 100],
    ]),
    lastDelivered: new Map([["worker", { consumer_seq: 80, stream_seq: 80 }]]),
    startsAtFloors: false,
    stream: { name: "S" },
    version: parseServerVersion("2.10.26") ?? assert.fail(),
  };
  const bounds = (change: Partial<RedeliveryInput>) =>
    planRedeliveries({ ...input, ...change }).flatMap((bound) => [bound.atMost, bound.deliveredBeforeBackup]);

  it("count the pending messages and all messages after the restored position", () => {
    assert.deepEqual(redeliveryLines(planRedeliveries(input)), [
      'consumer "worker" may receive up to 32 duplicates (12 of these messages had been delivered at the time of the backup)',
    ]);
    assert.deepEqual(bounds({ sequences: undefined, lastDelivered: undefined }), [42, null]);
  });

  it("are not a bound for a stream that copies messages from its origin again", () => {
    const plan = (stream: object) => planRedeliveries({ ...input, stream: { name: "S", ...stream } });
    const copies = [{}, { mirror: { name: "O" } }, { sources: [{ name: "O" }] }].map(plan);
    assert.deepEqual(
      copies.map(([bound]) => bound?.isUnbounded),
      [undefined, true, true],
    );
    assert.deepEqual(
      copies.map((copy) => redeliveryLines(copy).length),
      [1, 2, 2],
    );
  });

  it("count from the start if a new leader repeats the last message of each subject", () => {
    const facts = { ...input.facts, consumers: [{ ...worker, config: { deliver_policy: "last_per_subject" } }] };
    assert.deepEqual(bounds({ facts }), [32, 12]);
    assert.deepEqual(bounds({ facts, stream: { name: "S", num_replicas: 3 } }), [90, 70]);
  });

  it("count from the floor while an upgrade to 2.15 may make the restore recreate the consumers", () => {
    const bound = (num_replicas: number, version: ServerVersion): unknown => {
      const description = {
        config: { ...config, num_replicas },
        facts: { ...facts, consumers: [worker] },
        warnings: [],
      };
      const target = { version, clustered: true, account, streams: [], missing: [], maxPayload: 1_048_576 };
      const { plan } = prepareRestore({} as BackupSource, description as unknown as BackupDescription, target, {
        ifExists: "fail",
      });
      return plan.redeliveries?.[0]?.atMost;
    };
    const mixed = { ...input.version, alternatives: [parseServerVersion("2.15.3") ?? assert.fail()] };
    assert.deepEqual([bound(3, input.version), bound(1, mixed), bound(3, mixed)], [42, 42, 91]);
  });

  it("count from the floor or the start if the restore cannot set the state", () => {
    assert.deepEqual(bounds({ startsAtFloors: true }), [81, 61]);
    const inMemory = { ...worker, config: { mem_storage: true } };
    assert.deepEqual(bounds({ facts: { ...input.facts, consumers: [inMemory] } }), [90, 70]);
  });
});
