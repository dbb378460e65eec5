import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer as consumer, sketchTime as time } from "../../../test/support/sketch-consumer.ts";
import { encodeConsumerState, pendingAcks, redelivered } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ConsumerInfo, StreamState } from "../../jetstream/api-types.ts";
import type { FormerConsumer } from "../../repository/snapshots/stream-record.ts";
import { type ConsumersBefore, type ConsumersNow, formerConsumers, isAhead } from "./former-consumers.ts";

interface Backup extends Partial<Omit<ConsumersNow, "at">>, Partial<Pick<ConsumersBefore, "restores">> {
  /** In minutes. */
  readonly at?: number;
}

/** What the last of these backups remembers. They are ten minutes apart, unless they say otherwise. */
function remembered(first: readonly ConsumerInfo[], ...later: readonly Backup[]): readonly FormerConsumer[] {
  const state = { last_seq: 200, last_ts: time(9) } as StreamState;
  let record: ConsumersBefore["record"] = { consumers: first, state };
  let takenAt = time(10);
  for (const [index, { at = 20 + index * 10, restores = [], consumers = [], ...rest }] of later.entries()) {
    const sequences = SequenceRanges.from([[1, 300]]);
    const now = { config: { name: "ORDERS" }, ahead: [], isContinued: true, sequences, ...rest, consumers };
    const former = formerConsumers({ record, takenAt, restores }, { ...now, at: time(at) });
    record = { consumers, former, state };
    takenAt = time(at);
  }
  return record.former ?? [];
}

const told = (...given: Parameters<typeof remembered>): string[] =>
  remembered(...given).map(({ cause, position }) => `${cause} ${position}`);

const old = consumer({ position: 150, waiting: 50 });
const fromNew = { created: 15, config: { deliver_policy: "new" } };
const merge = { at: time(16), action: "merge", returned: 0 } as const;

