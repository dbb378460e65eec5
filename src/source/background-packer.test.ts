import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { sampleBytes } from "../../test/support/kernel-samples.ts";
import { unpackS2 } from "../../test/support/test-archive.ts";
import { S2Encoder } from "../formats/s2/s2-encoder.ts";
import { BackgroundPacker } from "./background-packer.ts";

const mebibyte = 1024 * 1024;

/** An archive that is written through a packer, as `encodeArchive` does. */
class Archive implements Disposable {
  readonly packer = new BackgroundPacker(1);
  readonly content: Uint8Array[] = [];
  readonly output: Buffer[] = [];
  readonly #encoder = new S2Encoder(undefined, { compress: () => !this.packer.isReady });

  async add(kind: "text" | "random", length: number, take: "take" | "takeAll" = "take"): Promise<void> {
    const bytes = sampleBytes({ kind, length, seed: this.content.length });
    this.content.push(bytes);
    for (const chunk of [...this.#encoder.push(bytes), ...this.#encoder.flush()]) this.packer.write(chunk);
    for await (const piece of this.packer[take]()) this.output.push(Buffer.from(piece));
  }

  get decoded(): Buffer {
    return Buffer.from(unpackS2(Buffer.concat(this.output)));
  }

  [Symbol.dispose](): void {
    this.packer[Symbol.dispose]();
  }
}

describe("BackgroundPacker", () => {
  it("compresses in order, and has yielded only whole chunks whenever it waits", async () => {
    using archive = new Archive();
    await archive.add("random", 8 * mebibyte);
    await eventually(async () => assert.ok(archive.packer.isReady));
    await archive.add("random", mebibyte + 1);
    // This is larger than the usual slot.
    await archive.add("text", 10 * mebibyte);
    assert.ok(archive.decoded.equals(Buffer.concat(archive.content.slice(0, 2))));
    await archive.add("text", 100, "takeAll");
    assert.ok(archive.decoded.equals(Buffer.concat(archive.content)));
    assert.ok(Buffer.concat(archive.output).length < 15 * mebibyte);
  });

  it("gives a second archive a worker only when the first has ended", async () => {
    using second = new Archive();
    {
      using first = new Archive();
      await first.add("random", 8 * mebibyte);
      await second.add("random", 8 * mebibyte);
      await eventually(async () => assert.ok(first.packer.isReady));
      await second.add("text", mebibyte, "takeAll");
      assert.equal(second.packer.isReady, false);
      assert.ok(second.decoded.equals(Buffer.concat(second.content)));
    }
    await second.add("text", 100);
    await eventually(async () => assert.ok(second.packer.isReady));
  });
});
