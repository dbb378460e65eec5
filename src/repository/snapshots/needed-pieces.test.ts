import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sequences } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import { NeededPieces, type PieceListener } from "./needed-pieces.ts";
import {
  type EarlierStream,
  encodeRecord,
  type PageSlice,
  packsOfRecord,
  type Segment,
  type StreamRecord,
} from "./stream-record.ts";

const piece = (pack: string) => ({ pack, offset: 10, length: 2 }) as Segment;
const pin = (name: string) =>
  ({ record: piece(name), packs: [`${name}-messages`] }) as Partial<EarlierStream> as EarlierStream;
const recordOf = (name: string, pins: readonly string[] = []) =>
  ({ live: sequences(1, 1), segments: [piece(`${name}-messages`)], before: pins.map(pin) }) as unknown as StreamRecord;
const stored = (name: string, pins?: readonly string[], listed?: readonly PageSlice[]): Uint8Array =>
  encodeRecord(recordOf(name, pins), listed ?? [piece(`${name}-messages`)]);
const slice = (from: number, count: number): PageSlice => ({
  page: [piece("page"), piece("copy")],
  from,
  count,
  length: 1,
});
const page = Buffer.from(JSON.stringify(["s1", "s2", "s3"].map(piece)));

/** Each piece is in a pack of its own name. */
function traverse(packs: Readonly<Record<string, Uint8Array | RelightError>>, listener?: PieceListener) {
  const reads: string[] = [];
  const read = async ({ pack }: PiecePlace): Promise<Uint8Array> => {
    reads.push(pack);
    const content = packs[pack] ?? new RelightError("OBJECT_MISSING", pack);
    if (content instanceof RelightError) throw content;
    return content;
  };
  return { pieces: new NeededPieces(read, listener), reads };
}

/** After two restarts: each record pins only the one before it. */
const chain = { a: stored("a"), b: stored("b", ["a"]), c: stored("c", ["b"]) };

describe("RT-29: a backup needs", () => {
  it("the records that it pins but not their pins, which is what its entry lists for a prune", async () => {
    const { pieces, reads } = traverse(chain);
    assert.equal(await pieces.addBackup(piece("c")), true);
    assert.deepEqual(reads, ["c", "b"]);
    assert.deepEqual(pieces.packs.toSorted(), ["c", ...packsOfRecord(recordOf("c", ["b"]))].sort());
    assert.deepEqual([pieces.has(piece("b")), pieces.has(piece("a"))], [true, false]);
    assert.equal(pieces.has({ pack: "b", offset: 11 }), false);
  });

  it("its pins also if its record was first met as a pin, and each record is read once", async () => {
    const { pieces, reads } = traverse(chain);
    for (const name of ["c", "b", "c"]) await pieces.addBackup(piece(name));
    assert.deepEqual(reads, ["c", "b", "a"]);
  });

  it("the same before its record is stored, and no pins if it is only pinned", async () => {
    const unstored = traverse(chain).pieces;
    assert.equal(await unstored.addRecord(recordOf("c", ["b"])), true);
    assert.deepEqual(unstored.packs, ["c-messages", "b", "b-messages"]);
    const pinned = traverse(chain).pieces;
    assert.equal(await pinned.addPinned(piece("b")), true);
    assert.deepEqual(pinned.packs, ["b", "b-messages"]);
  });

  it("both copies of its index pages, and the segments of each slice", async () => {
    const slices = { r1: slice(0, 1), r2: slice(1, 1), r3: slice(1, 2), r4: slice(0, 1) };
    const records = Object.entries(slices).map(([name, listed]) => [name, stored(name, [], [listed])]);
    const reported: string[] = [];
    const { pieces } = traverse(
      { ...Object.fromEntries(records), page },
      { onPageCopy: async ({ pack }) => reported.push(pack), onSegment: ({ pack }) => reported.push(pack) },
    );
    for (const name of Object.keys(slices)) assert.equal(await pieces.addBackup(piece(name)), true);
    assert.deepEqual(pieces.packs.toSorted(), ["copy", "page", "r1", "r2", "r3", "r4", "s1", "s2", "s3"]);
    assert.deepEqual(reported, ["page", "copy", "s1", "s2", "s3"]);
    assert.deepEqual([...pieces.bytesIn("s1")], [[10, 11]]);
    assert.equal(pieces.bytesIn("other").count, 0);
  });

  it("its pieces of a pack in any order", async () => {
    const { pieces } = traverse({});
    const segments = [30, 10, 20].map((offset) => ({ ...piece("pack"), offset }));
    await pieces.addRecord({ segments, before: [] });
    assert.deepEqual([...pieces.bytesIn("pack")].flat(), [10, 11, 20, 21, 30, 31]);
  });
});

describe("a backup is incomplete", () => {
  it("if its record or one of its pinned records is unreadable, however often it is added", async () => {
    const archived = new RelightError("OBJECT_ARCHIVED", "");
    const denied = new RelightError("STORE_DENIED", "");
    const { pieces } = traverse({ ...chain, d: stored("d", ["gone", "a"]), archived, denied });
    for (const name of ["gone", "archived", "denied", "d", "d"])
      assert.equal(await pieces.addBackup(piece(name)), false, name);
    assert.ok(pieces.has(piece("a-messages")));
  });

  it("if its index page is unreadable, also for the next record with that page, and its pins still count", async () => {
    const failures: string[] = [];
    const paged = { p: stored("p", ["a"], [slice(0, 1)]), q: stored("q", ["gone"], [slice(0, 1)]) };
    const { pieces } = traverse(
      { ...chain, ...paged },
      { onFailure: (_error, { pack }, part) => failures.push(`${pack} ${part}`) },
    );
    for (const name of ["p", "q"]) assert.equal(await pieces.addBackup(piece(name)), false);
    assert.deepEqual(failures, ["p pages", "q pages", "gone record"]);
    assert.ok(pieces.has(piece("a-messages")));
  });

  it("but a failure of the store is thrown", async () => {
    const { pieces } = traverse({ ...chain, b: new RelightError("STORE_FAILED", "") });
    await assert.rejects(pieces.addBackup(piece("c")), { code: "STORE_FAILED" });
  });
});
