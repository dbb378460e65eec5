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
import { startRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { keptText } from "./checkpoint-text.ts";

it("RP-56: three failed backups in a row store a stream once, with other backups and prunes in between", async () => {
  await using story = await RepositoryStory.start("2.15");
  await story.server.fill("LARGE", 28);
  await story.server.fill("SMALL", 1);
  let keptBytes = 0;
  for (const how of ["disconnect", "cancel", "disconnect"] as const) {
    const kept = (await interruptBackup(story, 4, how)) ?? assert.fail("nothing was kept");
    assert.match(keptText(kept), /^progress saved for the next backup: [\d.]+ MiB of .*LARGE/);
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

it("RP-56: a restore names the stream that was lost before its first backup had finished", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  await server.fill("SMALL", 1);
  await story.backUp();
  await server.fill("LARGE", 16);
  await interruptBackup(story, 4, "cancel");
  const unsavedAfter = async (...words: readonly string[]): Promise<readonly string[]> => {
    await server.session.api.deleteStream("SMALL");
    const places = ["-r", server.path("repository"), "-s", server.server.url];
    const { stdout } = await startRelight(server.directory, ["restore", "latest", ...words, ...places, "--json"]).ended;
    const gaps: readonly { stream: string; has_no_backup?: boolean }[] = JSON.parse(
      stdout.trim().split("\n").at(-1) ?? "",
    ).loss_report.in_no_backup;
    return gaps.filter((gap) => gap.has_no_backup).map(({ stream }) => stream);
  };
  assert.deepEqual(await unsavedAfter(), [], "the server still has the stream");
  await server.session.api.deleteStream("LARGE");
  assert.deepEqual(await unsavedAfter("SMALL"), []);
  assert.deepEqual(await unsavedAfter(), ["LARGE"]);
});
