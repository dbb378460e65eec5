import assert from "node:assert/strict";
import { it } from "node:test";
import { entryOf, hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { lastDrills } from "./last-drills.ts";
import { restoreDrill } from "./restore-drill-report.ts";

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
