import assert from "node:assert/strict";
import { cp, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { asMadeByTheCli } from "../../../test/support/damaged-copy.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams, type StreamRestoreResult } from "../../../test/support/flat-restores.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { packS2, unpackS2 } from "../../../test/support/test-archive.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { isRelightError } from "../../errors.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { DirectorySource, directorySources } from "../../source/directory-source.ts";

const tool = "relight test";
/** More than two blocks of 8 MiB. A converted archive holds back its last block, and up to 1 MiB of the one before. */
const mebibytes = 17;

for (const version of testedVersions(["2.15"], "2.10", "2.14")) {
  describe(`a restore to nats-server ${version} that starts while its archive is being verified`, () => {
    let story: StoryServer;
    let archiveName: string;
    let decoded: Uint8Array;
    const touched: string[] = [];

    before(async () => {
      story = await StoryServer.start(version);
      await story.fill("LARGE", mebibytes);
      await createConsumer(story.nc, "LARGE", { durable_name: "reader" });
      const directory = story.path("good");
      const { manifest } = await backupStream(story.session, { stream: "LARGE", directory, tool });
      archiveName = manifest.archive.name;
      decoded = unpackS2(await readFile(join(directory, archiveName)));
      await asMadeByTheCli(directory, story.path("cli"));
      await story.session.api.deleteStream("LARGE");
      for (const subject of ["$JS.API.STREAM.RESTORE.*", "$JS.EVENT.ADVISORY.STREAM.CREATED.*"]) {
        story.nc.subscribe(subject, { callback: (_error, message) => void touched.push(message.subject) });
      }
      await story.nc.flush();
    });
    after(() => story[Symbol.asyncDispose]());

    async function restore(directory: string): Promise<StreamRestoreResult | undefined> {
      touched.length = 0;
      const stored = await readBackup(directory);
      const [result] = await restoreStreams(story.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
      });
      await story.nc.flush();
      return result;
    }

    for (const made of ["good", "cli"] as const) {
      it(`makes one request, and restores everything: ${made === "good" ? "with a manifest" : "without"}`, async () => {
        const result = await restore(story.path(made));
        assert.equal(result?.status, "restored", String(result?.status === "failed" && result.error));
        assert.equal((await story.session.api.streamInfo("LARGE")).state.messages, mebibytes * 64);
        assert.equal(touched.filter((subject) => subject.includes("RESTORE")).length, 1);
        await story.session.api.deleteStream("LARGE");
      });
    }

    it("BD-27: holds back the end until the archive is verified, and leaves nothing if it is aborted", async () => {
      const [stored] = await readBackup(story.path("good"));
      assert.ok(stored);
      /** A restore whose verification ends when the test says so. */
      const begin = (verdict: Promise<void>) => {
        const source: BackupSource = new DirectorySource(stored);
        const describe = source.describe.bind(source);
        source.describe = async () => {
          const { archive = assert.fail(), ...backup } = await describe();
          const verify: typeof archive.verify = async (options) =>
            (await Promise.all([archive.verify(options), verdict]))[0];
          return { ...backup, archive: { ...archive, verify } };
        };
        return restoreStreams(story.session, { sources: [source], ifExists: "fail", tool });
      };
      const staged = async (): Promise<number> => {
        const kept = await readdir(story.server.storeDirectory, { recursive: true, withFileTypes: true });
        const files = kept.filter((entry) => entry.isFile()).map((entry) => stat(join(entry.parentPath, entry.name)));
        return (await Promise.all(files)).reduce((sum, { size }) => sum + size, 0);
      };
      await eventually(async () => assert.ok((await staged()) < 1_000_000));
      const verdict = Promise.withResolvers<void>();
      const transfer = begin(verdict.promise);
      await eventually(async () => assert.ok((await staged()) > 8_000_000, "the server has most of it"));
      // A server gives up a restore after 5 s without data.
      await sleep(6_000);
      assert.equal(await story.session.api.findStream("LARGE"), undefined);
      verdict.resolve();
      assert.equal((await transfer)[0]?.status, "restored");
      assert.equal((await story.session.api.streamInfo("LARGE")).state.messages, mebibytes * 64);
      await story.session.api.deleteStream("LARGE");

      // The server removes the files of a deleted stream later. They must not count as the next transfer.
      await eventually(async () => assert.ok((await staged()) < 1_000_000));
      const damage = Promise.withResolvers<void>();
      damage.promise.catch(() => {});
      const givenUp = begin(damage.promise);
      await eventually(async () => assert.ok((await staged()) > 8_000_000));
      damage.reject(new Error("damaged"));
      assert.equal((await givenUp)[0]?.status, "failed");
      await eventually(async () => assert.ok((await staged()) < 1_000_000));
      assert.equal(await story.session.api.findStream("LARGE"), undefined);
    });

    /** Restores a backup with a changed archive, and waits until the server has given up the restore. */
    async function isLeftAlone(made: "good" | "cli", archive: Uint8Array, what: string): Promise<void> {
      const copy = story.path("damaged");
      await cp(story.path(made), copy, { recursive: true });
      if (made === "cli") await asMadeByTheCli(story.path(made), copy);
      await writeFile(join(copy, archiveName), archive);
      const result = await restore(copy);
      assert.equal(result?.status, "failed", what);
      assert.ok(isRelightError(result.error, "ARCHIVE_DAMAGED"), `${what}: ${result.error}`);
      await eventually(async () => {
        const kept = await readdir(story.server.storeDirectory, { recursive: true });
        assert.deepEqual(
          kept.filter((path) => /js-restore-|[/\\]snap-|LARGE/.test(path)),
          [],
          what,
        );
      });
      assert.equal(await story.session.api.findStream("LARGE"), undefined, what);
      assert.ok(!touched.some((subject) => subject.includes("CREATED")), `${what}: the stream was there for a while`);
    }

    it("leaves nothing on the server if the end of the archive is damaged, but the S2 checksums are valid", async () => {
      const last = decoded.length - 1;
      const changed = decoded.slice();
      changed[last] = (changed[last] as number) ^ 4;
      await isLeftAlone("cli", packS2(changed), "the end marker");
      // For a v2 archive, only the hash in the manifest covers every byte.
      const payload = decoded.slice();
      const at = payload.length - 100_000;
      payload[at] = (payload[at] as number) ^ 4;
      const archive = packS2(payload);
      const good = await readFile(join(story.path("good"), archiveName));
      // The size is checked first.
      const sized = Buffer.concat([archive, good]).subarray(0, good.length);
      await isLeftAlone("good", archive.length === good.length ? archive : sized, "a payload");
    });

    it("leaves nothing on the server if the archive has a valid end too early, followed by other bytes", async () => {
      const good = await readFile(join(story.path("good"), archiveName));
      const whole = packS2(decoded);
      const behind = Buffer.concat([whole, good.subarray(10)]);
      await isLeftAlone("cli", behind, "a second archive behind it");
    });
  });
}
