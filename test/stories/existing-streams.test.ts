import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import type { Session } from "../../src/jetstream/session.ts";
import type { RestoreOptions } from "../../src/restore/plan/restore-plan.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { assertSameStream } from "../support/compare-streams.ts";
import { consumersWritten } from "../support/consumers-written.ts";
import { restoreStreams, type StreamRestoreResult } from "../support/flat-restores.ts";
import { publishAll } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { readStream, type StreamContents } from "../support/read-stream.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, deleteMessage } from "../support/stream-setup.ts";
import { isLong } from "../support/tested-versions.ts";

const tool = "relight test";
const versions = isLong ? ["2.15", "2.14", "2.12", "2.10", "2.9"] : ["2.15"];

for (const version of versions) {
  describe(`a restore when the stream already exists, on nats-server ${version}`, { concurrency: 2 }, () => {
    let story: StoryServer;
    before(async () => {
      story = await StoryServer.start(version);
    });
    after(() => story[Symbol.asyncDispose]());

    /** A stream that has changed since its backup. */
    async function changed(name: string): Promise<{ readonly old: StreamContents; readonly live: StreamContents }> {
      await story.fill(name, 4);
      await createConsumer(story.nc, name, { durable_name: "reader", ack_wait: 3_600_000_000_000 });
      const old = await readStream(story.nc, name);
      await backupStream(story.session, { stream: name, directory: story.path(name), tool });
      await deleteMessage(story.nc, name, 3, true);
      await publishAll(story.nc, [{ subject: `${name}.after`, payload: "the backup", headers: [["X-Live", "1"]] }]);
      // A job in flight beyond the end of the backup would make a replacement wait.
      const fetched = await fetchMessages(story.nc, name, "reader", 8);
      await answer(story.nc, fetched.slice(0, 4));
      await consumersWritten(story.nc, name);
      return { old, live: await readStream(story.nc, name) };
    }

    async function restore(
      name: string,
      options: RestoreOptions,
      session: Session = story.session,
      more: { readonly onPlanned?: () => void } = {},
    ): Promise<StreamRestoreResult> {
      const stored = await readBackup(story.path(name));
      const [result] = await restoreStreams(session, {
        sources: directorySources(stored),
        ...options,
        tool,
        safetyDirectory: story.directory,
        onEvent: (event) => (event.kind === "planned" ? more.onPlanned?.() : undefined),
      });
      assert.ok(result);
      return result;
    }

    it("fail: an error with a hint, and the stream is unchanged", async () => {
      const { live } = await changed("FAIL");
      const result = await restore("FAIL", { ifExists: "fail" });
      assert.equal(result.status, "refused");
      assert.ok(result.status === "refused" && isRelightError(result.error, "STREAM_EXISTS"));
      assert.equal(result.error.message, 'Stream "FAIL" already exists');
      assert.match(result.error.hint, /--if-exists (skip|replace)/);
      assertSameStream(live, await readStream(story.nc, "FAIL"), { created: true });
    });

    it("skip: reports it, and the stream is unchanged", async () => {
      const { live } = await changed("SKIP");
      assert.equal((await restore("SKIP", { ifExists: "skip" })).status, "skipped");
      assertSameStream(live, await readStream(story.nc, "SKIP"), { created: true });
    });

    it("replace: the backup is restored, and the old stream is in a verified safety backup", async () => {
      const { old, live } = await changed("REPLACE");
      const result = await restore("REPLACE", { ifExists: "replace" });
      assert.equal(result.status, "restored", JSON.stringify(result));
      assertSameStream(old, await readStream(story.nc, "REPLACE"), { created: true });
      assert.ok(result.status === "restored" && result.done.safety);
      const [safety] = await readBackup(result.done.safety);
      assert.equal(safety?.manifest?.content.messages, live.info.state.messages);
      assert.equal(safety?.manifest?.content.lastSequence, live.info.state.last_seq);
    });

    it("replace, with a configuration that the server refuses: nothing is deleted", async () => {
      const { live } = await changed("REFUSED");
      // Only the server knows all rules for a configuration.
      const config = { ...live.info.config, name: "REFUSED", republish: { src: ">", dest: "again.{{unknown(1)}}.>" } };
      const result = await restore("REFUSED", { ifExists: "replace", config });
      assert.equal(result.status, "failed");
      assert.ok(result.status === "failed" && isRelightError(result.error, "RESTORE_REFUSED"));
      assert.match(result.error.message, /the server rejected the stream configuration/);
      assertSameStream(live, await readStream(story.nc, "REFUSED"));
    });

    it("replace, with a cut connection: the old stream is put back, byte for byte", async () => {
      const { live } = await changed("CUT");
      const { proxy, session } = await story.through({}, "4s");
      // Everything sent before that, including the acknowledgements of the safety backup, is much less.
      const onPlanned = (): void => void proxy.cutAfter("toServer", 2 ** 20);
      const result = await restore("CUT", { ifExists: "replace" }, session, { onPlanned });
      assert.ok(result.status === "failed" && isRelightError(result.error, "CONNECTION_LOST"), JSON.stringify(result));
      assert.match(result.error.message, /rolled back to its original state/);
      assertSameStream(live, await readStream(story.nc, "CUT"), { created: true });
      assert.ok(existsSync(String(result.error.context.safety)), "the safety backup stays");
    });

    it("replace, while messages are published: each acknowledged one is in the safety backup or the new stream", async () => {
      const { old, live } = await changed("BUSY");
      let publishing = true;
      let accepted = 0;
      let refused = 0;
      const publisher = (async (): Promise<void> => {
        while (publishing) {
          await story.nc.request("BUSY.load", "load", { timeout: 30_000 }).then(
            () => accepted++,
            () => sleep(5, refused++),
          );
        }
      })();
      const result = await restore("BUSY", { ifExists: "replace" });
      publishing = false;
      await publisher;
      assert.ok(result.status === "restored" && result.done.safety, JSON.stringify(result));
      const { state } = await story.session.api.streamInfo("BUSY");
      const after = state.messages - old.info.state.messages;
      assert.ok(refused > 0 && after >= 0);

      // The safety backup was taken while the stream was blocked, and brings back one that is open.
      await story.session.api.deleteStream("BUSY");
      const sources = directorySources(await readBackup(result.done.safety));
      const [back] = await restoreStreams(story.session, { sources, ifExists: "fail", tool });
      assert.equal(back?.status, "restored", JSON.stringify(back));
      const before = await story.session.api.streamInfo("BUSY");
      assert.deepEqual(before.config.subjects, live.info.config.subjects);
      assert.equal(before.state.messages - live.info.state.messages + after, accepted);
      assert.equal((await readdir(story.directory)).filter((name) => name.startsWith("BUSY.before")).length, 1);
    });

    it("replace, refused by the checks before the restore: nothing is changed", async () => {
      const { live } = await changed("KEPT");
      const config = { ...live.info.config, name: "KEPT", num_replicas: 3 };
      const result = await restore("KEPT", { ifExists: "replace", config });
      assert.equal(result.status, "refused");
      assertSameStream(live, await readStream(story.nc, "KEPT"), { created: true });
    });
  });
}
