import assert from "node:assert/strict";
import { readFile, truncate } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { snapshotStream } from "../../src/jetstream/snapshot.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { flipBit } from "../support/damaged-copy.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { type ReadMessage, readMessages } from "../support/read-messages.ts";
import { type RelightRun, runRelight, summaryOf } from "../support/relight-process.ts";
import { ShippedSchemas } from "../support/shipped-schemas.ts";
import { StoryServer } from "../support/story-server.ts";
import { recordOffsets } from "../support/tar-layout.ts";
import { join as joined } from "../support/test-archive.ts";
import { isLong } from "../support/tested-versions.ts";
import { writeBackup } from "../support/write-backup.ts";

const tool = "relight test";
const schemas = new ShippedSchemas();
const versions = isLong ? ["2.9", "2.10", "2.11", "2.12", "2.14"] : ["2.14"];
/** At its start, 2.14 drops everything after the damage in a block. So some servers are damaged while they run. */
const noticeAtStart = ["2.11", "2.12", "2.14"];
const count = 12 * 64;

interface Salvage {
  readonly lost: readonly (readonly [number, number])[];
  readonly lost_is_exact: boolean;
  readonly damages: readonly { readonly entry: string | null; readonly offset: number | null }[];
}

/** Output of `archive verify --json` for one backup. */
interface VerdictLine {
  readonly sound: boolean;
  readonly readable_messages: number | null;
  readonly salvage: Salvage | null;
  readonly findings: readonly { readonly message: string }[];
}

