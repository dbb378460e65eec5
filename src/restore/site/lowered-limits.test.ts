import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { SiteServer } from "../../jetstream/accounts/site.ts";
import { loweredLimits } from "./lowered-limits.ts";

const gib = 2 ** 30;
/** What a server without the setting takes: three quarters of the free blocks. */
const shareOf = (freeBlocks: number): number => freeBlocks * 3_072;

function warningsAt(was: number, is: number): readonly string[] {
  const server = (maxStorage: number): SiteServer => ({
    name: "n1",
    version: "2.15.1",
    cluster: null,
    domain: null,
    tags: [],
    jetstream: { maxMemory: gib, maxStorage },
    settings: {},
  });
  return loweredLimits([server(was)], [server(is)]).map(({ text }) => text);
}

describe("the space of a new server", () => {
  it("is named if it was set lower, or is at most half of the old", () => {
    assert.deepEqual(warningsAt(20 * gib, 15 * gib), [
      "max_file_store is 15.0 GiB, but was 20.0 GiB on the original site",
    ]);
    assert.equal(warningsAt(shareOf(6_000_001), shareOf(2_000_001)).length, 1);
  });

  it("is not named if a little less of the disk is free, also if that size is round by chance", () => {
    for (let free = 5_996_000; free < 6_000_001; free++)
      assert.deepEqual(warningsAt(shareOf(6_000_001), shareOf(free)), []);
  });
});
