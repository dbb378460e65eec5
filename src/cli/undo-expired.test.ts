import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { purgeStream } from "../../test/support/stream-setup.ts";
import { UndoScene } from "../../test/support/undo-scene.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";

it("an undo that max_age refuses leaves the loss open for the command in its hint", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const relight = async (code: number, ...words: readonly string[]): Promise<string> => {
    const home = await mkdtemp(story.server.path("home-"));
    const run = await runRelight(home, [...words, "--yes", "-r", story.store.address, "-s", story.server.server.url]);
    assert.equal(run.code, code, run.stdout + run.stderr);
    return run.stdout + run.stderr;
  };

  // On a slow machine the messages can expire before a backup has seen the purge. That attempt is discarded.
  async function purgeBeforeExpiry(seconds: number): Promise<{ scene: UndoScene; lost: readonly string[] }> {
    const scene = new UndoScene(`BRIEF_${seconds}`, story.server.session, story.repository);
    await scene.create({ max_age: seconds * 1e9, duplicate_window: 1e8 });
    const lost = await scene.publish(5);
    await scene.backUp();
    await purgeStream(scene.nc, scene.name);
    await scene.backUp();
    const entry = [...(await latestEntries(story.repository)).values()].find(({ stream }) => stream === scene.name);
    if (entry?.beforeLosses) return { scene, lost };
    assert.ok(seconds < 30, "no backup has reported the purge");
    return await purgeBeforeExpiry(seconds * 3);
  }
  const { scene, lost } = await purgeBeforeExpiry(3);
  await scene.publish(1);
  await eventually(async () => assert.deepEqual(await scene.texts(), []));

  const refusal = await relight(1, "undo", scene.name);
  assert.match(refusal, /5 messages did not fit/);
  assert.ok(refusal.includes(`relight undo ${scene.name} --lift-max-age`), refusal);
  await scene.backUp();
  await relight(0, "undo", scene.name, "--lift-max-age");
  assert.deepEqual(await scene.texts(), lost);
});
