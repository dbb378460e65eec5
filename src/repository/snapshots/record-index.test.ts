import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import { type PiecePlace, pieceLocationKey } from "../packs/pack-writer.ts";
import type { PieceWriter } from "./catalogue.ts";
import { IndexPages } from "./index-pages.ts";
import { storeRecord } from "./record-index.ts";
import { decodeRecord, isSlice, type Segment, type StreamRecord } from "./stream-record.ts";

/** Keeps the records of one stream in memory. */
class Records {
  readonly #pieces = new Map<string, Uint8Array>();
  #made = 0;
  last = { config: {}, before: [], segments: [], live: new SequenceRanges() } as unknown as StreamRecord;
  written = 0;
  readonly #writer: PieceWriter = {
    storedBytes: 0,
    finish: async () => {},
    add: async (content) => {
      const place = { pack: `index-${this.#made++}`, offset: 0, length: content.length };
      this.#pieces.set(pieceLocationKey(place), content);
      this.written += content.length;
      return place;
    },
  };

  segments(count: number): Segment[] {
    return Array.from({ length: count }, () => ({ pack: `${this.#made++}`, offset: 0, length: 1 }) as Segment);
  }

  /** Stores a record, and checks that the packs it names are enough to read it. Returns how many slices it has. */
  async store(segments: readonly Segment[], addedBytes = 0): Promise<number> {
    const writers = { records: this.#writer, pages: [this.#writer, this.#writer] };
    const { record, packs } = await storeRecord(writers, { ...this.last, segments }, addedBytes);
    const named = new Set([record.pack, ...packs]);
    const read = async (place: PiecePlace): Promise<Uint8Array> =>
      (named.has(place.pack) && this.#pieces.get(pieceLocationKey(place))) || assert.fail(`${place.pack} is not named`);
    const stored = decodeRecord(await read(record));
    this.last = await new IndexPages(read).expand(stored);
    assert.equal(this.last.segments.map(pieceLocationKey).join(), segments.map(pieceLocationKey).join());
    assert.ok(segments.every(({ pack }) => named.has(pack)));
    return stored.listed.filter(isSlice).length;
  }
}

describe("the index of a record", () => {
  it("RP-92: costs a growing stream about as much at 3,000 segments as at 300", async () => {
    const costAt = async (count: number): Promise<number> => {
      const records = new Records();
      await records.store(records.segments(count));
      records.written = 0;
      for (let run = 0; run < 40; run++) await records.store([...records.last.segments, ...records.segments(1)]);
      return records.written;
    };
    const short = await costAt(300);
    const long = await costAt(3_000);
    assert.ok(long < 1.1 * short, `${short} and ${long} bytes`);
  });

  it("RP-92: lists exactly its segments in a few slices, wherever they come and go", async () => {
    const records = new Records();
    let state = 1;
    const roll = (below: number): number => {
      state = (state * 48_271) % 0x7fff_ffff;
      return state % below;
    };
    const slices: number[] = [];
    for (let run = 0; run < 300; run++) {
      const segments = [...records.last.segments.slice(roll(3)), ...records.segments(roll(8))];
      if (roll(2) === 0) segments.splice(roll(segments.length + 1), roll(9), ...records.segments(roll(4)));
      slices.push(await records.store(segments));
    }
    const most = Math.max(...slices);
    assert.ok(most > 8 && most <= 12, `${most} slices`);
  });

  it("RP-96: has no pages if the list is short, or small beside the new messages", async () => {
    const records = new Records();
    assert.equal(await records.store(records.segments(64)), 0);
    assert.equal(await records.store(records.segments(1_000)), 1);
    assert.equal(await records.store(records.last.segments, 2 * 1024 * 1024), 0);
  });
});
