import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ArchivedConsumer } from "../../formats/archive/archive-report.ts";
import { factsOfState } from "../../formats/directory/archive-facts.ts";
import { pendingAcks, redelivered } from "../../formats/filestore/consumer-state.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { SequencePair } from "../../jetstream/api-types.ts";
import { type ConsumersCase, type MergedConsumers, mergeConsumers } from "./merge-consumers.ts";
import { withMoves } from "./move-consumers.ts";
import { Shifts } from "./shifts.ts";

const now = BigInt(Date.now()) * 1_000_000n;
const times = { postponed: now + 3_600_000_000_000n, working: now - 1_000_000_000n };
const setOf = (...sequences: number[]): SequenceRanges => SequenceRanges.from(sequences.map((one) => [one, one]));

/** Each pending message has had two redeliveries. */
function worker(delivered: number, pending: Record<number, keyof typeof times> = {}, config = {}): ArchivedConsumer {
  const rows = Object.entries(pending).map(([sequence, kind]) => [Number(sequence), times[kind]] as const);
  const floor = (rows[0]?.[0] ?? delivered + 1) - 1;
  const state = {
    delivered: { consumer: delivered + 2 * rows.length, stream: delivered },
    ackFloor: { consumer: floor, stream: floor },
    pending: pendingAcks(rows.map(([sequence, time]) => [sequence, sequence, time])),
    redelivered: redelivered(rows.map(([sequence]) => [sequence, 2])),
  };
  return { name: "worker", config: { durable_name: "worker", ack_policy: "explicit", ...config }, state };
}

interface Scene {
  readonly backedUp: ArchivedConsumer;
  readonly live?: ArchivedConsumer;
  readonly liveMessages: SequenceRanges;
  readonly returning: SequenceRanges;
  /** Default: all returning messages. */
  readonly wanted?: SequenceRanges;
  /** The stream was recreated, and its messages move by so much. */
  readonly shift?: number;
  readonly keepOrder?: boolean;
  /** What the server reported at the time of the backup. */
  readonly lastDelivered?: SequencePair;
}

function merge(scene: Scene) {
  const { backedUp, live, liveMessages, returning, wanted = returning, shift = 0, keepOrder, lastDelivered } = scene;
  const config = { name: "JOBS", retention: "workqueue" } as const;
  const description = {
    config,
    created: undefined,
    facts: factsOfState({}),
    storedBytes: 0,
    warnings: [],
    inexact: [],
    lastDelivered: lastDelivered && new Map([["worker", lastDelivered]]),
  };
  const shifts = new Shifts().with(1, shift);
  const sequences = returning.union(shifts.placeAll(liveMessages));
  const relation = shift > 0 ? "created-anew" : "continued";
  const stream: ConsumersCase = {
    alignment: { relation, older: new Shifts(), newer: shifts, fork: 1, overlapsInTime: false },
    older: { consumers: [backedUp], lastSequence: returning.last, description },
    newer: { consumers: live ? [live] : [], sequences: liveMessages, lastSequence: liveMessages.last, description },
    comingBack: new Set(["worker"]),
    returning,
    sequences,
    lastSequence: sequences.last,
    unacknowledged: new Map([["worker", wanted]]),
    keepOrder,
  };
  return mergeConsumers(stream);
}

/** The position, each pending message with its timer and redeliveries, and whether timers were lost. */
function summarize({ consumers, lostTimers }: MergedConsumers): string {
  const { delivered, pending, redelivered: again } = consumers[0]?.state ?? assert.fail();
  const rows = Array.from(pending.stream, (sequence, row) => {
    const kind = Object.entries(times).find(([, time]) => time === pending.time[row])?.[0] ?? "due";
    return `${sequence} ${kind} ${again.count[again.stream.indexOf(sequence)] ?? 0}`;
  });
  return [`at ${delivered.stream}`, ...rows, ...(lostTimers.length > 0 ? ["lost"] : [])].join(", ");
}

describe("MG-62: the timers of pending messages in a merge", () => {
  const pending = { 2: "postponed", 4: "working" } as const;
  const purged = { backedUp: worker(0), live: worker(6, pending), liveMessages: setOf(2, 4, 7) };

  it("stay, and only restored messages are due at once", () => {
    const expected = "at 4, 1 due 0, 2 postponed 2, 3 due 0, 4 working 2";
    assert.equal(summarize(merge({ ...purged, returning: setOf(1, 3, 5) })), expected);
  });

  it("stay for a consumer that is restored", () => {
    const merged = merge({ backedUp: worker(6, pending), liveMessages: setOf(), returning: setOf(2, 4) });
    assert.equal(summarize(merged), "at 6, 2 postponed 2, 4 working 2");
  });

  it("are those of the backup for purged messages", () => {
    const merged = merge({
      backedUp: worker(6, pending),
      live: worker(6),
      liveMessages: setOf(7),
      returning: setOf(2, 4, 5),
    });
    assert.equal(summarize(merged), "at 4, 2 postponed 2, 4 working 2");
  });

  it("follow renumbered messages, unless a worker is about to acknowledge the new sequence", () => {
    const live = worker(3, { 1: "postponed", 2: "postponed", 3: "working" });
    const scene = { backedUp: worker(1), live, liveMessages: setOf(1, 2, 3), returning: setOf(1), wanted: setOf() };
    assert.equal(summarize(merge({ ...scene, shift: 1 })), "at 4, 2 postponed 2, 3 due 2, 4 working 2, lost");
  });

  it("stay if a consumer with a low max_deliver needs only later messages", () => {
    const scene = { ...purged, live: worker(6, pending, { max_deliver: 2 }) };
    assert.equal(summarize(merge({ ...scene, returning: setOf(5) })), "at 4, 2 postponed 2, 4 working 2");
    assert.equal(summarize(merge({ ...scene, returning: setOf(1) })), "at 0, lost");
  });

  it("are reported as lost with --keep-order", () => {
    assert.equal(summarize(merge({ ...purged, returning: setOf(1), keepOrder: true })), "at 0, lost");
  });

  it("stay through a move, unless it goes back before them", () => {
    const merged = merge({ ...purged, returning: setOf() });
    const counts = { missed: 0, again: 0, unsure: 0, skipped: 0, gone: 0, mayBeFewerGone: false, isEstimate: false };
    const move = { name: "worker", cause: "created-anew", backup: null, from: 6, position: 0, ...counts } as const;
    const stream = { sequences: setOf(1, 2, 4, 7), returning: setOf() };
    const kept = { least: 1, pending: [[1, 1]] } as const;
    assert.equal(
      summarize(withMoves(merged, [{ ...move, kept }], stream)),
      "at 6, 1 due 0, 2 postponed 2, 4 working 2",
    );
    assert.equal(summarize(withMoves(merged, [move], stream)), "at 0, lost");
  });
});

it("counts the acknowledged messages between pending ones as duplicates, if the backup has only the floor", () => {
  // An earlier merge made 3 of the messages 13 to 73 pending, and workers have had 2 more since the backup.
  const live = worker(80);
  const { outcomes } = merge({
    backedUp: worker(12),
    lastDelivered: { consumer_seq: 15, stream_seq: 73 },
    live: { ...live, state: { ...(live.state ?? assert.fail()), delivered: { consumer: 17, stream: 80 } } },
    liveMessages: setOf(),
    returning: SequenceRanges.from([[13, 80]]),
  });
  assert.deepEqual([outcomes[0]?.gets, outcomes[0]?.twice], [68, 63]);
});
