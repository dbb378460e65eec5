import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { newKeyPair } from "./keys.ts";
import { PackReader } from "./pack-reader.ts";
import { PackWriter, type PiecePlace } from "./pack-writer.ts";

it("reuses the memory of a pack only after its upload has ended", async () => {
  const key = await newKeyPair();
  const lastPieceAdded = Promise.withResolvers<void>();
  const uploadedFrom: ArrayBufferLike[] = [];
  class SlowFirstUpload extends MemoryStore {
    override async put(name: string, bytes: Uint8Array): Promise<void> {
      if (uploadedFrom.push(bytes.buffer) === 1) await lastPieceAdded.promise;
      await super.put(name, bytes);
    }
  }
  const store = new SlowFirstUpload();
  const writer = new PackWriter(store, async () => key);
  const pieces: (readonly [PiecePlace, Buffer])[] = [];
  // Two pieces fill a pack.
  for (let index = 0; index < 6; index++) {
    const content = randomBytes(8 * 1024 * 1024);
    pieces.push([await writer.add(content), content]);
  }
  lastPieceAdded.resolve();
  await writer.finish();

  assert.deepEqual([uploadedFrom.length, new Set(uploadedFrom).size], [3, 2]);
  const reader = new PackReader(store, () => [key]);
  for (const [place, content] of pieces) assert.ok(content.equals(await reader.read(place)));
});
