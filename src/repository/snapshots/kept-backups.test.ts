import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo, PlainCatalogue } from "../../../test/support/plain-catalogue.ts";
import { lastEntryFinder } from "./kept-backups.ts";

const named = (stream: string) => ({ account: "APP", stream });

describe("the search for the last backup of a released stream", () => {
  it("reads back only as far as it needs, and each snapshot once for all streams", async () => {
    const catalogue = new PlainCatalogue();
    for (let age = 200; age > 0; age--) {
      const names = ["ORDERS", ...(age >= 3 ? ["A"] : []), ...(age >= 6 ? ["B"] : [])];
      catalogue.addSnapshot(age, { streams: names.map((name) => entryOf(name, age)) });
    }
    const reads: string[] = [];
    catalogue.onRequest = (verb, name) => void (verb === "read" && reads.push(name));
    const find = lastEntryFinder(catalogue);
    const found = await Promise.all([
      find(named("B"), hoursAgo(300)),
      find(named("A"), hoursAgo(300)),
      find(named("A"), hoursAgo(3)),
      find(named("NEVER"), hoursAgo(8)),
    ]);
    assert.deepEqual(found, [entryOf("B", 6), entryOf("A", 3), undefined, undefined]);
    assert.ok(reads.length < 30, `${reads.length} reads`);
    assert.equal(new Set(reads).size, reads.length);
  });

  it("prefers the newer backup of two overlapping runs, and the newer report of one backup", async () => {
    const catalogue = new PlainCatalogue();
    const vanished = entryOf("B", 5, { vanishedAt: hoursAgo(1) });
    catalogue.addSnapshot(2, { streams: [entryOf("A", 2), entryOf("B", 5)] });
    catalogue.addSnapshot(1, { started: hoursAgo(3), streams: [entryOf("A", 3), vanished] });
    const find = lastEntryFinder(catalogue);
    assert.deepEqual(await find(named("A"), hoursAgo(9)), entryOf("A", 2));
    assert.deepEqual(await find(named("B"), hoursAgo(9)), vanished);
  });
});