describe("the positions that consumers have lost", () => {
  it("CU-01: remembers a deleted consumer, and its successor until that has caught up", () => {
    const successor = (position: number): Backup => ({ consumers: [consumer({ created: 25, position })] });
    assert.deepEqual(told([old], {}), ["deleted 150"]);
    assert.deepEqual(told([old], {}, successor(0), successor(149)), ["created-anew 150"]);
    assert.deepEqual(told([old], {}, successor(0), successor(150)), []);
  });

  it("CU-01: takes no restart for a recreation if the backlog had included messages before the start sequence", () => {
    const config = { deliver_policy: "by_start_sequence", opt_start_seq: 51, filter_subject: "orders.>" };
    const waiting = consumer({ config, position: 50, deliveries: 0, waiting: 200 });
    const restarted = (deliveries: number): Backup => ({
      config: { name: "ORDERS", retention: "interest" },
      consumers: [consumer({ config, created: 15, position: 200, deliveries })],
    });
    assert.deepEqual(told([waiting], restarted(150)), []);
    assert.deepEqual(told([waiting], restarted(149)), ["created-anew 50"]);
  });

  it("CU-01: remembers where a successor began that has skipped messages, however far it gets", () => {
    const at = (position: number): Backup => ({
      consumers: [consumer({ ...fromNew, position, deliveries: position - 200 })],
    });
    assert.deepEqual(remembered([old], at(200), at(290))[0]?.next?.start, { sequence: 201 });
    assert.deepEqual(remembered([old], at(210), at(290))[0]?.next?.start, { time: time(15), isEarly: true });
  });

  it("CU-11: remembers the position of a consumer that a server restarted at the end of its stream", () => {
    const single = { deliver_policy: "new", num_replicas: 1 };
    const replicated = { name: "ORDERS", num_replicas: 3, subjects: ["orders.>"] };
    const toldOf = (config: Record<string, unknown>, ...states: readonly (readonly [number, number])[]): string[] =>
      told(
        [consumer({ config, position: 50 })],
        ...states.map(([position, deliveries]) => ({
          config: replicated,
          consumers: [consumer({ config, position, deliveries })],
        })),
      );
    assert.deepEqual(toldOf(single, [150, 60], [290, 200]), ["ahead 50"]);
    assert.deepEqual(toldOf({ ...single, filter_subject: "orders.>" }, [150, 60]), ["ahead 50"]);
    assert.deepEqual(toldOf({ ...single, filter_subject: "orders.eu" }, [150, 10]), ["ahead 50"]);
    assert.deepEqual(toldOf({ deliver_policy: "last", mem_storage: true }, [90, 0]), ["ahead 50"]);
    // These have kept their state, have missed nothing, or were reset on request.
    assert.deepEqual(toldOf(single, [150, 150]), []);
    assert.deepEqual(toldOf({ ...single, filter_subject: "orders.eu" }, [150, 60]), []);
    assert.deepEqual(toldOf(single, [50, 0]), []);
    assert.deepEqual(toldOf({ num_replicas: 1 }, [150, 0]), []);
  });

  it("CU-01: sees a successor with the same settings that has had more deliveries than the old consumer", () => {
    const young = consumer({ config: fromNew.config, position: 150, deliveries: 5, waiting: 50 });
    assert.deepEqual(told([young], { consumers: [consumer({ ...fromNew, position: 230, deliveries: 30 })] }), [
      "created-anew 150",
    ]);
  });

  it("CU-08: sees a consumer go back although a pending message has kept its floor at the start", () => {
    const state = encodeConsumerState({
      delivered: { consumer: 150, stream: 150 },
      ackFloor: { consumer: 0, stream: 0 },
      pending: pendingAcks([[1, 1, 0n]]),
      redelivered: redelivered([]),
    });
    const stuck = {
      ...old,
      ack_floor: { consumer_seq: 0, stream_seq: 0 },
      num_ack_pending: 1,
      exactState: Buffer.from(state).toString("base64"),
    };
    const consumers = [consumer({ position: 0 })];
    const [former] = remembered([stuck], { consumers });
    assert.deepEqual([former?.cause, former?.aboveFloor?.exact], ["went-back", { upTo: 150, pending: [[1, 1]] }]);
    assert.deepEqual(told([stuck], { consumers: [stuck] }), []);
    assert.deepEqual(told([stuck], { consumers, restores: [merge] }), [], "a swap may restart it at its floor");
  });

  it("CU-02: takes no ordinary day for a lost position", () => {
    const quiet = consumer({ config: fromNew.config, position: 150, deliveries: 5, waiting: 50 });
    const restarted = consumer({ ...fromNew, position: 230, deliveries: 85 });
    assert.deepEqual(told([quiet], { consumers: [restarted] }), [], "an update and a restart change the creation time");
    const ephemeral = consumer({ position: 150, config: { durable_name: undefined } });
    assert.deepEqual(told([ephemeral, consumer({ name: "copy", position: 9, config: { sourcing: true } })], {}), []);
    const queue = { name: "JOBS", retention: "workqueue" } as const;
    assert.deepEqual(told([old], { config: queue, consumers: [consumer({ created: 15, position: 0 })] }), []);
    const setBack = { consumers: [consumer({ created: 15, position: 20, deliveries: 150 })] };
    assert.deepEqual(told([old], { ...setBack, restores: [{ ...merge, returned: 130 }] }), []);
  });

  it("CU-01: remembers the backlog that an interest stream has dropped, until messages have come back", () => {
    const config = { name: "EVENTS", retention: "interest" } as const;
    const successor = { config, consumers: [consumer({ created: 15, position: 210, deliveries: 10 })] };
    assert.deepEqual(remembered([old], successor, successor)[0]?.backlog, { messages: 50, last: 200 });
    assert.deepEqual(told([old], successor, { ...successor, restores: [{ ...merge, returned: 50 }] }), []);
    assert.deepEqual(told([consumer({ position: 200 })], successor), []);
  });

  it("keeps a deleted consumer when a hundred others have expired since", () => {
    const config = { inactive_threshold: 1e9 };
    const pods = Array.from({ length: 120 }, (_, at) => consumer({ name: `pod${at}`, position: 1, config }));
    const former = remembered([old, ...pods], { consumers: pods }, {});
    assert.deepEqual([former.length, former[0]?.name], [100, "ship"]);
  });

  it("remembers a consumer that went back by itself", () => {
    assert.deepEqual(told([old], { consumers: [consumer({ position: 0 })] }), ["went-back 150"]);
  });

  it("ends with the undo of that consumer, and keeps the others", () => {
    const both = [old, consumer({ name: "bill", position: 70 })];
    const restores = [{ ...merge, at: time(26), movedConsumers: ["ship"] }];
    const back = [consumer({ created: 25, position: 150, deliveries: 0 })];
    assert.deepEqual(told(both, {}, { consumers: back, restores }), ["deleted 70"]);
    assert.deepEqual(told(both, { consumers: back, restores }), ["deleted 70"]);
  });

  it("forgets positions after 30 days, with their sequences, and when a later day has brought another change", () => {
    const day = 24 * 60;
    assert.deepEqual(told([old], {}, { at: 29 * day }), ["deleted 150"]);
    assert.deepEqual(told([old], {}, { at: 31 * day }), []);
    assert.deepEqual(told([old], {}, { isContinued: false }), []);
    assert.deepEqual(told([old], {}, { restores: [{ ...merge, action: "replace" }] }), []);
    const successor = { consumers: [consumer({ ...fromNew, position: 210, deliveries: 10 })] };
    assert.deepEqual(told([old], successor, { at: 60 }), ["created-anew 150", "deleted 210"]);
    assert.deepEqual(told([old], successor, { at: 2 * day }), ["deleted 210"]);
  });

  it("CU-05: remembers a consumer that was ahead once, also after publishers have passed it", () => {
    const ahead = { consumers: [consumer({ position: 260 })], ahead: ["ship"] };
    const passed = { consumers: [consumer({ position: 280 })], at: 60 * 24 * 60 };
    const [one, ...more] = remembered([old], ahead, ahead, passed);
    assert.deepEqual([one?.position, one?.next?.start, more], [150, { sequence: 261 }, []]);
    assert.deepEqual(told([old], { ...ahead, isContinued: false }), ["ahead 150"]);
    assert.deepEqual(told(ahead.consumers, ahead), ["ahead 0"], "a backup in which it is ahead has no position");
    assert.deepEqual(told([old], ahead, { consumers: [consumer({ created: 25, position: 3 })] }), ["created-anew 150"]);
  });

  it("CU-05: does not call a consumer ahead that waits for its start", () => {
    const config = { deliver_policy: "by_start_sequence", opt_start_seq: 501 };
    assert.equal(isAhead(consumer({ config, position: 500, deliveries: 0 }), 200), false);
    assert.deepEqual([isAhead(old, 150), isAhead(old, 149)], [false, true]);
  });
});
