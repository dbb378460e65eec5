import assert from "node:assert/strict";
import { it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

it("status lists every loss that its title counts before the summary", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  for (const name of ["ORDERS", "PAYMENTS", "HEALTHY"]) {
    await createStream(server.nc, { name, subjects: [`${name}.>`] });
    await story.publish(name, 5);
  }
  await story.backUp();
  await server.session.api.request("STREAM.PURGE.ORDERS");
  await story.backUp();
  await server.session.api.deleteStream("PAYMENTS");
  await story.backUp();

  const { stdout } = await runRelight(server.directory, ["status", "-r", story.store.address]);
  const [losses = "", summary] = stdout.split("1 stream is protected.");
  assert.notEqual(summary, undefined, stdout);
  for (const name of ["ORDERS", "PAYMENTS"]) assert.match(losses, new RegExp(`relight undo \\S*${name}`));
});
