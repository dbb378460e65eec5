import assert from "node:assert/strict";
import { it } from "node:test";
import { checkedJson } from "../../test/support/checked-json.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

it("RP-45: later commands tell of a loss until it is released", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { directory, nc, session, server } = story.server;
  const relight = checkedJson(directory, () => "repository");
  const place = ["-r", story.store.address];
  const backup = ["backup", ...place, "-s", server.url];
  for (const name of ["S", "OTHER"]) await createStream(nc, { name, subjects: [`${name}.>`] });
  await story.publish("S", 20);
  const before = (await story.backUp()).snapshot.streams.find(({ stream }) => stream === "S")?.takenAt;
  await session.api.request("STREAM.PURGE.S");
  await story.backUp();

  const losses = [{ account: "$G", stream: "S", vanished: false, backups_before: [before] }];
  const later = await runRelight(directory, backup);
  assert.equal(later.code, 0);
  assert.match(later.stdout, /^LOSS {4}\$G\/S lost data after /m);
  assert.deepEqual((await relight(16, ...backup, "--fail-until-released")).unreleased_losses, losses);
  await relight(16, ...backup, "--fail-until-released", "--dry-run");
  await relight(0, ...backup, "--fail-until-released", "--exclude", "S");
  await story.forgetAll();
  for (const command of [["snapshots"], ["show", "latest"]]) {
    assert.deepEqual((await relight(0, ...command, ...place)).unreleased_losses, losses);
  }
  await relight(0, "release", "S", ...place);
  assert.deepEqual((await relight(0, ...backup, "--fail-until-released")).unreleased_losses, []);
});
