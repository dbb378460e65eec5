import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { planMerges } from "./merge-levels.ts";

const mib = 1024 * 1024;

/** Plays backups of `kib` each, whose messages compress `ratio` times. One sequence stands for one KiB. */
function play(backups: number, kib: number, ratio: number): { mostPacks: number; rewrites: number } {
  let packs = 0;
  const write = (first: number, last: number): Segment[] => {
    const pack = String(packs++);
    return Array.from({ length: Math.ceil((last - first + 1) / 2048) }, (_, index) => {
      const messages = Math.min(2048, last - first + 1 - index * 2048);
      const range = { first: first + index * 2048, last: first + index * 2048 + messages - 1, messages };
      const place = { pack, offset: (index * 2 * mib) / ratio, length: (messages * 1024) / ratio };
      return { ...range, ...place, bytes: messages * 1024, firstTime: 0, name: "" };
    });
  };
  const segments: Segment[] = [];
  let [rewritten, mostPacks] = [0, 0];
  for (let run = 0; run < backups; run++) {
    for (const group of planMerges(segments, SequenceRanges.from([[1, backups * kib]]), () => true)) {
      const [first, last] = [group.segments[0], group.segments.at(-1)] as [Segment, Segment];
      segments.splice(segments.indexOf(first), group.segments.length, ...write(first.first, last.last));
      rewritten += group.liveBytes;
    }
    segments.push(...write(run * kib + 1, (run + 1) * kib));
    mostPacks = Math.max(mostPacks, new Set(segments.map(({ pack }) => pack)).size);
  }
  assert.ok(segments.every(({ first }, index) => first === (segments[index - 1]?.last ?? 0) + 1));
  return { mostPacks, rewrites: rewritten / (backups * kib * 1024) };
}

describe("the levels of merges", () => {
  it("RP-90: keep the packs of a stream few, and write a message again at most four times", () => {
    for (const [backups, kib, ratio, most] of [
      [4_200, 32, 50, 4],
      [1_000, 130, 1, 2],
      [200, 1_500, 5, 2],
    ] as const) {
      const { mostPacks, rewrites } = play(backups, kib, ratio);
      assert.ok(mostPacks <= 32 && rewrites > 0 && rewrites <= most, `${kib} KiB: ${mostPacks}, ${rewrites}`);
    }
  });

  it("RP-90: leave large backups alone", () => assert.equal(play(40, 5_000, 1).rewrites, 0));
});
