import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rename, rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { runWatched } from "../../test/support/kills/run-watched.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { newHost } from "../../test/support/shard-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { listReports, writeReport } from "../repository/reports/reports.ts";
import { findStreams } from "../source/select-streams.ts";

describe("a restore of many streams that is killed", { skip: process.platform === "win32" }, () => {
  it("RN-2: continues with the same command on a new host, although programs publish and backups go on", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { nc, session, directory, server } = story.server;
    const names = ["A", "B", "C", "Z"];
    for (const name of names) {
      await createStream(nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 10);
      await story.backUp();
    }
    await writeReport(story.repository, "targets", { exceptions: [{ match: "C", priority: 1 }] });
    for (const name of names) await session.api.deleteStream(name);
    // Reading the messages of Z never ends.
    const [state = assert.fail()] = await findStreams(story.repository, { snapshot: "latest", streams: ["Z"] });
    const pack = story.server.path(
      `repository/packs/${(await story.repository.readRecord(state.entry.record)).segments[0]?.pack}`,
    );
    await rename(pack, `${directory}/kept`);
    execFileSync("mkfifo", [pack]);
    const command = ["restore", "latest", "-r", story.server.path("repository"), "-s", server.url, "--first", "B"];
    const { child, ended } = startRelight(directory, command);
    let said = "";
    child.stdout?.on("data", (text) => (said += text));
    await eventually(() => assert.match(said, /"A"/), 120);
    child.kill("SIGKILL");
    await ended;
    assert.deepEqual(said.match(/"\w"/g), ['"B"', '"C"', '"A"']);
    await rm(pack);
    await rename(`${directory}/kept`, pack);
    await story.publish("A", 3);
    // This backup takes Z for deleted.
    await story.backUp();

    const again = await runRelight(newHost(story), command);
    assert.equal(again.code, 0, again.stderr);
    assert.match(again.stderr, /Resuming the restore started at .* \(3 streams already restored\)/);
    const counts = await Promise.all(names.map(async (name) => (await session.api.streamInfo(name)).state.messages));
    assert.deepEqual(counts, [13, 10, 10, 10]);
    assert.deepEqual(await story.store.list("restores/"), []);
    // It is complete now, so the command means a new restore.
    assert.match((await runRelight(directory, command)).stderr, /already exists/);
  });

  it("leaves no notice that keeps backups from its streams, also if the next run has nothing to do", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { session, directory, server } = story.server;
    await story.server.fill("A", 1);
    await story.backUp();
    await session.api.deleteStream("A");
    const restore = ["restore", "latest", "-r", story.server.path("repository")];
    let isSent = false;
    await runWatched(
      server.port,
      (proxy) => startRelight(directory, [...restore, "-s", `127.0.0.1:${proxy}`]),
      ({ subject }) => {
        isSent ||= subject.startsWith("$JS.SNAPSHOT.RESTORE.A.");
        return isSent && subject === "$JS.API.STREAM.INFO.A" ? "after" : undefined;
      },
    );
    const notices = async (): Promise<number> => (await listReports(story.repository, "restore-under-way")).length;
    assert.equal(await notices(), 1);
    assert.match((await runRelight(directory, [...restore, "-s", server.url])).stdout, /"A" \(already restored\)/);
    assert.equal(await notices(), 0);
  });
});
