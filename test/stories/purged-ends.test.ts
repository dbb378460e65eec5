import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { editArchive } from "../../src/archive/edit/edit-archive.ts";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import type { StreamInfo } from "../../src/jetstream/api-types.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { jsRequest } from "../support/js-request.ts";
import { LiveModel } from "../support/live-model.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream, deleteMessage, publishNumbered, purgeStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const name = "PURGED";

// 2.10 writes no tombstones for a purge up to a sequence, newer servers do. 2.15 archives have no deleted messages.
for (const version of testedVersions(["2.10", "2.15"], "2.12")) {
  describe(`a stream that was purged up to its last sequence, which was deleted, on nats-server ${version}`, () => {
    it("V1-39: is restored empty, although its index still lists the purged messages", async () => {
      await using story = await StoryServer.start(version);
      const { nc, session } = story;
      await createStream(nc, { name, subjects: ["purged.>"] });
      await publishNumbered(nc, new LiveModel(), 100, () => "purged.a");
      for (const sequence of [99, 100]) await deleteMessage(nc, name, sequence, false);
      await purgeStream(nc, name, { seq: 100 });
      const { manifest } = await backupStream(session, { stream: name, directory: story.path("own"), tool });
      assert.deepEqual([manifest.content.messages, manifest.content.streamLastSequence], [0, 100]);
      const [own] = await readBackup(story.path("own"));
      assert.ok(own);
      for (const format of ["v1", "v2"] as const) {
        await editArchive(own, { spec: {}, format, tool, target: story.path(format) });
      }
      for (const directory of ["own", "v1", "v2"]) {
        await jsRequest(nc, `STREAM.DELETE.${name}`);
        const [result] = await restoreStreams(session, {
          sources: directorySources(await readBackup(story.path(directory))),
          ifExists: "fail",
          tool,
        });
        assert.equal(result?.status, "restored", JSON.stringify(result));
        const { state } = await jsRequest<StreamInfo>(nc, `STREAM.INFO.${name}`);
        assert.deepEqual([state.messages, state.last_seq], [0, 100], directory);
      }
    });
  });
}
