import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { chooseStreams } from "./backup-round.ts";

const look = (sizes: Readonly<Record<string, number>>, missing: readonly string[] = []) => ({
  account: "APP",
  list: {
    streams: Object.entries(sizes).map(([name, bytes]) => ({ config: { name }, state: { bytes } }) as StreamInfo),
    missing: [...missing],
    offline: {},
  },
});
const all = { streams: null, exclude: [] };
const gigabyte = 2 ** 30;

describe("the streams of a backup", () => {
  it("are all but the excluded ones, or those that are named, whichever list is shorter", () => {
    const streams = look({ A: 1, B: 1, C: 1, TMP_1: 1 });
    assert.deepEqual(chooseStreams([streams], all, new Set()), {
      streams: undefined,
      exclude: undefined,
      count: 4,
      large: [],
    });
    const { exclude } = chooseStreams([streams], { streams: null, exclude: ["TMP_*"] }, new Set());
    assert.deepEqual(exclude, ["APP/TMP_1"]);
    const { streams: named, count } = chooseStreams([streams], { streams: ["APP/A"], exclude: [] }, new Set());
    assert.deepEqual([named, count], [["APP/A"], 1]);
  });

  it("are without large ones that are new: these would hold up the others", () => {
    const streams = look({ OLD: gigabyte, NEW: gigabyte, SMALL: 1 }, ["DEAD"]);
    const { large, exclude, count } = chooseStreams([streams], all, new Set(["APP/OLD"]));
    assert.deepEqual([large, exclude, count], [["APP/NEW"], ["APP/NEW"], 3]);
  });
});
