import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { Segment } from "../../repository/snapshots/stream-record.ts";
import { planFrugalMerges, planSegmentMerges } from "./merge-levels.ts";

const mib = 1024 * 1024;

/** Plays backups of `kib` each, whose messages compress `ratio` times. One sequence stands for one KiB. */
function play(backups: number, kib: number, ratio: number): { maxPacks: number; rewrites: number } {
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
  let rewritten = 0;
  let maxPacks = 0;
  for (let run = 0; run < backups; run++) {
    for (const group of planSegmentMerges(segments, SequenceRanges.from([[1, backups * kib]]), () => true)) {
      const first = group.segments[0] as Segment;
      const last = group.segments.at(-1) as Segment;
      segments.splice(segments.indexOf(first), group.segments.length, ...write(first.first, last.last));
      rewritten += group.liveBytes;
    }
    segments.push(...write(run * kib + 1, (run + 1) * kib));
    maxPacks = Math.max(maxPacks, new Set(segments.map(({ pack }) => pack)).size);
  }
  assert.ok(segments.every(({ first }, index) => first === (segments[index - 1]?.last ?? 0) + 1));
  return { maxPacks, rewrites: rewritten / (backups * kib * 1024) };
}

describe("the levels of merges", () => {
  it("RP-90: keep the packs of a stream few, and write a message again at most four times", () => {
    for (const [backups, kib, ratio, most] of [
      [4_200, 32, 50, 4],
      [1_000, 130, 1, 2],
      [200, 1_500, 5, 2],
    ] as const) {
      const { maxPacks, rewrites } = play(backups, kib, ratio);
      assert.ok(maxPacks <= 32 && rewrites > 0 && rewrites <= most, `${kib} KiB: ${maxPacks}, ${rewrites}`);
    }
  });

  it("RP-90: leave large backups alone", () => assert.equal(play(40, 5_000, 1).rewrites, 0));
});

describe("merges with retention per stream", () => {
  const dayStart = Date.parse("2026-03-04T00:00Z");
  /** The sequences that are merged, if each backup has added one segment of 100 KiB. */
  function merged(earlier: number, today: number): readonly string[] {
    const segments = Array.from({ length: earlier + today }, (_, index): Segment => {
      const firstTime = dayStart / 1_000 + index - earlier;
      const range = { first: index + 1, last: index + 1, messages: 1 };
      return { ...range, pack: String(index), offset: 0, length: 1, bytes: 100 * 1024, firstTime, name: "" };
    });
    const live = SequenceRanges.from([[1, segments.length]]);
    const groups = planFrugalMerges(segments, live, { mayMerge: () => true, now: dayStart + 60_000 });
    return groups.map((group) => `${group.segments[0]?.first}-${group.segments.at(-1)?.last}`);
  }

  it("RT-22: copy nothing that an earlier day's backup has, until the stream has too many batches", () => {
    assert.deepEqual(merged(990, 7), []);
    assert.deepEqual(merged(990, 8), ["991-998"]);
    assert.deepEqual(merged(1_008, 0), ["985-1005"]);
  });
});
