import assert from "node:assert/strict";
import { it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { pasteIntoShell } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { commandsIn } from "../hints/read-hint.ts";
import { setAside } from "../jetstream/set-aside-config.ts";
import { writeMergeNotes } from "../repository/restores/merge-notes.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";

it("the command in an alarm ends it, and the agent logs the restore and raises no other alarm", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server, repository } = story;
  const { api } = server.session;
  await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 2_000);
  await story.backUp();
  await api.deleteStream("ORDERS");
  await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 30);
  const [port = 0] = await freePorts(1);
  const settings = [`server: ${server.server.url}`, "repository: repository", `listen: ${port}`];
  // The longest RPO that is followed. An undo that outlasts the RPO rightly raises an alarm.
  const often = ["rpo: 59s", "backup: {every: 3s}", "drill: {every: never}"];
  await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [...settings, ...often]);
  const followHint = async (text: RegExp): Promise<void> => {
    const seen = agent.lines.findLastIndex(({ type }) => type === "alarm-ended") + 1;
    const { hint = "" } = await agent.says("alarm", text, seen);
    const ended = await pasteIntoShell(server.directory, `${commandsIn(hint)[0]} --yes`, {});
    assert.equal(ended.code, 0, ended.stdout + ended.stderr);
    await agent.says("restore", /^\$G\/ORDERS was restored: /, seen);
    await agent.says("alarm-ended", text, seen);
  };
  const isBackedUp = (messages: number): Promise<void> =>
    eventually(async () => assert.equal((await latestEntries(repository)).get("$G/ORDERS")?.messages, messages));
  await followHint(/recreated/);
  await isBackedUp(2_030);
  await purgeStream(server.nc, "ORDERS");
  // Either the audit event or the next backup reveals the purge.
  await followHint(/2,030 messages removed|lost 2,030/);
  await isBackedUp(2_030);

  // What a merge leaves if it is killed after it has blocked the publishers.
  const { config } = await api.streamInfo("ORDERS");
  const entry = (await latestEntries(repository)).get("$G/ORDERS") ?? assert.fail();
  await api.request("STREAM.UPDATE.ORDERS", setAside(config, "blocked"));
  const note = {
    account: "$G",
    stream: "ORDERS",
    since: await story.moment(),
    config,
    backups: [{ entry }],
    saved: [],
  };
  await writeMergeNotes(repository, [note]);
  await followHint(/an undo or merge that started at .* did not finish/);
  await story.publish("ORDERS", 1);
  await isBackedUp(2_031);
  assert.equal(agent.lines.filter(({ type }) => type === "alarm").length, 3, JSON.stringify(agent.lines));
});
