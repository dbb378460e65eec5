import assert from "node:assert/strict";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import type { Summary } from "../../src/results/summary-json.ts";
import { hostUser } from "../../src/system/host-user.ts";
import { EvidenceStory } from "../support/evidence-story.ts";
import { SharedRepository } from "../support/sites.ts";
import { isLong } from "../support/tested-versions.ts";

it("from the copy alone, log and report tell of an outage, an undone purge, a forget and a new password", async () => {
  await using shared = await SharedRepository.start();
  const days = isLong ? 35 : 7;
  const story = new EvidenceStory(shared.directory, await shared.place("prod"), days);
  await story.play();
  await rm(join(story.home, "main"), { recursive: true });

  const { entries } = await story.json<Summary<"log">>(0, "log --copy offsite");
  const changes = entries.filter(({ kind }) => kind !== "key");
  assert.deepEqual(
    changes.map(({ kind, result, by, streams }) => [
      kind,
      result,
      by?.via,
      by?.user,
      streams.map(({ stream }) => stream),
    ]),
    [
      ["accident", null, undefined, undefined, ["ORDERS"]],
      ["undo", "ok", "cli", hostUser(), ["ORDERS"]],
      ["forget", "ok", "cli", hostUser(), ["ORDERS"]],
      ["export", "ok", "cli", hostUser(), ["ORDERS"]],
    ],
  );
  assert.match(changes[1]?.text ?? "", /30 messages merged/);
  assert.deepEqual(changes[2]?.snapshots, [story.forgotten]);
  assert.equal(entries.findLast(({ kind }) => kind === "key")?.by?.key?.name, "rotated");
  assert.doesNotMatch(JSON.stringify(entries), /day \d|first|second"/);
  const filtered = await story.run(0, "log --copy offsite --kind undo,forget --stream ORD*");
  assert.deepEqual(filtered.stdout.match(/(?<=UTC {2})\w+/g), ["undo", "forget"]);
  assert.match((await story.run(1, "log --copy offsite --stream ORDER")).stderr, /ORDERS/);

  const since = `--since ${24 * days - 1}h`;
  const report = await story.json<Summary<"report">>(3, `report --copy offsite ${since} --html report.html`);
  const { rpo, accidents } = report.streams[0] ?? assert.fail();
  const hours = rpo.gaps.map(({ from, until, verdict }) => [
    verdict,
    Math.round((Date.parse(until) - Date.parse(from)) / 3_600_000),
  ]);
  assert.deepEqual([report.verdict, rpo.seconds, hours], ["missed", 26 * 3_600, [["missed", 4 * 24 - 26]]]);
  assert.deepEqual(
    accidents.map(({ outcome, closed_by }) => [outcome, closed_by?.kind]),
    [["recovered", "undo"]],
  );
  assert.deepEqual([report.copies.map(({ name }) => name), report.verifications.runs.length], [["offsite"], 1]);
  assert.match(await readFile(join(story.home, "report.html"), "utf8"), /<i class="missed" style/);
  assert.match((await story.run(2, "report --copy offsite --html report.html")).stderr, /already exists/);
  // In the short story the copy, which is configured from the start, gets its first update only yesterday.
  assert.match(
    (await story.run(0, `report --copy offsite --since 23h --until ${report.copied_at}`)).stdout,
    /All targets were met/,
  );
});
