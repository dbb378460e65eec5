import assert from "node:assert/strict";
import { it } from "node:test";
import { sketchConsumer } from "../../../test/support/sketch-consumer.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { isOvertaken } from "./loss-between.ts";

it("MG-07: a backup shows that its worker went on after it was asked, also if more messages came than left", () => {
  const config = { name: "EVENTS", retention: "interest" } as const;
  const consumers = [sketchConsumer({ position: 450, waiting: 520 })];
  const from = (first: number): boolean =>
    isOvertaken({ config, consumers, through: 1_031, live: SequenceRanges.from([[first, 1_031]]) });
  assert.deepEqual([from(451), from(482)], [false, true]);
});
