import assert from "node:assert/strict";
import { mkdtemp, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { headers, type MsgHdrs } from "@nats-io/nats-core";
import { runUntil } from "../../../test/support/accidents/run-until.ts";
import { askLeader } from "../../../test/support/ask-leader.ts";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { inRepository } from "../../../test/support/kills/jobs.ts";
import { judgeTask } from "../../../test/support/kills/judge-task.ts";
import { PreparedJob } from "../../../test/support/kills/prepared-job.ts";
import { type Published, runWatched } from "../../../test/support/kills/run-watched.ts";
import { Stage } from "../../../test/support/kills/stage.ts";
import { StageHost } from "../../../test/support/kills/stage-host.ts";
import { StageStream } from "../../../test/support/kills/stage-streams.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";

/** The empty chunk that ends an archive. */
const isEndOf = (stream: string, { text }: Published): boolean =>
  new RegExp(`^\\$JS\\.SNAPSHOT\\.RESTORE\\.${stream}\\.\\S+ \\S+ 0\r\n`).test(text);
const isOpening = (stream: string, { subject, text }: Published): boolean =>
  subject === `$JS.API.STREAM.UPDATE.${stream}` && text.includes(`"${stream}.>"`);

describe("a restore that is killed while it creates a stream", { concurrency: true }, () => {
  it("SW-05: leaves half a stream that takes no messages, and a host without notes finishes it", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session, server } = story;
    await story.fill("CACHE", 8, { storage: "memory" });
    const original = await readStream(nc, "CACHE");
    const [subject = ""] = (await session.api.streamInfo("CACHE")).config.subjects ?? [];
    const publish = () => publishOne(nc, { subject: subject.replace(">", "new"), payload: "new" });
    const words = ["stream", "restore", story.path("backup")];
    await backupStream(session, { stream: "CACHE", directory: story.path("backup"), tool: "test" });
    await session.api.deleteStream("CACHE");

    const point = { after: "restore", begins: /^\$JS\.SNAPSHOT\.RESTORE/, requests: 12, isSent: true } as const;
    const killed = await runUntil(point, { home: story.directory, words, port: server.port });
    assert.equal(killed.signal, "SIGKILL", killed.stderr);
    await eventually(async () => assert.match(await readFile(server.logPath, "utf8"), /Starting restore/));
    // The server listens for the stream once it has given the transfer up.
    await eventually(() =>
      nc.request(`_RELIGHT.RESTORED.${subject.replace(">", "a")}`, "", { headers: impossible(), timeout: 1_000 }),
    );
    const { state } = await session.api.streamInfo("CACHE");
    assert.ok(state.messages > 0 && state.messages < original.messages.length, `${state.messages}`);
    await assert.rejects(publish());

    const again = await runRelight(await mkdtemp(story.path("host-")), [...words, "-s", server.url]);
    assert.equal(again.code, 0, again.stderr);
    assertSameStream(original, await readStream(nc, "CACHE"));
    await publish();
  });

  it("SW-04: restores a stream again that a cluster has stored whole, and will never listen for", async () => {
    await using job = await PreparedJob.prepare({ job: "restore", source: "repository", version: "2.15", size: 3 });
    assert.ok(await job.play((request) => (isEndOf("CACHE", request) ? "before" : undefined)));
  });

  it("SW-04: waits until a cluster has given up the transfer of a killed replacement", widens, async () => {
    await using job = await PreparedJob.prepare({ job: "replace", source: "directory", version: "2.15", size: 3 });
    for (const moment of ["before", "after"] as const)
      assert.ok(await job.play((request) => (isEndOf("ORDERS", request) ? moment : undefined)));
  });

  it(
    "SW-04: gives a merged stream its replicas, although the cut-off one had only one and was planned twice",
    widens,
    async () => {
      await using job = await PreparedJob.prepare({ job: "mirror", source: "repository", version: "2.15", size: 3 });
      assert.ok(await job.play((request) => (isEndOf("ORDERS", request) ? "before" : undefined)));
    },
  );

  it("SW-04: restores a stream again that could not be restored closed", widens, async () => {
    await using stage = await Stage.create({ version: "2.15", size: 3 });
    await stage.found();
    const host = new StageHost(stage, "first");
    const orders = new StageStream(stage, "ORDERS", { num_replicas: 1, republish: { src: "ORDERS.>", dest: "re.>" } });
    const task = { command: `restore latest ${inRepository}`, streams: [await orders.fill()] };
    await host.succeed(`init --no-encryption ${inRepository}`);
    await host.succeed(`backup ${inRepository}`);
    await orders.delete();
    const start = (port: number) => host.start(task.command, `nats://127.0.0.1:${port}`);
    const killsAt = (request: Published) => (isEndOf("ORDERS", request) ? "before" : undefined);
    assert.ok((await runWatched(stage.servers[0]?.port ?? 0, start, killsAt)).killedAt);
    await new StageHost(stage, "second").succeed(task.command);
    await judgeTask(stage, task);
  });

  it("goes on through another server of a new cluster", widens, async () => {
    await using job = await PreparedJob.prepare({ job: "restore", source: "repository", version: "2.15", size: 3 });
    await using stage = await job.open();
    const killed = await job.runFirst(stage, (request) => (isOpening("ORDERS", request) ? "before" : undefined));
    assert.ok(killed.killedAt, killed.stderr);
    const again = await new StageHost(stage, "second").start(job.task.command, stage.servers[1]?.url).ended;
    assert.equal(again.code, 0, again.stderr);
    assert.match(again.stderr, /\(site stage-2\)\. Using the backups of site stage\./);
  });

  it("SW-02: only opens a queue that was complete, so that no job is done twice", async () => {
    await using job = await PreparedJob.prepare({ job: "restore", source: "directory", version: "2.15", size: 3 });
    await using stage = await job.open();
    const killed = await job.runFirst(stage, (request) => (isOpening("JOBS", request) ? "before" : undefined));
    assert.ok(killed.killedAt, killed.stderr);
    const nc = await stage.connect();
    await answer(nc, await fetchMessages(nc, "JOBS", "reader", 3));
    const left = async (): Promise<number> => (await askLeader(nc, "JOBS")).messages.length;
    await eventually(async () => assert.equal(await left(), 1));

    await new StageHost(stage, "first").succeed(job.task.command);
    await publishOne(nc, { subject: "JOBS.a", payload: "new" });
    assert.equal(await left(), 2);
  });

  it("restores the stream open for a user who may not update it", widens, async () => {
    const users = '[{user: app, password: x, permissions: {publish: {deny: "$JS.API.STREAM.UPDATE.*"}}}]';
    const config = `no_auth_user: app\nauthorization: {timeout: 60, users: ${users}}`;
    await using server = await LocalServer.start({ version: "2.15", config });
    await using session = await openTestSession(server.url);
    const { connection: nc } = session.api;
    await createStream(nc, { name: "CACHE", subjects: ["cache"], storage: "memory" });
    await publishOne(nc, { subject: "cache", payload: "old" });
    const directory = join(server.directory, "backup");
    await backupStream(session, { stream: "CACHE", directory, tool: "test" });
    await session.api.deleteStream("CACHE");

    const run = await runRelight(server.directory, ["stream", "restore", directory, "-s", server.url]);
    assert.equal(run.code, 0, run.stderr);
    await publishOne(nc, { subject: "cache", payload: "new" });
    assert.equal((await session.api.streamInfo("CACHE")).state.messages, 2);
  });
});

/** Headers of a message that no stream stores. */
function impossible(): MsgHdrs {
  const expecting = headers();
  expecting.set("Nats-Expected-Last-Sequence", "999999999");
  return expecting;
}
