import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { EntryBatcher } from "../../formats/archive/entry-batcher.ts";
import { Kernels } from "../../formats/kernels/kernels.ts";
import { KeyedHash } from "./keyed-hash.ts";
import { SegmentCutter } from "./segment-cutter.ts";

describe("cutting segments", () => {
  it("gives the same segments, however the messages are split into reads", () => {
    const messages = [200, 200_000, 50_000, 900_000, 200_000].map((size) => randomBytes(size));
    const cut = (readings: readonly (readonly number[])[]): readonly string[] => {
      const segments: string[] = [];
      const cutter = new SegmentCutter(new KeyedHash("key"), ({ first, last, name }) => {
        segments.push(`${first} to ${last}: ${name}`);
      });
      for (const reading of readings) {
        // Each reading has memory of its own.
        const batcher = new EntryBatcher(Kernels.create(), (batch) => cutter.messages(batch));
        for (const index of reading) {
          const payload = messages[index] as Uint8Array;
          batcher.take(index + 1, BigInt(index), Buffer.from("S.1"), new Uint8Array(), payload);
        }
        batcher.flush();
      }
      cutter.flush();
      return segments;
    };
    assert.deepEqual(cut([[0], [1, 2], [3], [4]]), cut([[0, 1, 2, 3, 4]]));
  });
});
