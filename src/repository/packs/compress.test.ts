import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { compress, decompress } from "./compress.ts";

describe("a piece of unknown size", () => {
  // These cover each width of the size in a frame's header, and sizes above the largest that is trusted.
  for (const bytes of [0, 1, 255, 256, 65_791, 65_792, 140_000, 3_000_000]) {
    it(`is decompressed whole: ${bytes} bytes`, async () => {
      const content = Buffer.alloc(bytes, "a snapshot");
      assert.ok(content.equals(await decompress(await compress(Buffer.from(content)))));
    });
  }

  it("is decompressed in one chunk, however well it has compressed", async () => {
    const decoded = await decompress(await compress(Buffer.alloc(140_000, "a snapshot")));
    // Several chunks would be joined in a buffer of the exact size.
    assert.equal(decoded.buffer.byteLength, 140_001);
  });
});
