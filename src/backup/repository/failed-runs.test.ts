import assert from "node:assert/strict";
import { it } from "node:test";
import {
  assertBelow,
  checkpointsOf,
  finishBackup,
  interruptBackup,
  mebibyte,
  mebibytesIn,
} from "../../../test/support/interrupted-backups.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { keptText } from "./kept-progress.ts";

it("RP-56: three failed backups in a row store a stream once, with other backups and prunes in between", async () => {
  await using story = await RepositoryStory.start("2.15");
  await story.server.fill("LARGE", 28);
  await story.server.fill("SMALL", 1);
  let keptBytes = 0;
  for (const how of ["disconnect", "cancel", "disconnect"] as const) {
    const kept = (await interruptBackup(story, 4, how)) ?? assert.fail("nothing was kept");
    assert.match(keptText(kept), /^kept for the next backup: [\d.]+ MiB of .*LARGE/);
    const bytes = kept.parts.find(({ stream }) => stream === "LARGE")?.bytes ?? 0;
    assert.ok(bytes > keptBytes + mebibyte, `${bytes} bytes are kept, after ${keptBytes}`);
    keptBytes = bytes;
    await story.backUp(await story.open(), { streams: ["SMALL"] });
    await story.forgetAll();
    assert.equal((await checkpointsOf(story)).length, 1);
  }
  const { read } = await finishBackup(story, "LARGE");
  assertBelow(read, 31 - keptBytes / mebibyte, "read by the last run");
  assertBelow(await mebibytesIn(story), 34, "stored in all");
  assert.deepEqual(await checkpointsOf(story), []);
});
