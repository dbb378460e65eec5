import assert from "node:assert/strict";
import { cp, rm, truncate } from "node:fs/promises";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { fetchMessages } from "../../../test/support/pull.ts";
import { readStream, type StreamContents } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { archiveName } from "../../formats/directory/backup-json.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { backupAccount } from "../account/backup-account.ts";
import { importBackups } from "./import-backups.ts";

const tool = "relight test";

describe("directories of backups that are imported", () => {
  for (const version of testedVersions(["2.15"], "2.10", "2.14", "2.12")) {
    it(`RP-63: become snapshots that restore exactly, and the next backup continues from them, nats-server ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await createStream(nc, { name: "SMALL", subjects: ["SMALL.>"] });
      await createConsumer(nc, "S", { durable_name: "reader" });
      const then: StreamContents[] = [];
      const directories: string[] = [];
      for (let day = 0; day < 3; day++) {
        await story.publish("S", 500);
        await fetchMessages(nc, "S", "reader", 100);
        await session.api.request("STREAM.MSG.DELETE.S", { seq: 7 + day });
        then.push(await readStream(nc, "S"));
        const directory = story.server.path(`backups/2026/day-${day}`);
        await backupAccount(session, { directory, tool });
        // The `nats` CLI writes no manifest.
        if (day > 0) for (const name of ["S", "SMALL"]) await rm(join(directory, name, "relight.json"));
        directories.push(directory);
      }
      const imported = await importBackups(story.repository, [...directories].reverse(), { tool });
      assert.deepEqual(
        imported.map(({ status, path }) => [status, path]),
        directories.map((path) => ["imported", path]),
      );
      for (const [day, { snapshot }] of imported.entries()) {
        // Restores deliver unacknowledged messages again.
        const tolerances = { noConsumers: true };
        const selection = { snapshot: snapshot ?? "", streams: ["S"] };
        const restored = await story.restored(selection);
        assertSameStream(then[day] as StreamContents, restored, { ...tolerances, streamConfig: ["name", "subjects"] });
        assert.deepEqual([...restored.consumers.keys()].length, 1);
      }
      assert.deepEqual((await verifyRepository(story.repository, { share: 1 })).damages, []);
      // Import the parent directory of all backups.
      const again = await importBackups(story.repository, [dirname(directories[0] as string)], { tool });
      assert.equal(again.length, directories.length);
      assert.deepEqual(new Set(again.map(({ status }) => status)), new Set(["there"]));
      // Put several backups of one stream side by side.
      for (const day of [1, 2]) {
        const copy = story.server.path(`of-S/${day}`);
        await cp(join(directories[day] as string, "S"), copy, { recursive: true, preserveTimestamps: true });
      }
      const alone = await importBackups(story.repository, [story.server.path("of-S")], { tool, dryRun: true });
      assert.deepEqual(
        alone.map(({ streams }) => streams.length),
        [1, 1],
      );
      await story.publish("S", 10);
      const { results, snapshot } = await story.backUp();
      const how = results.find(({ stream }) => stream === "S");
      assert.deepEqual([how?.status === "stored" && how.how, snapshot.unexpected], ["continued", []]);
    });
  }

  it("RP-64: a damaged backup is refused, and the others are imported", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    for (const name of ["GOOD", "BAD"]) {
      await createStream(nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 10);
    }
    const directory = story.server.path("all");
    await backupAccount(session, { directory, tool });
    await rm(join(directory, "BAD", "relight.json"));
    await truncate(join(directory, "BAD", archiveName("v2")), 200);
    const [planned] = await importBackups(story.repository, [directory], { tool, dryRun: true });
    assert.deepEqual([planned?.status, (await story.repository.snapshots()).length], ["planned", 0]);
    const [result, missing] = await importBackups(story.repository, [directory, story.server.path("none")], { tool });
    // Unreadable backups are reported first.
    assert.deepEqual([result?.status, missing?.status], ["failed", "imported"]);
    assert.deepEqual(
      [missing?.streams.map(({ stream }) => stream), missing?.failures.map(({ error }) => error.code)],
      [["GOOD"], ["ARCHIVE_DAMAGED"]],
    );
    assert.equal((await story.restored({})).messages.length, 10);
    const [again] = await importBackups(story.repository, [directory], { tool });
    assert.deepEqual([again?.status, again?.snapshot], ["there", missing?.snapshot]);
  });
});
