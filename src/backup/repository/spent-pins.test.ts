import assert from "node:assert/strict";
import { it } from "node:test";
import { ErasureStory } from "../../../test/support/erasure-story.ts";
import { latestEntries } from "../../repository/snapshots/latest-entries.ts";

it("RT-18: with retention per stream, a pinned backup ends after 30 days, unless its loss is open", async () => {
  await using erasure = await ErasureStory.start("2.15");
  const { repository, story } = erasure;
  for (const stream of ["UNDONE", "OPEN"]) await erasure.fill(stream);
  const { snapshot } = await erasure.backUp();
  for (const stream of ["UNDONE", "OPEN"]) await story.server.session.api.request(`STREAM.PURGE.${stream}`, {});
  await erasure.backUp();
  await story.server.session.api.deleteStream("UNDONE");
  await story.restore({ snapshot: snapshot.id, streams: ["UNDONE"] }, { repository }, repository);
  await erasure.backUp();
  const pinnedAfter = async (days: number): Promise<readonly string[]> => {
    erasure.wait(24 * days);
    await erasure.backUp();
    const entries = [...(await latestEntries(repository)).values()];
    const records = await Array.fromAsync(entries, ({ record }) => repository.readRecord(record));
    return records.filter(({ before }) => before.length > 0).map(({ stream }) => stream);
  };
  const singlePolicy = await erasure.newRepository();
  for (const { name } of await repository.store.list("")) {
    if (!/^(?:config|keys)/.test(name)) await singlePolicy.store.put(name, await repository.store.get(name));
  }
  await repository.enablePerStreamRetention();
  assert.deepEqual(await pinnedAfter(29), ["OPEN", "UNDONE"]);
  assert.deepEqual(await pinnedAfter(2), ["OPEN"]);
  await erasure.forgetOlder();
  await erasure.assertRestores(["UNDONE"]);

  const unchanged = repository.through(singlePolicy.store);
  const { streams } = (await erasure.backUp({}, unchanged)).snapshot;
  for (const { record } of streams) assert.notDeepEqual((await unchanged.readRecord(record)).before, []);
});
