import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { FactReader, reportOf } from "./facts.ts";
import { restoreDrill } from "./restore-drill-report.ts";

it("the proof of a stream is found behind 500 newer drills, and after the stream was deleted", async () => {
  await using story = await RepositoryStory.start("2.15");
  const repository = await Repository.init(new MemoryStore(), undefined);
  await createStream(story.server.nc, { name: "ORDERS" });
  await story.backUp(repository);
  await reportOf(repository, "targets", {
    accounts: [],
    streams: null,
    exclude: [],
    exceptions: [],
    loseAtMostMs: 900_000,
    backWithinMs: null,
    verifiedWithinMs: null,
    provenWithinMs: 86_400_000,
  });
  const drilled = { account: "$G", stream: "ORDERS", differences: [], messages: 0, restoreSeconds: 2 };
  await writeReport(repository, restoreDrill, { streams: [drilled] });
  await story.moment();
  for (let count = 0; count < 500; count++) await writeReport(repository, restoreDrill, { streams: [] });
  await story.server.session.api.deleteStream("ORDERS");
  await story.backUp(repository);
  const { drills } = await new FactReader(repository).read();
  assert.equal(drills.get("$G/ORDERS")?.proven?.restoreMs, 2_000);
});
