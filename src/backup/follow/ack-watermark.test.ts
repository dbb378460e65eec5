import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { AckWatermark, type Output } from "./ack-watermark.ts";

const confirmed = (...times: number[]): Output[] =>
  times.map((confirmedAt) => ({ confirmedAt, waitUntil: confirmedAt + 60 }));

describe("the watermark of acknowledgements", () => {
  it("FO-26: stays at the stream that was confirmed longest ago, and never goes back", () => {
    const watermark = new AckWatermark();
    watermark.advance(10, confirmed(9, 4, 8), false);
    assert.equal(watermark.time, 4);
    watermark.advance(11, confirmed(10, 10, 2), false);
    assert.equal(watermark.time, 4);
  });

  it("FO-26: waits for a second round where a result can pass through a queue unseen", () => {
    const watermark = new AckWatermark();
    watermark.advance(10, confirmed(9, 8), true);
    watermark.advance(11, confirmed(10, 9), true);
    assert.equal(watermark.time, Number.NEGATIVE_INFINITY);
    watermark.advance(12, confirmed(11, 10), true);
    assert.equal(watermark.time, 8);
  });

  it("FO-26: stops waiting for a stream that cannot be read", () => {
    const watermark = new AckWatermark();
    watermark.advance(64, confirmed(63, 4), false);
    assert.equal(watermark.time, 4);
    watermark.advance(65, confirmed(64, 4), false);
    assert.equal(watermark.time, 64);
  });
});
