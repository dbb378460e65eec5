import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { backupStream, type StreamBackupOptions } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { snapshotStream } from "../../src/jetstream/snapshot.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const mebibyte = 2 ** 20;
/** Twice the window of the oldest servers, so that an interruption after 3 MiB is in the middle. */
const size = 24;

const versions = testedVersions(["2.15"], "2.14", "2.12", "2.10", "2.9");

for (const version of versions) {
  describe(`an interrupted snapshot of nats-server ${version}`, { concurrency: 2 }, () => {
    let story: StoryServer;
    before(async () => {
      story = await StoryServer.start(version);
      for (const stream of ["CUT", "DELETED", "RECREATED", "RESTARTED"]) await story.fill(stream, size);
    });
    after(() => story[Symbol.asyncDispose]());

    const left = (stream: string): string[] => readdirSync(story.directory).filter((name) => name.includes(stream));
    const options = (stream: string): StreamBackupOptions => ({ stream, directory: story.path(stream), tool });

    it("after a cut connection, a second attempt succeeds", async () => {
      const { proxy, session } = await story.through({}, "4s");
      const cut = proxy.cutAfter("toClient", 3 * mebibyte);
      const retries: string[] = [];
      const { manifest } = await backupStream(session, {
        ...options("CUT"),
        onEvent: (event) => void (event.kind === "retry" && retries.push(event.reason)),
      });
      await cut;
      assert.equal(manifest.attempts, 2);
      assert.match(retries[0] ?? "", /connection lost/);
      assert.equal(manifest.content.messages, size * 64);
    });

    it("if the stream is deleted meanwhile, there is no backup", async () => {
      const { proxy, session } = await story.through({}, "4s");
      const stalled = proxy.stallAfter("toClient", 3 * mebibyte);
      const backup = backupStream(session, { ...options("DELETED"), idleTimeoutMs: 2_000 });
      const refused = assert.rejects(backup, (error) => isRelightError(error, "STREAM_NOT_FOUND"));
      await stalled;
      await story.session.api.deleteStream("DELETED");
      proxy.resume();
      await refused;
      assert.deepEqual(left("DELETED"), []);
    });

    it("if the stream is deleted and created again, the new one is backed up, and this is reported", async () => {
      const { proxy, session } = await story.through({}, "4s");
      const stalled = proxy.stallAfter("toClient", 3 * mebibyte);
      const backup = backupStream(session, { ...options("RECREATED"), idleTimeoutMs: 2_000 });
      await stalled;
      await story.session.api.deleteStream("RECREATED");
      await createStream(story.nc, { name: "RECREATED", subjects: ["RECREATED.>"] });
      proxy.resume();
      const { manifest, movements } = await backup;
      assert.ok(manifest.attempts > 1);
      assert.equal(manifest.content.messages, 0);
      assert.equal(manifest.created, (await story.session.api.streamInfo("RECREATED")).created);
      assert.deepEqual(
        movements.map((movement) => movement.kind),
        ["recreated"],
      );
    });

    it("waits until the server gives up an abandoned snapshot, without counting this as an attempt", async () => {
      const connection = await story.session.dedicate();
      // Nobody reads this snapshot, so acknowledgements stop after the first megabytes.
      await snapshotStream(connection, "CUT", { bufferBytes: 1 });
      const retries: string[] = [];
      const { manifest } = await backupStream(story.session, {
        ...options("CUT"),
        directory: story.path("AFTER-ANOTHER"),
        attempts: 1,
        onEvent: (event) => void (event.kind === "retry" && retries.push(event.reason)),
      });
      assert.deepEqual([manifest.attempts, retries], [1, []]);
      await connection.close();
    });

    it("if the server does not come back, the backup fails and leaves no files", async () => {
      const { proxy, session } = await story.through({}, "2s");
      const cut = proxy.cutAfter("toClient", 3 * mebibyte);
      const backup = backupStream(session, { ...options("RESTARTED"), idleTimeoutMs: 2_000, comingBackMs: 3_000 });
      const refused = assert.rejects(backup, (error) => isRelightError(error) && error.exitCode === 14);
      await cut;
      proxy.refuse();
      await refused;
      assert.deepEqual(left("RESTARTED"), []);
    });
  });

  describe(`a nats-server ${version} that is restarted during a snapshot`, () => {
    it("if the server restarts during the snapshot, the backup continues with a new attempt once the server is back", async () => {
      await using story = await StoryServer.start(version);
      await story.fill("RESTARTED", size);
      const { proxy, session } = await story.through({}, "5s");
      const stalled = proxy.stallAfter("toClient", 3 * mebibyte);
      const backup = backupStream(session, {
        stream: "RESTARTED",
        directory: story.path("RESTARTED"),
        tool,
      });
      await stalled;
      await story.server.kill();
      proxy.resume();
      await sleep(6_000);
      await story.server.launch();
      const { manifest } = await backup;
      assert.equal(manifest.attempts, 2);
      assert.equal(manifest.content.messages, size * 64);
    });
  });
}
