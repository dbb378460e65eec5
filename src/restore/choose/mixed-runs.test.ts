import assert from "node:assert/strict";
import { it } from "node:test";
import { jsRequest } from "../../../test/support/js-request.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { selectSite } from "../site/select-site.ts";
import { selectBackups } from "./choose-backups.ts";
import { endsBefore } from "./mixed-runs.ts";

it("RP-99: a restore warns of streams whose backups are from an earlier run than a consumer's position", async () => {
  await using story = await RepositoryStory.start("2.15");
  const { nc } = story.server;
  for (const name of ["IN", "OUT", "LOGS"])
    await jsRequest(nc, `STREAM.CREATE.${name}`, { name, subjects: [`${name}.*`] });
  await jsRequest(nc, "CONSUMER.CREATE.IN.worker", { stream_name: "IN", config: { durable_name: "worker" } });
  const warnedAfterBackup = async (streams?: readonly string[]): Promise<string[]> => {
    for (const name of ["IN", "OUT", "LOGS"]) await story.publish(name, 1);
    await story.moment();
    await story.backUp(story.repository, { streams });
    const selection = { snapshot: "latest", streams: [] };
    const { states } = await selectBackups(story.repository, { ...selection, purpose: "restore" });
    assert.deepEqual((await selectSite(story.repository, selection)).states, states);
    const warned = states.filter(({ warnings }) =>
      warnings?.some((text) => text.includes("older than the backup of IN")),
    );
    return warned.map(({ entry }) => entry.stream).sort();
  };

  assert.deepEqual(await warnedAfterBackup(), []);
  assert.deepEqual(await warnedAfterBackup(["LOGS"]), [], "a later backup of a stream without consumers is harmless");
  assert.deepEqual(await warnedAfterBackup(["IN", "LOGS"]), ["OUT"]);
  assert.deepEqual(await warnedAfterBackup(), []);

  await story.server.session.api.deleteStream("OUT");
  await story.publish("IN", 1);
  await story.backUp();
  const warnedBy = async (purpose: "merge" | "restore"): Promise<string[]> => {
    const { states } = await selectBackups(story.repository, { purpose, snapshot: "latest", streams: ["IN", "OUT"] });
    return states
      .filter(({ warnings }) => warnings?.some((text) => text.includes("older than")))
      .map(({ entry }) => entry.stream);
  };
  assert.deepEqual([await warnedBy("merge"), await warnedBy("restore")], [[], ["OUT"]]);
});

it("endsBefore compares a stream of another shard with the end of the run, and accepts a cut of the next backup", () => {
  const second = (count: number): string => `2027-01-01T00:00:0${count}.000Z`;
  const entryAt = (stream: string, count: number) =>
    ({ account: "APP", stream, takenAt: second(count), record: {} }) as StreamEntry;
  const input = entryAt("IN", 4);
  const run = { started: second(2), finished: second(6) };
  const entry = entryAt("OUT", 3);
  assert.equal(endsBefore({ entry }, input, run), false);
  const byShard = [0, 1].map((index) => endsBefore({ entry }, input, { ...run, shard: { index, count: 2 } }));
  assert.deepEqual(byShard.sort(), [false, true]);
  const old = entryAt("OUT", 1);
  assert.equal(endsBefore({ entry: old }, input, run), true);
  assert.equal(endsBefore({ entry: old, next: entryAt("OUT", 9), until: new Date(second(7)) }, input, run), false);
});
