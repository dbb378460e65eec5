import assert from "node:assert/strict";
import { it } from "node:test";
import { ago, overviewDocument, streamRow } from "../../../../test/support/page/page-documents.ts";
import type { OverviewDocument, StreamRow } from "../../server/api.ts";
import { summaryTiles } from "./summary-tiles.ts";

function readTile(label: string, streams: readonly StreamRow[], changes: Partial<OverviewDocument> = {}): unknown {
  const tile = summaryTiles(overviewDocument(streams, changes)).find((candidate) => candidate.label === label);
  return [tile?.value, tile?.detail, tile?.state];
}

it("the RPO tile shows the stream that misses its target, not the one with the oldest backup", () => {
  const strict = streamRow("PAY", { lossMs: 40_000, target: { loseAtMostMs: 30_000, backWithinMs: null } });
  assert.deepEqual(readTile("Current RPO", [streamRow("LOGS"), strict]), ["40 s", "Target 30 s (PAY)", "wrong"]);
});

it("gives no RPO or RTO while the totals are unreliable", () => {
  const totalCaveat = "Some streams have no backup";
  for (const label of ["Current RPO", "Estimated RTO"])
    assert.deepEqual(readTile(label, [streamRow("A")], { totalCaveat }), ["Unknown", totalCaveat, "late"]);
});

it("counts lost streams and streams without a backup as unprotected, but not expected deletions", () => {
  const vanishedAt = ago(0);
  const streams = [streamRow("A"), streamRow("LOST", { vanishedAt, state: "wrong" }), streamRow("TMP", { vanishedAt })];
  assert.deepEqual(readTile("Protected streams", streams, { streamsWithoutBackup: 1 }), [
    "1 of 3",
    "2 streams with problems",
    "wrong",
  ]);
});

it("says how many lost streams can be restored", () => {
  const lost = ["A", "B"].map((name) => streamRow(name, { vanishedAt: ago(0), state: "wrong" }));
  assert.deepEqual(readTile("Restorable streams", lost, { restorableStreams: 2 }), [
    "2 of 2",
    "Data lost, backups available",
    "wrong",
  ]);
  assert.deepEqual(readTile("Protected streams", [...lost, streamRow("C")], { restorableStreams: 1 }), [
    "1 of 3",
    "2 with problems, 1 can be restored",
    "wrong",
  ]);
  assert.deepEqual(readTile("Current RPO", lost), ["Unknown", "No streams on the servers", undefined]);
});

it("does not hide an empty copy behind a current one", () => {
  const copy = { name: "a", place: "/a", state: "safe", newestAt: ago(0), text: "" } as const;
  const copies = [copy, { ...copy, name: "b", state: "late", newestAt: null } as const];
  assert.deepEqual(readTile("Off-site copy", [], { copies }), ["Empty", "b (oldest of 2)", "late"]);
});

it("does not show the drill of an old backup as passed", () => {
  const total = { streams: 1, lossMs: 0, restoreMs: 1_000, provenAt: ago(0) };
  const lastDrill = (changes: object) =>
    (
      readTile("Last drill", [streamRow("A")], { lastDrillAt: ago(0), total: { ...total, ...changes } }) as unknown[]
    ).slice(1);
  assert.deepEqual(lastDrill({}), ["Passed", "safe"]);
  assert.match(
    String(lastDrill({ oldTestedBackupAt: ago(24 * 86_400_000) })),
    /^Tested a backup from 2[345] days ago,$/,
  );
});
