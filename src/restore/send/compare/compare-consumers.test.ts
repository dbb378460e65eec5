import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sketchConsumer } from "../../../../test/support/sketch-consumer.ts";
import { type ComparedConsumer, compareConsumers, toComparedConsumer } from "./compare-consumers.ts";

type Position = readonly [delivered: number, ackFloor: number, unacknowledged?: number];

const at = ([delivered, ackFloor, unacknowledged]: Position, name = "c"): ComparedConsumer => ({
  name,
  position: { delivered, ackFloor, ...(unacknowledged !== undefined && { unacknowledged }) },
});

function assertMoves(was: Position, cases: readonly (readonly [Position, string])[], firstSequence?: number): void {
  for (const [is, outcome] of cases) {
    const codes = compareConsumers([at(was)], [at(is)], [], firstSequence).map(({ code }) => code);
    assert.deepEqual(codes, outcome === "same" ? [] : [`consumer-${outcome}`], `${was} to ${is}`);
  }
}

describe("the comparison of consumers", () => {
  it("notices each number of a position, and calls a consumer behind if it gets any message again", () => {
    assertMoves(
      [15, 12, 2],
      [
        [[15, 12, 2], "same"],
        [[14, 12, 2], "behind"],
        [[16, 12, 2], "ahead"],
        [[15, 11, 2], "behind"],
        [[15, 13, 2], "ahead"],
        [[15, 12, 3], "behind"],
        [[15, 12, 0], "ahead"],
        [[16, 12, 3], "ahead"],
        [[16, 11, 2], "behind"],
        [[14, 13, 1], "behind"],
      ],
    );
  });

  it("finds a consumer at its floor only if it has forgotten all deliveries since, and nothing else", () => {
    assertMoves(
      [15, 12, 2],
      [
        [[12, 12, 0], "at-floor"],
        [[13, 12, 0], "behind"],
        [[12, 11, 0], "behind"],
        [[12, 12, 1], "behind"],
      ],
    );
  });

  it("compares unacknowledged messages only if both sides count them", () => {
    assertMoves([15, 12, 2], [[[15, 12], "same"]]);
    assertMoves([15, 12], [[[15, 12, 3], "same"]]);
    assertMoves([15, 12], [[[12, 12, 0], "behind"]]);
    assert.deepEqual(compareConsumers([at([15, 12])], [{ name: "c" }], []), []);
  });

  it("lets a consumer skip exactly the messages that the stream no longer has", () => {
    const cases = [
      [[15, 13, 1], "same"],
      [[15, 14, 1], "ahead"],
      [[16, 13, 1], "ahead"],
      [[13, 13, 0], "behind"],
    ] as const;
    assertMoves([15, 12, 2], cases, 14);
    assertMoves([15, 12, 2], [[[19, 19, 0], "same"]], 20);
    assertMoves([15, 12, 2], [[[15, 12, 3], "behind"]], 13);
    assertMoves([15, 12, 2], [[[15, 11, 2], "behind"]], 12);
  });

  it("judges each consumer by its own name", () => {
    const expected = [at([5, 5], "same"), at([7, 7], "moved"), at([5, 5], "gone"), at([5, 5], "mute")];
    const found = [at([5, 5], "moved"), at([5, 5], "new"), at([5, 5], "same")];
    const deviations = compareConsumers(expected, found, ["mute"]);
    assert.deepEqual(deviations.map(({ consumer, code }) => `${consumer}: ${code}`).sort(), [
      "gone: consumer-missing",
      "moved: consumer-behind",
      "mute: consumer-silent",
      "new: consumer-added",
    ]);
  });

  it("tells the old and the new numbers", () => {
    const numbersOf = (is: Position) => compareConsumers([at([15, 12, 2])], [at(is)], [])[0]?.text.match(/\d+/g);
    assert.deepEqual(numbersOf([16, 13, 2]), ["15", "16", "12", "13"]);
    assert.deepEqual(numbersOf([16, 13, 3]), ["15", "16", "12", "13", "2", "3"]);
  });

  it("takes a position from the sequences of the stream, and not from those of the consumer", () => {
    const info = { ...sketchConsumer({ position: 12, deliveries: 4, waiting: 9 }), num_ack_pending: 2 };
    assert.deepEqual(
      toComparedConsumer({ ...info, delivered: { stream_seq: 15, consumer_seq: 6 } }),
      at([15, 12, 2], "ship"),
    );
  });
});
