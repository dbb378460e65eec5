import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree, writeTree } from "../../../test/support/file-tree.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { backupSmall } from "./backup-small.ts";

it("a small stream replaces only a backup, only with force, and only with a verified snapshot", () =>
  inTemporaryDirectory(async (directory) => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    for (const name of ["PHOTOS", "RECREATED", "S"]) await createStream(nc, { name, subjects: [name] });
    const listed = (await session.api.streams()).streams.map((info) =>
      info.config.name === "RECREATED" ? { ...info, created: "2020-01-01T00:00:00Z" } : info,
    );
    const kept = { "PHOTOS/beach": "mine", "RECREATED/backup.json": "old" };
    writeTree(directory, { ...kept, "S/backup.json": "old" });
    for (const force of [false, true]) {
      const written: string[] = [];
      await backupSmall(session, listed, {
        directory,
        force,
        tool: "test",
        nameOf: String,
        onBackup: (name) => written.push(name),
      });
      assert.deepEqual(written, force ? ["S"] : []);
      assert.partialDeepStrictEqual(readTree(directory), kept);
    }
  }));