for (const version of versions) {
  describe(`a v1 backup from a damaged store of nats-server ${version}`, { concurrency: 1 }, () => {
    let story: StoryServer;
    let rotten: string;
    let good: readonly ReadMessage[];
    /** Damages two records in the first of two blocks: the payload of one, and the length of the other. */
    const damaged = [6, 100];
    const lost = damaged.map((sequence): [number, number] => [sequence, sequence]);

    before(async () => {
      story = await StoryServer.start(version);
      await story.fill("ROTTEN", 12);
      const { manifest } = await backupStream(story.session, { stream: "ROTTEN", directory: story.path("good"), tool });
      good = readMessages(await readFile(story.path(join("good", manifest.archive.name))));
      assert.equal(good.length, count);
      const restarts = !noticeAtStart.includes(version);
      if (restarts) await story.server.terminate("SIGTERM");
      const block = join(story.server.storeDirectory, "jetstream", "$G", "streams", "ROTTEN", "msgs", "1.blk");
      const offsets = recordOffsets(await readFile(block));
      await flipBit(block, (offsets[(damaged[0] as number) - 1] as number) + 4_000);
      await flipBit(block, (offsets[(damaged[1] as number) - 1] as number) + 1, 3);
      if (restarts) await story.server.launch();
      // Like the `nats` CLI, which does not check what it receives.
      await using session = await openTestSession(story.server.url);
      assert.equal((await session.api.streamInfo("ROTTEN")).state.messages, count, "the server has not noticed");
      const snapshot = await snapshotStream(session.api.connection, "ROTTEN");
      const pieces: Uint8Array[] = [];
      for await (const piece of snapshot.chunks) pieces.push(piece.slice());
      rotten = writeBackup(story.path("rotten"), joined(pieces), { format: "v1", config: snapshot.config });
    });
    after(() => story[Symbol.asyncDispose]());

    const relight = (...args: readonly string[]): Promise<RelightRun> => runRelight(story.directory, args);
    async function verdict(path: string): Promise<VerdictLine & { readonly code: number | null }> {
      const run = await relight("archive", "verify", path, "--json");
      const lines = run.stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as VerdictLine);
      for (const line of lines) schemas.check("archive-verify", line);
      return { ...(lines[0] as VerdictLine), code: run.code };
    }

    it("a conversion reports the lost messages next to the kept messages", async () => {
      const { stdout } = await relight("archive", "convert", rotten, story.path("counted"), "--salvage");
      assert.match(stdout, /^Kept 766 of 766 readable messages.*\n {2}(?:up to )?2 lost to damage\n/);
    });

    it("relight refuses the backup, and names the place", async () => {
      await using session = await openTestSession(story.server.url);
      await assert.rejects(
        backupStream(session, { stream: "ROTTEN", directory: story.path("refused"), tool, attempts: 1 }),
        /msgs\/1\.blk: .*the record at block offset /,
      );
    });

    it("verify names the damage, and the readable messages around it", async () => {
      const { code, sound, readable_messages, salvage, findings } = await verdict(rotten);
      assert.deepEqual([code, sound, readable_messages], [13, false, count - 2]);
      assert.match(findings[0]?.message ?? "", /^msgs\/1\.blk: checksum mismatch in the record at block offset \d+/);
      assert.deepEqual([salvage?.lost, salvage?.lost_is_exact], [lost, true]);
      assert.deepEqual(
        salvage?.damages.map(({ entry }) => entry),
        ["msgs/1.blk", "msgs/1.blk"],
      );
      const { stdout } = await relight("archive", "verify", rotten);
      assert.match(stdout, /still readable: 766 messages, sequences 1 to 768, 0 consumers\n/);
      assert.match(stdout, /2 messages were lost \(sequences 6, 100\)\n/);
    });

    it("other commands refuse it without --salvage", async () => {
      for (const args of [
        ["convert", rotten, story.path("never")],
        ["edit", rotten, "--dry-run"],
        ["extract", rotten, story.path("never")],
        ["export", rotten],
        ["ls", rotten],
        ["cat", rotten, "700"],
      ]) {
        assert.equal((await relight("archive", ...args)).code, 13, args.join(" "));
      }
    });

    it("convert --salvage makes a valid backup of the rest, and reports what is lost", async () => {
      const repaired = story.path("repaired");
      const before = await readFile(join(rotten, "stream.tar.s2"));
      const run = await relight("archive", "convert", rotten, repaired, "--salvage", "--json");
      assert.equal(run.code, 3, run.stderr);
      const summary = summaryOf(run);
      schemas.check("archive-edit", summary);
      assert.deepEqual((summary.salvage as Salvage).lost, lost);
      assert.deepEqual(await readFile(join(rotten, "stream.tar.s2")), before, "the source is as it was");
      const [made] = await readBackup(repaired);
      assert.match(made?.manifest?.notes.join() ?? "", /salvage: 2 messages were lost \(sequences 6, 100/);
      assert.deepEqual([(await verdict(repaired)).code, (await verdict(repaired)).sound], [0, true]);

      await using target = await StoryServer.start(version);
      const [result] = await restoreStreams(target.session, {
        sources: directorySources(await readBackup(repaired)),
        ifExists: "fail",
        tool,
      });
      assert.equal(result?.status, "restored", JSON.stringify(result));
      const { manifest } = await backupStream(target.session, {
        stream: "ROTTEN",
        directory: target.path("back"),
        tool,
      });
      const back = readMessages(await readFile(target.path(join("back", manifest.archive.name))));
      assert.deepEqual(
        back,
        good.filter(({ sequence }) => !damaged.includes(sequence)),
      );
    });

    it("edit --salvage makes a backup of a part of the rest, and reports everything that is lost", async () => {
      const part = story.path("part");
      const run = await relight("archive", "edit", rotten, part, "--salvage", "--first-seq", "50", "--json");
      assert.equal(run.code, 3, run.stderr);
      const summary = summaryOf(run);
      schemas.check("archive-edit", summary);
      assert.deepEqual((summary.salvage as Salvage).lost, lost);
      assert.deepEqual(
        readMessages(await readFile(join(part, "stream.tar.s2"))),
        good.filter(({ sequence }) => sequence >= 50 && !damaged.includes(sequence)),
      );
      assert.equal((await relight("archive", "edit", rotten, "--salvage", "--dry-run")).code, 3);
    });

    it("extract --salvage puts the rest into the store of a stopped server, where it survives a kill -9", async () => {
      await using server = await LocalServer.start({ version });
      await server.terminate("SIGTERM");
      const args = [rotten, server.storeDirectory, "--salvage", "--for-server", server.version];
      const run = await relight("archive", "extract", ...args, "--json");
      assert.equal(run.code, 3, run.stderr);
      const summary = summaryOf(run);
      schemas.check("archive-extract", summary);
      assert.deepEqual([(summary.salvage as Salvage).lost, summary.messages], [lost, count - 2]);
      for (let start = 0; start < 2; start++) {
        await server.launch();
        await using session = await openTestSession(server.url);
        const directory = story.path(`extracted-${start}`);
        const { manifest } = await backupStream(session, { stream: "ROTTEN", directory, tool });
        assert.deepEqual(
          readMessages(await readFile(join(directory, manifest.archive.name))),
          good.filter(({ sequence }) => !damaged.includes(sequence)),
        );
        await server.kill();
      }
    });

    it("export --salvage writes every readable message, and reports the others on stderr", async () => {
      const run = await relight("archive", "export", rotten, "--salvage", "--base64");
      assert.equal(run.code, 3);
      const lines = run.stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line) as { seq: number; data_base64: string });
      assert.deepEqual(
        lines.map(({ seq, data_base64 }) => [seq, Buffer.from(data_base64, "base64").toString("latin1")]),
        good.filter(({ sequence }) => !damaged.includes(sequence)).map(({ sequence, payload }) => [sequence, payload]),
      );
      assert.match(run.stderr, /2 messages were lost \(sequences 6, 100\)\n/);
    });

    it("verify reports what is left of a truncated Relight backup, and how much is lost", async () => {
      const path = story.path("good");
      const archive = join(path, "stream.tar.s2");
      const { length } = await readFile(archive);
      await truncate(archive, Math.floor(length / 2));
      const { code, readable_messages: left, salvage } = await verdict(path);
      assert.equal(code, 13);
      assert.ok(left !== null && left > count / 2 - 80 && left < count, `${left}`);
      assert.deepEqual(salvage?.lost, [[left + 1, count]]);
      const run = await relight("archive", "convert", path, story.path("half"), "--salvage");
      assert.equal(run.code, 3, run.stderr);
      assert.match(run.stdout, new RegExp(`${count - left} messages were lost \\(sequences ${left + 1}-${count}`));
    });
  });
}
