import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RelightError } from "../../errors.ts";
import type { PiecePlace } from "../packs/pack-writer.ts";
import type { Repository } from "../repository.ts";
import { undoneBy } from "./undone-by.ts";

type Restored = Parameters<typeof undoneBy>[2];

const placeIn = (pack: string): PiecePlace => ({ pack, offset: 0, length: 1 });

const record = (age: number, fields: object = {}) => ({ takenAt: hoursAgo(age), before: [], ...fields });

/** Stored 4 hours ago and unchanged an hour later. The backups before its losses are as much older than their entries. */
const entry = entryOf("ORDERS", 3, { record: placeIn("last"), beforeLosses: [hoursAgo(6), hoursAgo(9)] });
const before = [
  { takenAt: hoursAgo(7), record: placeIn("newer") },
  { takenAt: hoursAgo(10), record: placeIn("older") },
];
const records = { last: record(4, { before }), newer: record(7), older: record(10) };

/** The ages of the backups that are back. An error stands for a record that cannot be read. */
async function undone(restored: Partial<Restored>, changed: Record<string, object> = {}): Promise<readonly number[]> {
  const readRecord = async ({ pack }: PiecePlace): Promise<unknown> => {
    const found = Reflect.get({ ...records, ...changed }, pack);
    if (found instanceof Error) throw found;
    return found;
  };
  const repository = { readRecord } as unknown as Repository;
  const times = await undoneBy(repository, entry, { backups: [], ...restored });
  return times.map((time) => (Date.parse(hoursAgo(0)) - Date.parse(time)) / 3_600_000);
}

describe("RP-80, RP-82: the losses that a restore undoes", () => {
  it("are those whose backup it has brought back whole, by any time from the record's to the entry's", async () => {
    for (const age of [3, 3.5, 4]) assert.deepEqual(await undone({ backups: [hoursAgo(age)] }), [3, 4]);
    for (const age of [2.99, 4.01, 5.99, 7.01]) assert.deepEqual(await undone({ backups: [hoursAgo(age)] }), []);
    assert.deepEqual(await undone({ backups: [1, 6].map(hoursAgo) }), [6, 7]);
    assert.deepEqual(await undone({ backups: [10, 3].map(hoursAgo) }), [3, 4, 9, 10]);
    assert.deepEqual(await undone({ backups: [hoursAgo(3)] }, { last: record(3) }), [3]);
  });

  it("RP-85: go by the comparison with each backup, whatever else speaks for it", async () => {
    const all = { backups: [3, 6, 9].map(hoursAgo) };
    const compared = (age: number, missing: number | null) => ({ backups: [hoursAgo(age)], missing });
    assert.deepEqual(await undone({ compared: [compared(3, 1), compared(6, 0)] }), [6, 7]);
    assert.deepEqual(await undone({ ...all, compared: [compared(3, 1), compared(9, null)] }), [6, 7]);
    assert.deepEqual(await undone({ compared: [compared(6, 0), compared(7, 1)] }), []);
  });

  it("are none whose record is damaged, and a store that fails is an error", async () => {
    const all = { backups: [3, 6, 9].map(hoursAgo) };
    assert.deepEqual(await undone(all, { last: new RelightError("OBJECT_MISSING", "") }), []);
    assert.deepEqual(await undone(all, { newer: new RelightError("REPOSITORY_DAMAGED", "") }), [3, 4, 9, 10]);
    await assert.rejects(undone(all, { older: new RelightError("STORE_FAILED", "") }), { code: "STORE_FAILED" });
  });
});
