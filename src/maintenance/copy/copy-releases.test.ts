import assert from "node:assert/strict";
import { it } from "node:test";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { releaseStream } from "../release/release-stream.ts";
import { copySnapshots } from "./copy-snapshots.ts";

it("RT-21: a departed tenant leaves a copy under its policy, and a lost stream stays", async () => {
  await using erasure = await ErasureStory.start("2.15");
  const target = await erasure.newRepository();
  const backUpAndCopy = async (): Promise<void> => {
    await erasure.backUp({ expectDeletions: ["TENANT_*"] });
    await copySnapshots(erasure.repository, target, { tool: "relight test" });
  };
  for (const stream of ["TENANT_A", "LOST", "STAYS"]) await erasure.fill(stream, { text: `message-of-${stream}` });
  await backUpAndCopy();
  for (const stream of ["TENANT_A", "LOST"]) await erasure.story.server.session.api.deleteStream(stream);
  await backUpAndCopy();
  const latest = [...(await latestEntries(target)).values()].map(({ stream }) => stream);
  assert.deepEqual(latest, ["LOST", "STAYS"]);
  assert.equal(await erasure.holds("message-of-TENANT_A", target), true);
  await erasure.forgetOlderOf(["*"], target);
  assert.equal(await erasure.holds("message-of-TENANT_A", target), false);
  assert.equal(await erasure.holds("message-of-LOST", target), true);
});

it("RT-21: a stream that an operator has released leaves the copy's latest, and stays until it is released there", async () => {
  await using erasure = await ErasureStory.start("2.15");
  const { repository } = erasure;
  const target = await erasure.newRepository();
  const tool = "relight test";
  for (const stream of ["SCRATCH", "STAYS"]) await erasure.fill(stream, { text: `message-of-${stream}` });
  await erasure.backUp();
  await copySnapshots(repository, target, { tool });
  await erasure.story.server.session.api.deleteStream("SCRATCH");
  await erasure.backUp();
  await releaseStream(repository, "SCRATCH", { tool });
  await copySnapshots(repository, target, { tool, snapshots: ["latest"] });
  assert.deepEqual([...(await latestEntries(target)).keys()], ["$G/STAYS"]);
  await erasure.forgetOlderOf(["SCRATCH"], target);
  assert.equal(await erasure.holds("message-of-SCRATCH", target), true);
  await releaseStream(target, "SCRATCH", { tool });
  await erasure.forgetOlderOf(["SCRATCH"], target);
  assert.equal(await erasure.holds("message-of-SCRATCH", target), false);
});
