import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryV2 } from "../../../test/support/natsarc-writer.ts";
import { WrittenRepository } from "../../../test/support/written-repository.ts";
import { objectOf } from "../packs/pack-writer.ts";
import { encodeTrimmedPack, nextGenerationName, packBytesOf } from "../packs/trimmed-pack.ts";
import { verifyRepository } from "./verify-repository.ts";

const chunk = entryV2({ name: "$O.b.C.id", sequence: 1, time: 1n, payload: "content" });
const metadata = (name: string): Uint8Array =>
  entryV2({ name: "$O.b.M.YQ", sequence: 2, time: 2n, payload: JSON.stringify({ name }) });

/** A backup of one segment, whose metadata piece ends its pack. */
async function backUp(copy = metadata("a")) {
  const written = await WrittenRepository.init();
  const content = Buffer.concat([chunk, metadata("a")]);
  const writer = written.repository.messageWriter();
  const { companion = assert.fail(), ...place } = await writer.add(content, copy);
  await writer.finish();
  const name = written.repository.hash.ofSegment(content);
  const segment = { ...place, name, first: 1, last: 2, firstTime: 0, messages: 2, bytes: content.length };
  await written.snapshot(1, [await written.backup("OBJ_b", [{ ...segment, metadata: companion }])]);
  const damages = async (share: number): Promise<unknown> =>
    (await verifyRepository(written.open(), { share })).damages.map(({ offsets, streams }) => ({ offsets, streams }));
  return { written, segment, piece: companion, damages };
}

describe("the verification of a metadata piece", () => {
  it("compares it with its segment", async () => {
    assert.deepEqual(await (await backUp()).damages(1), []);
    const { segment, damages } = await backUp(metadata("b"));
    assert.deepEqual(await damages(1), [{ offsets: [segment.offset], streams: ["APP/OBJ_b"] }]);
  });

  it("reports one that is corrupt, and blames no backup", async () => {
    const { written, piece, damages } = await backUp();
    await written.change(objectOf(piece.pack), (bytes) => bytes.fill(0, piece.offset, piece.offset + 8));
    assert.deepEqual(await damages(1), [{ offsets: [piece.offset], streams: [] }]);
  });

  it("accepts that the prune of an earlier release has trimmed it away", async () => {
    const { written, piece, damages } = await backUp();
    const name = objectOf(piece.pack);
    const trimmed = encodeTrimmedPack(await written.store.get(name), packBytesOf({ offset: 0, length: piece.offset }));
    await written.store.put(nextGenerationName(name, written.repository.hash), trimmed);
    await written.store.delete(name);
    for (const share of [0, 1]) assert.deepEqual(await damages(share), []);
  });

  it("finds that it is cut off without reading the pack", async () => {
    const { written, piece, damages } = await backUp();
    await written.change(objectOf(piece.pack), (bytes) => bytes.subarray(0, piece.offset + 1));
    for (const share of [0, 1]) assert.deepEqual(await damages(share), [{ offsets: [piece.offset], streams: [] }]);
  });
});
