import assert from "node:assert/strict";
import { cp, readFile, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { S2Encoder } from "../../src/formats/s2/s2-encoder.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { asMadeByTheCli, flipBit, v1Regions, v2Regions } from "../support/damaged-copy.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { publishAll } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { RandomBytes } from "../support/random-bytes.ts";
import { StoryServer } from "../support/story-server.ts";
import { createConsumer, createStream, deleteMessage } from "../support/stream-setup.ts";
import { packS2, unpackS2 } from "../support/test-archive.ts";
import { isLong } from "../support/tested-versions.ts";

const tool = "relight test";
const step = 64 * 1024;

/** Parts without a checksum in v1 (docs/design/v1.md). The hash in the manifest covers them. */
const uncoveredV1 = /^obs\/<name>\/o\.dat$/;

for (const version of isLong ? ["2.15", "2.14", "2.12", "2.10"] : ["2.15", "2.14"]) {
  const format = version === "2.15" ? "v2" : "v1";
  describe(`a damaged backup of nats-server ${version} (${format}) is refused before a restore starts`, () => {
    let story: StoryServer;
    let archiveName: string;
    const touched: string[] = [];

    before(async () => {
      story = await StoryServer.start(version);
      const { nc } = story;
      await createStream(nc, { name: "HURT", subjects: ["HURT.>"] });
      await createConsumer(nc, "HURT", { durable_name: "reader", ack_wait: 3_600_000_000_000 });
      const random = new RandomBytes("damage");
      await publishAll(
        nc,
        Array.from({ length: 80 }, (_, index) => ({
          subject: `HURT.${index % 7}`,
          payload: random.next(8 * 1024),
          ...(index % 4 === 1 ? { headers: [["X-Number", `${index}`] as const] } : {}),
        })),
      );
      await answer(nc, (await fetchMessages(nc, "HURT", "reader", 20)).slice(5));
      await deleteMessage(nc, "HURT", 41, false);
      const { manifest } = await backupStream(story.session, { stream: "HURT", directory: story.path("good"), tool });
      assert.equal(manifest.archive.format, format);
      archiveName = manifest.archive.name;
      await story.session.api.deleteStream("HURT");
      // Record every request that is not only for information.
      nc.subscribe("$JS.API.STREAM.*.*", {
        callback: (_error, message) => {
          if (!/\.STREAM\.(INFO|NAMES|LIST)\b/.test(message.subject)) touched.push(message.subject);
        },
      });
    });
    after(() => story[Symbol.asyncDispose]());

    /**
     * True if the backup is refused as damaged. Otherwise it is restored, as `touched` shows, unless `dryRun` is set.
     */
    async function isRefused(directory: string, dryRun = false): Promise<boolean> {
      let error: unknown;
      try {
        const stored = await readBackup(directory);
        const [result] = await restoreStreams(story.session, {
          sources: directorySources(stored),
          ifExists: "fail",
          tool,
          dryRun,
        });
        if (result?.status === "planned" || result?.status === "restored") return false;
        error = result?.status === "failed" || result?.status === "refused" ? result.error : undefined;
      } catch (thrown) {
        error = thrown;
      }
      const expected = isRelightError(error, "ARCHIVE_DAMAGED") || isRelightError(error, "BACKUP_INVALID");
      assert.ok(expected, `refused as damaged, and by no accident: ${error}`);
      return true;
    }

    /** Tests all places, and reports those where the damage was not found. */
    async function passing(places: readonly (readonly [what: string, directory: string])[]): Promise<string[]> {
      const passed: string[] = [];
      for (const [what, directory] of places) if (!(await isRefused(directory))) passed.push(what);
      assert.deepEqual(touched, [], "the server was asked for nothing but information");
      assert.equal(await story.session.api.findStream("HURT"), undefined);
      return passed;
    }

    /** A copy of the backup with a different archive. */
    async function withArchive(name: string, bytes: Uint8Array, made: "by relight" | "by the CLI"): Promise<string> {
      const copy = story.path(name);
      if (made === "by the CLI") await asMadeByTheCli(story.path("good"), copy);
      else await cp(story.path("good"), copy, { recursive: true });
      await writeFile(join(copy, archiveName), bytes);
      return copy;
    }

    it("without damage: it would be restored, with and without its manifest", async () => {
      assert.ok(!(await isRefused(story.path("good"), true)));
      assert.ok(!(await isRefused(await asMadeByTheCli(story.path("good"), story.path("cli")), true)));
      // Compressing it again does no harm, so the tests below really test the changed bit.
      const decoded = unpackS2(await readFile(join(story.path("good"), archiveName)));
      assert.ok(!(await isRefused(await withArchive("reframed", packS2(decoded), "by the CLI"), true)));
    });

    it("truncated at every 64 KiB, with and without its manifest", async () => {
      const { size } = await stat(join(story.path("good"), archiveName));
      assert.ok(size > 8 * step);
      for (const made of ["by relight", "by the CLI"] as const) {
        const copy = await withArchive("cut", await readFile(join(story.path("good"), archiveName)), made);
        const passed: string[] = [];
        for (let at = size - 1; at >= 0; at = at % step === 0 ? at - step : at - (at % step)) {
          await truncate(join(copy, archiveName), at);
          passed.push(...(await passing([[`${at} of ${size} bytes`, copy]])));
        }
        assert.deepEqual(passed, [], made);
      }
    });

    it("cut between two entries with a valid end, as by a server that gave up", async () => {
      const decoded = unpackS2(await readFile(join(story.path("good"), archiveName)));
      const regions = format === "v1" ? v1Regions(decoded) : v2Regions(decoded);
      // Cut before an entry, before the end, and in the middle of both. The S2 stream itself is complete.
      const ends = regions.filter(({ what }) => /tar header|tar end|head|sentinel|payload/.test(what));
      assert.ok(ends.length >= 3);
      for (const { what, at } of ends) {
        const border = what.includes("tar header") ? at - 2 : at;
        const copy = await withArchive("ended", packS2(decoded.subarray(0, border)), "by the CLI");
        assert.deepEqual(await passing([[`ends at ${what}`, copy]]), []);
      }
    });

    it("a flipped bit in any region of the file, found by the S2 checksums, with and without its manifest", async () => {
      const decoded = unpackS2(await readFile(join(story.path("good"), archiveName)));
      const blockSize = 4_096;
      const encoder = new S2Encoder(undefined, { compress: false, blockSize });
      const framed = Buffer.concat([...encoder.push(decoded), ...encoder.end()]);
      const regions = format === "v1" ? v1Regions(decoded) : v2Regions(decoded);
      const places = [
        { what: "S2: identifier", at: 5 },
        { what: "S2: type of a frame", at: 10 },
        { what: "S2: length of a frame", at: 11 },
        { what: "S2: CRC of a frame", at: 15 },
        ...regions.map(({ what, at }) => ({
          what,
          at: 10 + Math.floor(at / blockSize) * (blockSize + 8) + 8 + (at % blockSize),
        })),
      ];
      const copy = await withArchive("flipped", framed, "by the CLI");
      assert.ok(!(await isRefused(copy, true)));
      const passed: string[] = [];
      for (const [index, { what, at }] of places.entries()) {
        // The checksum of a frame covers everything in it, so only the long run tries every region.
        if (!isLong && index > 4 && index % 3 !== 0) continue;
        const repair = await flipBit(join(copy, archiveName), at);
        passed.push(...(await passing([[what, copy]])));
        await repair();
      }
      const own = story.path("own");
      await cp(story.path("good"), own, { recursive: true });
      const { size } = await stat(join(own, archiveName));
      for (let at = 0; at < size; at += Math.floor(size / 40)) {
        const repair = await flipBit(join(own, archiveName), at);
        passed.push(...(await passing([[`byte ${at}`, own]])));
        await repair();
      }
      assert.deepEqual(passed, []);
    });

    it("a flipped bit in the content, with valid S2 checksums", async () => {
      const decoded = unpackS2(await readFile(join(story.path("good"), archiveName)));
      const regions =
        format === "v1"
          ? v1Regions(decoded).map((region) => ({ ...region, isCaught: !uncoveredV1.test(region.what) }))
          : v2Regions(decoded);
      const passed: string[] = [];
      for (const { what, at, isCaught } of regions) {
        const copy = decoded.slice();
        copy[at] = (copy[at] as number) ^ 4;
        const archive = packS2(copy);
        // The hash in the manifest covers every byte, but the checksums of the formats do not.
        const places = [[`${what}, with manifest`, await withArchive("inside", archive, "by relight")] as const];
        passed.push(...(await passing(places)));
        if (isCaught) passed.push(...(await passing([[what, await withArchive("inside-cli", archive, "by the CLI")]])));
      }
      assert.deepEqual(passed, []);
      if (format === "v1") assert.ok(regions.some(({ what }) => what === "tombstone"));
    });

    it("backup.json and relight.json: a flipped bit in any byte", async () => {
      const copy = story.path("described");
      await cp(story.path("good"), copy, { recursive: true });
      const good = await readBackup(copy);
      for (const name of ["backup.json", "relight.json"]) {
        const bytes = await readFile(join(copy, name));
        const passed: number[] = [];
        for (let at = 0; at < bytes.length; at += isLong ? 1 : 11) {
          const changed = Buffer.from(bytes);
          changed[at] = (bytes[at] as number) ^ (1 << (at % 7));
          await writeFile(join(copy, name), changed);
          try {
            // A misspelt field with the value false does no harm. What is read must be what was written.
            if (!isDeepStrictEqual(await readBackup(copy), good)) passed.push(at);
          } catch (error) {
            if (!isRelightError(error, "BACKUP_INVALID")) passed.push(at);
          }
        }
        assert.deepEqual(passed, [], name);
        await writeFile(join(copy, name), bytes);
      }
      assert.ok(!(await isRefused(copy, true)));
    });

    it("without relight.json: a backup.json that is empty, truncated, or of another stream", async () => {
      const copy = await asMadeByTheCli(story.path("good"), story.path("cli-described"));
      const text = await readFile(join(copy, "backup.json"), "utf8");
      for (const changed of ["", text.slice(0, text.length >> 1), "{}", text.replace("HURT", "OTHER")]) {
        await writeFile(join(copy, "backup.json"), changed);
        // A v2 archive does not contain the name of its stream, so a changed name cannot be found.
        if (format === "v2" && changed.includes("OTHER")) continue;
        assert.ok(await isRefused(copy), changed.slice(0, 20));
      }
    });
  });
}
