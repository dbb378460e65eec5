import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { type MergeNote, type MergeReport, repairedMerges, unfinishedMerges } from "./merge-notes.ts";
import type { RestoreRecord } from "./restore-records.ts";

const named = { account: "A", stream: "S" };

function report(since: string, saved: readonly string[], more: Partial<MergeNote> = {}): MergeReport {
  const entries = saved.map((takenAt) => ({ ...named, takenAt }) as StreamEntry);
  return { name: since, merges: [{ ...named, since, config: { name: "S" }, backups: [], saved: entries, ...more }] };
}

const savedIn = (notes: ReadonlyMap<string, MergeNote>) => notes.get("A/S")?.saved.map(({ takenAt }) => takenAt);

describe("MG-30: the notes of a stream", () => {
  it("unite what two runs have saved since its last restore", () => {
    const reports = [report("1", ["1"]), report("4", ["5", "7"]), report("3", ["5", "6"], { complete: "8" })];
    const notes = unfinishedMerges(reports, [{ ...named, at: "2" } as RestoreRecord]);
    assert.deepEqual([savedIn(notes), notes.get("A/S")?.complete], [["5", "6", "7"], undefined]);
    assert.equal(unfinishedMerges(reports.slice(2), []).get("A/S")?.complete, "8");
  });

  it("keep a merge that a repair has ended apart from a later one", () => {
    const reports = [{ ...report("1", ["2"]), seenOpen: new Set(["A/S"]) }, report("3", ["4"])];
    assert.deepEqual([savedIn(unfinishedMerges(reports, [])), savedIn(repairedMerges(reports, []))], [["4"], ["2"]]);
  });

  it("outlast a backup of a merged queue, and of an origin whose copy is still away", () => {
    const seen = (more: Partial<MergeNote>): MergeReport => ({
      ...report("1", ["2"], more),
      seenOpen: new Set(["A/S"]),
    });
    const copy = report("1", [], { stream: "COPY", config: { name: "COPY", mirror: { name: "S" } } });
    const queue = seen({ complete: "3", config: { name: "S", retention: "workqueue" } });
    assert.deepEqual(
      [[queue], [seen({ complete: "3" }), copy], [seen({ complete: "3" })]].map((some) =>
        savedIn(unfinishedMerges(some, [])),
      ),
      [["2"], ["2"], undefined],
    );
  });
});
