import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { crc32 } from "node:zlib";
import * as fc from "fast-check";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { isRelightError } from "../../errors.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { PackObjects } from "./pack-objects.ts";
import { decodeTable, encodeTrimmedPack, nextGenerationName, tableSize } from "./trimmed-pack.ts";

const numRuns = Number(process.env.RELIGHT_FUZZ ?? 500);
const signer = { of: (): string => "0".repeat(32) };
const id = "5f".repeat(16);
/** No byte is zero, so a byte that was trimmed away differs. */
const pack = Buffer.from(Array.from({ length: 64 }, (_, offset) => offset + 1));
const keptBytes = fc
  .uniqueArray(fc.nat(pack.length - 1), { minLength: 1 })
  .map((offsets) => SequenceRanges.from(offsets.sort((a, b) => a - b).map((offset) => [offset, offset])));

describe("a trimmed pack", () => {
  it("RT-20: gives any range of the bytes that its generations keep, at their original offsets", async () => {
    const generations = fc.array(keptBytes, { minLength: 1, maxLength: 3 });
    const property = fc.property(generations, fc.nat(70), fc.nat(70), async (kept, offset, length) => {
      const store = new MemoryStore();
      let name = `packs/${id}`;
      for (const bytes of kept) {
        name = nextGenerationName(name, signer);
        await store.put(name, encodeTrimmedPack(pack, bytes));
      }
      await store.put(nextGenerationName(name, signer), Buffer.from("RELTRIM1 cut short"));
      const end = Math.max(...kept.map(({ last }) => last + 1));
      const expected = pack.subarray(0, end).map((byte, at) => (kept.some((bytes) => bytes.has(at)) ? byte : 0));
      const objects = new PackObjects(store);
      assert.deepEqual(await objects.get(id, { offset, length }), expected.subarray(offset, offset + length));
      assert.deepEqual(await objects.get(id), expected);
    });
    await fc.assert(property, { numRuns });
  });

  it("RT-20: has a consistent table or is reported as damaged, also if a wrong table has a right checksum", async () => {
    const changes = fc.array(fc.tuple(fc.nat(40), fc.nat(255)), { minLength: 1, maxLength: 4 });
    const property = fc.property(keptBytes, changes, fc.boolean(), (kept, changed, fixesChecksum) => {
      const object = encodeTrimmedPack(pack, kept);
      for (const [at, byte] of changed) object[at] = byte;
      const tableEnd = tableSize(object) - 4;
      if (fixesChecksum && tableEnd + 4 <= object.length)
        object.writeUInt32LE(crc32(object.subarray(0, tableEnd)), tableEnd);
      try {
        const decoded = decodeTable({ name: "generation", size: object.length }, object);
        assert.ok(fixesChecksum ? decoded.count < object.length : decoded.equals(kept));
      } catch (error) {
        if (!isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
      }
    });
    await fc.assert(property, { numRuns });
  });
});
