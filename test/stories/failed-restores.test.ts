import assert from "node:assert/strict";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { editArchive } from "../../src/archive/edit/edit-archive.ts";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { isRelightError } from "../../src/errors.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { countText } from "../../src/text/text.ts";
import { assertSameStream, compareStreams } from "../support/compare-streams.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { LiveModel } from "../support/live-model.ts";
import { publishOne } from "../support/publish.ts";
import { readStream } from "../support/read-stream.ts";
import { runRelight, summaryOf } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream, publishNumbered } from "../support/stream-setup.ts";
import { isLong, widens } from "../support/tested-versions.ts";

const tool = "relight test";

describe("a restore that fails halfway", { concurrency: 2 }, () => {
  let story: StoryServer;
  before(async () => {
    story = await StoryServer.start("2.15");
  });
  after(() => story[Symbol.asyncDispose]());

  // 2.15 stores the messages of a v2 archive while they arrive, so a cut connection leaves a half-made stream.
  // Standalone servers only get v2 archives for streams in memory.
  for (const [name, storage] of [
    ["MEMORY", "memory"],
    ["FILE", "file"],
  ] as const) {
    it(`connection cut, storage ${storage}: the half-made stream is removed after reconnecting, and a second run succeeds`, async () => {
      await story.fill(name, 8, { storage });
      const original = await readStream(story.nc, name);
      await backupStream(story.session, { stream: name, directory: story.path(name), tool });
      await story.session.api.deleteStream(name);
      const { proxy, session } = await story.through({}, "5s");
      const stored = await readBackup(story.path(name));
      const [failed] = await restoreStreams(session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
        onEvent: (event) => {
          if (event.kind === "planned") proxy.cutAfter("toServer", 2 ** 20);
        },
      });
      assert.ok(failed?.status === "failed" && isRelightError(failed.error, "CONNECTION_LOST"), JSON.stringify(failed));
      assert.equal(failed.plan?.route, storage === "memory" ? "as-is" : "as-v1");
      assert.equal(await story.session.api.findStream(name), undefined, "nothing half-made is left");
      assert.equal(failed.error.context.left, undefined);
      const [second] = await restoreStreams(session, { sources: directorySources(stored), ifExists: "fail", tool });
      assert.equal(second?.status, "restored", JSON.stringify(second));
      assertSameStream(original, await readStream(story.nc, name));
    });
  }

  it("connection cut: the half-made stream of a v2 archive that was sent as v1 is removed too", async () => {
    const name = "LIMITED";
    await createStream(story.nc, { name, subjects: ["limited.>"] });
    await publishNumbered(story.nc, new LiveModel(), 3, () => "limited.same");
    await backupStream(story.session, { stream: name, directory: story.path(name), tool });
    await story.session.api.deleteStream(name);
    // More messages per subject than the stream allows, so that some are missing after the restore.
    const [own] = await readBackup(story.path(name));
    assert.ok(own?.config && own.manifest);
    const config = { ...own.config, max_msgs_per_subject: 1 };
    const manifest = { ...own.manifest, created: "2024-01-02T03:04:05Z" };
    await editArchive({ ...own, config, manifest }, { spec: {}, tool, target: story.path("tighter") });
    const [failed] = await restoreStreams(story.session, {
      sources: directorySources(await readBackup(story.path("tighter"))),
      ifExists: "fail",
      tool,
    });
    assert.ok(failed?.status === "failed" && isRelightError(failed.error, "RESTORE_MISMATCH"), JSON.stringify(failed));
    assert.equal(failed.plan?.route, "as-v1");
    assert.equal(failed.error.context.left, undefined);
    assert.equal(await story.session.api.findStream(name), undefined, "nothing half-made is left");
  });

  it(
    "connection cut: if the server is gone too, the error says that a half-made stream may be left, and how to look",
    widens,
    async () => {
      await story.fill("GONE", 8, { storage: "memory" });
      await backupStream(story.session, { stream: "GONE", directory: story.path("GONE"), tool });
      await story.session.api.deleteStream("GONE");
      const { proxy, session } = await story.through({}, "1s");
      const stored = await readBackup(story.path("GONE"));
      const [failed] = await restoreStreams(session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
        onEvent: (event) => {
          if (event.kind === "planned") proxy.cutAfter("toServer", 2 ** 20).then(() => proxy.refuse());
        },
      });
      assert.ok(failed?.status === "failed" && isRelightError(failed.error, "CONNECTION_LOST"), JSON.stringify(failed));
      assert.match(failed.error.message, /a partially restored stream "GONE" may remain .* relight stream info GONE/);
    },
  );

  it("a stream that somebody else creates with the same name meanwhile is not changed", async () => {
    await story.fill("TAKEN", 8);
    await backupStream(story.session, { stream: "TAKEN", directory: story.path("TAKEN"), tool });
    await story.session.api.deleteStream("TAKEN");
    const stored = await readBackup(story.path("TAKEN"));
    let created: Promise<unknown> | undefined;
    const [failed] = await restoreStreams(story.session, {
      sources: directorySources(stored),
      ifExists: "fail",
      tool,
      onEvent: (event) => {
        if (event.kind !== "planned") return;
        created = story.session.api.createStream({
          name: "TAKEN",
          subjects: ["TAKEN.>"],
          description: "somebody else's",
        });
      },
    });
    await created;
    assert.ok(failed?.status === "failed", JSON.stringify(failed));
    assert.equal((await story.session.api.streamInfo("TAKEN")).config.description, "somebody else's");
  });
});

