import assert from "node:assert/strict";
import { it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { listReports, writeReport } from "../../repository/reports/reports.ts";
import { findDrills, lastDrills } from "./last-drills.ts";
import { type RestoreDrillReport, restoreDrill } from "./restore-drill-report.ts";

it("a stream is restore-tested by its last drill without differences, and failed by a later one with some", async (context) => {
  const scene = await RepositoryScene.start(context);
  // The results of three drills, oldest first: passed, failed, or left out.
  const histories = { PASSES: "++ ", BROKE: "+--", HEALED: "+-+", FAILS: "- -", UNTESTED: "   " };
  const streams = Object.keys(histories).map((stream) => entryOf(stream, 5));
  await scene.snapshot(5, [...streams, entryOf("DELETED", 6, { vanishedAt: hoursAgo(5) })]);
  for (const drill of [0, 1, 2]) {
    const drilled = Object.entries(histories)
      .filter(([, results]) => results[drill] !== " ")
      .map(([stream, results]) => ({ account: "APP", stream, differences: results[drill] === "-" ? ["differs"] : [] }));
    const report = { serverVersion: `drill ${drill}`, streams: drilled };
    await scene.at(3 - drill, () => writeReport(scene.repository, restoreDrill, report));
  }
  const found = (await lastDrills(scene.repository)).map(({ stream, proven, failed }) => [
    stream,
    [proven?.serverVersion, failed?.serverVersion],
  ]);
  assert.deepEqual(Object.fromEntries(found), {
    PASSES: ["drill 1", undefined],
    BROKE: ["drill 0", "drill 2"],
    HEALED: ["drill 2", undefined],
    FAILS: [undefined, "drill 2"],
    UNTESTED: [undefined, undefined],
  });
});

it("a drill of an older backup neither replaces nor ends the result for a newer one", async (context) => {
  const scene = await RepositoryScene.start(context);
  // Three drills, oldest first: the result, and the backup's age in hours.
  const histories = {
    KEEPS_PROOF: ["+4", "+500", "+600"],
    KEEPS_FAILURE: ["+5", "-4", "+500"],
    HEALED: ["-500", "+500", "+600"],
    NEWER: ["+600", "+500", "+4"],
  };
  await scene.snapshot(
    4,
    Object.keys(histories).map((stream) => entryOf(stream, 4)),
  );
  for (const drill of [0, 1, 2]) {
    const streams = Object.entries(histories).map(([stream, { [drill]: result = "" }]) => ({
      account: "APP",
      stream,
      backedUpAt: hoursAgo(Math.abs(Number(result))),
      differences: Number(result) < 0 ? ["differs"] : [],
    }));
    const report = { snapshot: drill === 0 ? "latest" : "5f1c", serverVersion: `drill ${drill}`, streams };
    await scene.at(3 - drill, () => writeReport(scene.repository, restoreDrill, report));
  }
  const found = (await lastDrills(scene.repository)).map(({ stream, proven, failed }) => [
    stream,
    [proven?.serverVersion, failed?.serverVersion],
  ]);
  assert.deepEqual(Object.fromEntries(found), {
    KEEPS_PROOF: ["drill 0", undefined],
    KEEPS_FAILURE: ["drill 0", "drill 1"],
    HEALED: ["drill 1", undefined],
    NEWER: ["drill 2", undefined],
  });
});

it("a report of an earlier release dates the backup only if its drill named a snapshot", async (context) => {
  const scene = await RepositoryScene.start(context);
  await scene.snapshot(4, [entryOf("IDLE", 4), entryOf("NAMED", 4)]);
  for (const [stream, snapshot] of Object.entries({ IDLE: "latest", NAMED: "5f1c" })) {
    const streams = [{ account: "APP", stream, takenAt: hoursAgo(500), differences: [] }];
    await scene.at(1, () => writeReport(scene.repository, restoreDrill, { snapshot, streams }));
  }
  const backups = (await lastDrills(scene.repository)).map(({ proven }) => proven?.backup?.at);
  assert.deepEqual(backups, [undefined, hoursAgo(500)]);
});

it("a successful drill of the latest backup ends the search, even if a newer backup has failed and is gone", async (context) => {
  const scene = await RepositoryScene.start(context);
  const drill = (snapshot: string, stream: string, backupAge?: number, differences: readonly string[] = []) => ({
    snapshot,
    streams: [{ account: "APP", stream, backedUpAt: backupAge && hoursAgo(backupAge), differences }],
  });
  // Oldest first. The third report is damaged, and an earlier release has written the last one.
  const contents = [
    drill("latest", "A", 9),
    drill("latest", "B", 6),
    undefined,
    drill("latest", "A", 6, ["differs"]),
    drill("latest", "A", 7),
    drill("latest", "B", undefined, ["differs"]),
  ];
  for (const index of contents.keys()) await scene.at(6 - index, () => writeReport(scene.repository, restoreDrill, {}));
  const found = await findDrills(
    await listReports(scene.repository),
    ["APP/A", "APP/B"],
    async () => contents.pop() as RestoreDrillReport | undefined,
  );
  assert.deepEqual([found.get("APP/A")?.failed, found.get("APP/A")?.proven?.backup?.at], [undefined, hoursAgo(7)]);
  assert.ok(found.get("APP/B")?.failed);
  assert.equal(contents.length, 1, "the oldest report is not read");
});
