import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ListPace } from "./list-pace.ts";

/** The seconds of two minutes in which the streams are listed. */
function lists(streams: number, changes: (second: number) => boolean, withinMs?: number): readonly number[] {
  const pace = new ListPace(withinMs);
  pace.streams = streams;
  return Array.from({ length: 120 }, (_, second) => second).filter((second) => {
    pace.tick();
    if (changes(second)) pace.want();
    if (!pace.isDue) return false;
    pace.spend();
    return true;
  });
}

describe("the pace of lists", () => {
  it("lists a quiet account rarely, and at once after a change", () => {
    assert.equal(lists(250, () => false).length, 120);
    assert.deepEqual(
      lists(10_000, (second) => second === 7 || second === 8),
      [0, 7, 8, 58, 108],
    );
  });

  it("takes a second for each thousand streams while something changes all the time", () => {
    assert.equal(lists(1_000, () => true).length, 120);
    assert.deepEqual(lists(10_000, () => true).slice(0, 7), [0, 1, 2, 3, 11, 21, 31]);
  });

  it("follows a strict target, but is never faster than that", () => {
    assert.equal(lists(1_000, () => false, 2_000).length, 60);
    assert.equal(lists(10_000, () => false, 2_000).length, 12);
  });
});
