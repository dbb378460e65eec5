import assert from "node:assert/strict";
import { it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { fetchWithToken } from "../../test/support/web-token.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { setAside } from "../jetstream/set-aside-config.ts";
import { StreamLock } from "../jetstream/stream-lock.ts";
import { listReports } from "../repository/reports/reports.ts";
import { writeMergeNotes } from "../repository/restores/merge-notes.ts";
import { announceRestore } from "../repository/restores/restores-under-way.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";

async function startStory(): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted: false });
  await createStream(story.server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 20);
  await story.backUp();
  return story;
}

/** Does what a merge does until it has blocked ORDERS. `kill` leaves its note and its fresh notice behind. */
async function beginMerge(story: RepositoryStory): Promise<AsyncDisposable & { kill(): Promise<void> }> {
  const stack = new AsyncDisposableStack();
  const { api } = stack.use(await openTestSession(story.server.server.url));
  await stack.use(new StreamLock({}, api)).take(["ORDERS"]);
  stack.use(await announceRestore(story.repository, { account: "$G", streams: ["ORDERS"], site: [] }));
  const { config } = await api.streamInfo("ORDERS");
  const entry = (await latestEntries(story.repository)).get("$G/ORDERS") ?? assert.fail();
  const since = await story.moment();
  await writeMergeNotes(story.repository, [
    { account: "$G", stream: "ORDERS", since, config, backups: [{ entry }], saved: [] },
  ]);
  await api.updateStream(setAside(config, "blocked"));
  return { kill: () => api.connection.close(), [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

it("every command names a stream that a killed restore has left blocked, and none blames one that is alive", async () => {
  await using story = await startStory();
  const { directory, server } = story.server;
  const connection = ["--server", server.url];
  const repository = ["-r", story.server.path("repository")];
  const relight = async (code: number, ...args: readonly string[]): Promise<string> => {
    const run = await runRelight(directory, args);
    assert.equal(run.code, code, `${args.join(" ")}\n${run.stdout}${run.stderr}`);
    return run.stdout + run.stderr;
  };
  const undo = /relight undo '?(?:\$G\/)?ORDERS/;
  await using merge = await beginMerge(story);

  assert.doesNotMatch(await relight(0, "cluster", "status", ...connection), undo);
  assert.doesNotMatch(await relight(0, "cluster", "doctor", "--once", ...connection), undo);
  assert.doesNotMatch(await relight(0, "stream", "ls", ...connection), undo);
  assert.doesNotMatch(await relight(0, "backup", ...connection, ...repository), undo);
  // The repository alone cannot tell whether the restore is alive.
  assert.match(
    await relight(0, "status", ...repository),
    /ORDERS has not finished yet.\nIf the restore was interrupted, .*relight undo/,
  );

  await merge.kill();
  const status = await relight(3, "cluster", "status", ...connection);
  assert.match(status, /1 stream: 1 blocked.*BLOCKED: the stream rejects publishes.*1 probe/s);
  const doctor = await relight(3, "cluster", "doctor", "--once", ...connection);
  assert.match(doctor, /CRITICAL D19/);
  const backup = await relight(16, "backup", ...connection, ...repository);
  const others = [
    await relight(0, "stream", "ls", ...connection),
    await relight(0, "stream", "info", "ORDERS", ...connection),
    await relight(1, "status", ...repository),
  ];
  for (const text of [status, doctor, backup, ...others]) assert.match(text, undo);

  const schemas = new ShippedSchemas();
  const json = async (schema: string, ...args: readonly string[]) => {
    const document = JSON.parse((await runRelight(directory, [...args, ...connection, "--json"])).stdout);
    schemas.check(schema, document);
    return document;
  };
  const killed = { name: "ORDERS", of: "ORDERS", kind: "blocked", run: "killed" };
  assert.equal((await json("cluster-status", "cluster", "status")).streams[0].state, "blocked");
  assert.deepEqual((await json("stream-list", "stream", "ls")).unfinished, [killed]);
  assert.deepEqual((await json("stream-info", "stream", "info", "ORDERS")).unfinished, killed);

  const finished = await pasteIntoShell(directory, `${commandsIn(status)[0]} ${repository.join(" ")} --yes`, {});
  assert.equal(finished.code, 0, finished.stdout + finished.stderr);
  await story.publish("ORDERS", 1);
  assert.doesNotMatch(await relight(0, "status", ...repository), undo);
  // The killed restore's notice would still be valid.
  await story.backUp();
  assert.equal((await latestEntries(story.repository)).get("$G/ORDERS")?.messages, 21);
});

it("the notice of a killed undo ends with its cancellation, so that backups take the stream again", async () => {
  await using story = await startStory();
  await using merge = await beginMerge(story);
  await merge.kill();
  const { directory, server } = story.server;
  const run = await runRelight(directory, ["undo", "ORDERS", "--cancel", "-s", server.url, "-r", story.store.address]);
  assert.match(run.stdout, /Cancelled/);
  assert.deepEqual(await listReports(story.repository, "restore-under-way"), []);
});

it("the agent raises its alarm within seconds of the kill, long before its next backup", async () => {
  await using story = await startStory();
  const { directory, server } = story.server;
  const settings = [`server: ${server.url}`, "repository: repository", "listen: 127.0.0.1:0", "rpo: 1d"];
  await using agent = new AgentProcess(directory, story.server.path("relight.yaml"), [
    ...settings,
    "drill: {every: never}",
  ]);
  const page = await agent.webUrl();
  await using merge = await beginMerge(story);
  // Two looks would be enough for the alarm of a killed restore.
  let questions = 0;
  const listener = story.server.nc.subscribe("$JS.API.STREAM.NAMES", { callback: () => void questions++ });
  await eventually(() => assert.ok(questions >= 4));
  listener.unsubscribe();
  assert.deepEqual(
    agent.lines.filter(({ type }) => type === "alarm"),
    [],
  );

  await merge.kill();
  const killedAt = Date.now();
  const { time, hint = "" } = await agent.says("alarm", /ORDERS.*(?:unfinished restore|did not finish)/);
  assert.ok(Date.parse(time) - killedAt < 60_000, "the notice in the repository lasts three minutes");
  await eventually(async () => {
    const overview = await fetchWithToken(directory, new URL("api/overview", page));
    assert.match(await overview.text(), /restore unfinished.*relight undo|relight undo.*restore unfinished/);
  });
  const finished = await pasteIntoShell(directory, `${commandsIn(hint)[0]} --yes`, {});
  assert.equal(finished.code, 0, finished.stdout + finished.stderr);
  await agent.says("alarm-ended", /ORDERS/);
  assert.equal(agent.lines.filter(({ type }) => type === "alarm").length, 1, JSON.stringify(agent.lines));
});
