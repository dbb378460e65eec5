import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream, type StreamBackupResult } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import type { MessageTable } from "../support/message-table.ts";
import { publishAll } from "../support/publish.ts";
import { readStream } from "../support/read-stream.ts";
import { StoryServer } from "../support/story-server.ts";
import { deleteMessage, purgeStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";
const mebibyte = 2 ** 20;
const size = 24;
const count = size * 64;
const versions = testedVersions(["2.15"], "2.14", "2.12", "2.11", "2.10", "2.9");

for (const version of versions) {
  describe(`a stream of nats-server ${version} that changes during its backup`, () => {
    let story: StoryServer;
    let elsewhere: StoryServer;
    before(async () => {
      [story, elsewhere] = await Promise.all([StoryServer.start(version), StoryServer.start(version)]);
    });
    after(async () => {
      await story[Symbol.asyncDispose]();
      await elsewhere[Symbol.asyncDispose]();
    });

    /** Backs up, and runs `meanwhile` after 3 of 24 MiB have arrived. */
    async function backUpDuring(stream: string, meanwhile: () => Promise<void>): Promise<StreamBackupResult> {
      const { proxy, session } = await story.through();
      const stalled = proxy.stallAfter("toClient", 3 * mebibyte);
      const backup = backupStream(session, { stream, directory: story.path(stream), tool, idleTimeoutMs: 5_000 });
      await Promise.race([stalled, backup]);
      const done = meanwhile();
      // Do not wait: the server may delay this until the snapshot has ended.
      await Promise.race([done, sleep(1_000)]);
      proxy.resume();
      const result = await backup;
      await done;
      return result;
    }

    /** Restores the backup to another server, and returns the content. */
    async function contentOf(stream: string): Promise<MessageTable> {
      const stored = await readBackup(story.path(stream));
      const [result] = await restoreStreams(elsewhere.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
      });
      assert.equal(result?.status, "restored", JSON.stringify(result));
      return (await readStream(elsewhere.nc, stream)).messages;
    }

    /** Checks that the backup has every message that existed during the whole backup. */
    async function assertHoldsWhatStayed(stream: string, lastAtStart: number): Promise<MessageTable> {
      const now = (await readStream(story.nc, stream)).messages;
      const kept = await contentOf(stream);
      let at = 0;
      for (let row = 0; row < now.length; row++) {
        const sequence = now.sequenceAt(row);
        if (sequence > lastAtStart) break;
        while (at < kept.length && kept.sequenceAt(at) < sequence) at++;
        assert.ok(at < kept.length && now.sameAt(row, kept, at), `message ${sequence} is missing or differs`);
      }
      return kept;
    }

    const kinds = (result: StreamBackupResult): string[] => result.movements.map((movement) => movement.kind);
    const publish = (stream: string, messages: number): Promise<unknown> =>
      publishAll(
        story.nc,
        Array.from({ length: messages }, (_, index) => ({ subject: `${stream}.new`, payload: `late ${index}` })),
      );

    it("messages published during the snapshot are reported, and not taken for damage", async () => {
      await story.fill("PUBLISHED", size);
      const result = await backUpDuring("PUBLISHED", () => publish("PUBLISHED", 100).then(() => {}));
      assert.deepEqual(kinds(result), ["published"]);
      assert.match(result.manifest.moved[0] ?? "", /^100 messages published$/);
      const kept = await assertHoldsWhatStayed("PUBLISHED", count);
      assert.ok(kept.length >= count && kept.length <= count + 100);
    });

    it("messages deleted during the snapshot are reported, and not taken for damage", async () => {
      await story.fill("DELETED", size);
      const sequences = [1, 2, count - 3, count - 2, 700];
      let refused = 0;
      const result = await backUpDuring("DELETED", async () => {
        for (const sequence of sequences) {
          // Servers before 2.11.12 and 2.12.3 refuse deletes during a snapshot (10057).
          await deleteMessage(story.nc, "DELETED", sequence, true).catch((error) => {
            assert.match(String(error), /snapshot in progress|10057/);
            refused++;
          });
        }
      });
      if (refused === sequences.length) assert.deepEqual(kinds(result), []);
      else assert.deepEqual(kinds(result), ["removed"]);
      const kept = await assertHoldsWhatStayed("DELETED", count);
      assert.ok(kept.length >= count - sequences.length && kept.length <= count);
    });

    it("a purge during the snapshot is reported, and the backup has at least the remaining messages", async () => {
      await story.fill("PURGED", size);
      const result = await backUpDuring("PURGED", () => purgeStream(story.nc, "PURGED", { seq: count - 99 }));
      assert.ok((await story.session.api.streamInfo("PURGED")).state.messages === 100);
      assert.deepEqual(kinds(result), ["removed"]);
      assert.match(result.manifest.moved[0] ?? "", /first sequence 1 → 1437/);
      await assertHoldsWhatStayed("PURGED", count);
    });

    it("a stream that is emptied during the snapshot is reported", async () => {
      await story.fill("EMPTIED", size);
      const result = await backUpDuring("EMPTIED", () => purgeStream(story.nc, "EMPTIED"));
      assert.deepEqual(kinds(result), ["purged"]);
      const kept = await contentOf("EMPTIED");
      assert.ok(kept.length <= count);
    });

    it("messages that expire during the snapshot are not taken for damage", async () => {
      await story.fill("EXPIRED", size);
      const { config } = await story.session.api.streamInfo("EXPIRED");
      const result = await backUpDuring("EXPIRED", async () => {
        await story.session.api.updateStream({ ...config, max_age: 1_000_000_000, duplicate_window: 500_000_000 });
        await sleep(1_500);
      });
      assert.ok(kinds(result).includes("configuration"));
      assert.match(result.manifest.moved.join("; "), /configuration changed: .*max_age/);
      assert.equal(result.manifest.stream, "EXPIRED");
    });

    it("if limits remove the oldest blocks, the backup has all remaining messages, or is refused", async () => {
      const maxBytes = 20 * mebibyte;
      await story.fill("LIMITED", size, { max_bytes: maxBytes });
      let publishing = true;
      const load = (async (): Promise<void> => {
        const payload = new Uint8Array(16 * 1024);
        while (publishing) {
          await publishAll(
            story.nc,
            Array.from({ length: 16 }, () => ({ subject: "LIMITED.load", payload })),
          );
          await sleep(20);
        }
      })();
      let result: StreamBackupResult;
      try {
        result = await backUpDuring("LIMITED", () => sleep(800));
      } catch (error) {
        // The server skipped a block in every attempt: this is reported, and nothing is kept.
        assert.ok(isRelightError(error, "SNAPSHOT_INCOMPLETE"), String(error));
        await assert.rejects(readBackup(story.path("LIMITED")));
        return;
      } finally {
        publishing = false;
        await load;
      }
      assert.ok(kinds(result).includes("published"));
      assert.ok(kinds(result).includes("removed"), "the limits hold again when the backup has ended");
      await assertHoldsWhatStayed("LIMITED", Number(result.manifest.state.last_seq));
    });
  });
}
