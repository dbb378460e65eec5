import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type SizedStream, splitStreams } from "./split-streams.ts";

const gib = 2 ** 30;
const stream = (key: string, size: number, ...origins: string[]): SizedStream => ({ key, bytes: size * gib, origins });

function loads(streams: readonly SizedStream[], count: number): number[] {
  const indexes = splitStreams(streams, count);
  const sizeOf = (index: number): number =>
    streams.reduce((sum, { key, bytes }) => sum + (indexes.get(key) === index ? bytes / gib : 0), 0);
  return Array.from({ length: count }, (_, index) => sizeOf(index));
}

describe("the split of a restore", () => {
  it("SH-9: balances by size", () => {
    const small = Array.from({ length: 90 }, (_, index) => stream(`S${index}`, 1));
    assert.deepEqual(loads([...small, stream("LARGE", 30)], 4), [30, 30, 30, 30]);
    const empty = splitStreams(
      small.map((one) => ({ ...one, bytes: 0 })),
      3,
    );
    assert.deepEqual(
      [...Map.groupBy(empty.values(), (index) => index).values()].map(({ length }) => length),
      [30, 30, 30],
    );
  });

  it("keeps a copy with its origin, unless they are more than a shard's share", () => {
    const pair = [stream("M", 5, "O"), stream("O", 5)];
    const indexesOf = (...given: Parameters<typeof splitStreams>) =>
      pair.map(({ key }) => splitStreams(...given).get(key));
    assert.deepEqual(indexesOf([...pair, stream("X", 11)], 2), [1, 1]);
    assert.deepEqual(indexesOf(pair, 2), [1, 0]);
    assert.deepEqual(indexesOf(pair, 2, { keepsTogether: true }), [0, 0]);
    const origins = Array.from({ length: 39 }, (_, index) => stream(`S${index}`, 1));
    assert.deepEqual(loads([stream("ALL", 1, ...origins.map(({ key }) => key)), ...origins], 4), [10, 10, 10, 10]);
  });

  it("SH-9: gives each stream one shard, and no copy a lower one than its origin, also in circles", () => {
    let seed = 7;
    const random = (below: number): number => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed % below;
    };
    for (let round = 0; round < 500; round++) {
      const length = 1 + random(30);
      const count = 1 + random(9);
      const streams = Array.from({ length }, (_, index) =>
        stream(`S${index}`, random(20), ...Array.from({ length: random(3) }, () => `S${random(length + 2)}`)),
      );
      const indexes = splitStreams(streams, count);
      for (const { key, origins } of streams) {
        const own = indexes.get(key) ?? assert.fail(`${key} has no shard`);
        assert.ok(own < count && origins.every((origin) => (indexes.get(origin) ?? 0) <= own), JSON.stringify(streams));
      }
    }
  });
});
