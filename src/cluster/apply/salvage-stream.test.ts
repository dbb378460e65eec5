import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { isRelightError } from "../../errors.ts";
import { directorySources } from "../../source/directory-source.ts";
import { salvageStream } from "./salvage-stream.ts";

const tool = "relight test";
const bytesOfAllKinds = Uint8Array.from({ length: 512 }, (_, i) => i % 256);

// The test of `cluster apply` covers streams without a leader. This one reads in the same way and compares.
for (const version of testedVersions(["2.10", "2.15"], "2.9")) {
  describe(`a stream that is read by direct get, nats-server ${version}`, () => {
    it("is restored on the same server with exact headers, payloads, gaps, sequences and times", async () => {
      await using story = await StoryServer.start(version);
      await createStream(story.nc, { name: "S", subjects: ["s.>"], allow_direct: true });
      await publishAll(story.nc, [
        { subject: "s.binary", payload: bytesOfAllKinds },
        { subject: "s.empty" },
        {
          subject: "s.headers",
          payload: "x",
          headers: [
            ["X-One", "1"],
            ["X-One", "2"],
            ["x-lower", "  spaces  "],
          ],
        },
        { subject: "s.ünicode", payload: "z" },
        { subject: "s.large", payload: new Uint8Array(900_000).fill(7) },
        ...Array.from({ length: 300 }, (_, index) => ({ subject: `s.${index % 7}`, payload: `message ${index}` })),
      ]);
      for (let sequence = 20; sequence < 220; sequence++) await deleteMessage(story.nc, "S", sequence, false);
      const original = await readStream(story.nc, "S");

      const directory = story.path("saved");
      const manifest = await salvageStream(story.session, { stream: "S", directory, lastSeq: 305, tool });
      assert.deepEqual([manifest.content.messages, manifest.content.streamLastSequence], [105, 305]);
      const way = version === "2.15" ? "direct-get" : "single-direct-get";
      assert.match(
        manifest.notes[0] ?? "",
        new RegExp(`because the stream has no leader \\(consumers are not included\\) \\(method: ${way}\\)`),
      );

      await story.session.api.deleteStream("S");
      const stored = await readBackup(directory);
      const [result] = await restoreStreams(story.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
      });
      assert.equal(result?.status, "restored", JSON.stringify(result));
      assertSameStream(original, await readStream(story.nc, "S"));
    });

    it("is refused if another replica has more, or without direct gets, and leaves no files behind", async () => {
      await using story = await StoryServer.start(version);
      await createStream(story.nc, { name: "S", subjects: ["s.>"], allow_direct: true });
      await createStream(story.nc, { name: "MUTE", subjects: ["mute.>"] });
      await publishAll(story.nc, [
        { subject: "s.a", payload: "1" },
        { subject: "mute.a", payload: "1" },
      ]);
      const directory = story.path("saved");
      await assert.rejects(salvageStream(story.session, { stream: "S", directory, lastSeq: 2, tool }), (error) =>
        isRelightError(error, "SNAPSHOT_INCOMPLETE"),
      );
      // 2.9 does not report that nobody answers, so the request runs into its time limit.
      if (version !== "2.9") {
        await assert.rejects(salvageStream(story.session, { stream: "MUTE", directory, lastSeq: 1, tool }), (error) =>
          isRelightError(error, "SNAPSHOT_UNSUPPORTED"),
        );
      }
      await assert.rejects(readBackup(directory), (error) => isRelightError(error, "BACKUP_NOT_FOUND"));
    });
  });
}