for (const version of isLong ? ["2.15", "2.14", "2.12", "2.10", "2.9"] : ["2.14"]) {
  describe(`an account's restore on nats-server ${version} that partly fails`, () => {
    let story: StoryServer;
    const names = ["ALPHA", "BETA", "GAMMA", "DELTA"];
    before(async () => {
      story = await StoryServer.start(version);
      for (const name of names) await story.fill(name, 1);
      const backup = await runRelight(story.directory, [
        "account",
        "backup",
        story.path("all"),
        "--server",
        story.server.url,
      ]);
      assert.equal(backup.code, 0, backup.stderr);
    });
    after(() => story[Symbol.asyncDispose]());

    const restoreAll = (path: string): ReturnType<typeof runRelight> =>
      runRelight(story.directory, ["account", "restore", path, "--json", "--server", story.server.url]);
    const fates = (run: Awaited<ReturnType<typeof runRelight>>): Record<string, string> => {
      const { streams } = summaryOf(run) as {
        readonly streams: readonly { readonly stream: string; readonly status: string }[];
      };
      return Object.fromEntries(streams.map(({ stream, status }) => [stream, status]));
    };

    it("one of four streams exists: it is reported and unchanged, the others are restored, and the exit code is 3", async () => {
      const original = await readStream(story.nc, "ALPHA");
      for (const name of names) if (name !== "BETA") await story.session.api.deleteStream(name);
      const live = await readStream(story.nc, "BETA");
      const run = await restoreAll(story.path("all"));
      assert.equal(run.code, 3, run.stderr);
      assert.deepEqual(fates(run), { ALPHA: "restored", BETA: "refused", GAMMA: "restored", DELTA: "restored" });
      assertSameStream(live, await readStream(story.nc, "BETA"), { created: true });
      assertSameStream(original, await readStream(story.nc, "ALPHA"));
    });

    it("one of four backups is damaged: the others are restored, and a second run restores the repaired one", async () => {
      const damaged = story.path("damaged");
      await cp(story.path("all"), damaged, { recursive: true });
      const [stored] = await readBackup(join(damaged, "GAMMA"));
      assert.ok(stored);
      const bytes = await readFile(stored.archive);
      bytes[bytes.length >> 1] = (bytes[bytes.length >> 1] as number) ^ 1;
      await writeFile(stored.archive, bytes);
      for (const name of names) await story.session.api.deleteStream(name);
      const run = await restoreAll(damaged);
      assert.equal(run.code, 3, run.stderr);
      assert.deepEqual(fates(run), { GAMMA: "failed", ALPHA: "restored", BETA: "restored", DELTA: "restored" });
      assert.equal(await story.session.api.findStream("GAMMA"), undefined);
      await rm(join(damaged, "GAMMA"), { recursive: true });
      await cp(join(story.path("all"), "GAMMA"), join(damaged, "GAMMA"), { recursive: true });
      const again = await restoreAll(damaged);
      assert.equal(again.code, 3);
      assert.equal(fates(again).GAMMA, "restored");
    });

    it("messages that are published right after the restore are reported, and none is lost", async () => {
      const original = await readStream(story.nc, "DELTA");
      await story.session.api.deleteStream("DELTA");
      let publishing = true;
      let accepted = 0;
      const publisher = (async (): Promise<void> => {
        while (publishing) {
          await publishOne(story.nc, { subject: "DELTA.live", payload: "live" }).then(
            () => accepted++,
            () => sleep(1),
          );
        }
      })();
      const stored = await readBackup(join(story.path("all"), "DELTA"));
      const [result] = await restoreStreams(story.session, {
        sources: directorySources(stored),
        ifExists: "fail",
        tool,
      });
      while (accepted === 0) await sleep(5);
      publishing = false;
      await publisher;
      assert.ok(result?.status === "restored", JSON.stringify(result));
      const arrived = result.done.info.state.last_seq - original.info.state.last_seq;
      assert.equal(
        result.done.outcome.notes.some((note) =>
          note.startsWith(`${countText(arrived, "message")} arrived after the restore`),
        ),
        arrived > 0,
      );
      const now = await readStream(story.nc, "DELTA");
      const differences = compareStreams(original, now, {
        streamState: ["messages", "last_seq", "last_ts", "num_subjects"],
      });
      assert.equal(differences.length, accepted);
      assert.ok(differences.every((difference) => difference.kind === "message-extra"));
    });
  });
}
