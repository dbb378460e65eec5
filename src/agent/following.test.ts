import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { stateOf } from "../../test/support/following.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { RepositoryView } from "./repository-view.ts";

/** Long enough for a loaded machine, and too short for backups alone. */
const targetMs = 9_000;

async function startAgent({ server }: RepositoryStory): Promise<{ agent: AgentProcess; port: number }> {
  const [port = 0] = await freePorts(1);
  const settings = [`server: ${server.server.url}`, "repository: repository", `listen: ${port}`];
  const targets = ["drill: false", "verify: false", "retention: false", `rpo: ${targetMs / 1_000}s`];
  return { agent: new AgentProcess(server.directory, server.path("relight.yaml"), [...settings, ...targets]), port };
}

/** As another process sees the repository. */
async function viewOf({ repository }: RepositoryStory): Promise<RepositoryView> {
  const view = new RepositoryView(repository);
  await view.refresh();
  return view;
}

describe("an agent that follows", () => {
  it("FO-13: keeps a strict target for a quiet stream without log or snapshots, and not after its death", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { store, server } = story;
    await createStream(server.nc, { name: "S", subjects: ["S.>"] });
    const started = await startAgent(story);
    await using agent = started.agent;
    await agent.says("following", /S is polled/);
    await story.publish("S", 5);
    await eventually(async () => assert.equal((await stateOf(story.repository, "S")).entry.lastSequence, 5));
    const names = async (): Promise<unknown> => [await store.list("logs/"), await story.repository.snapshots()];
    const before = await names();
    for (const until = Date.now() + 1.5 * targetMs; Date.now() < until; await sleep(500)) {
      assert.deepEqual((await viewOf(story)).alarms, []);
      const metrics = await (await fetch(`http://127.0.0.1:${started.port}/metrics`)).text();
      assert.ok(Number(/^relight_stream_loss_seconds\S* (\S+)$/m.exec(metrics)?.[1]) < targetMs / 1_000, metrics);
    }
    assert.deepEqual(await names(), before);
    assert.deepEqual(
      agent.lines.filter(({ type }) => type === "alarm" || type === "trouble"),
      [],
    );

    await agent[Symbol.asyncDispose]();
    await story.publish("S", 1);
    const lostSince = new Date().toISOString();
    assert.ok(((await viewOf(story)).overview.streams[0]?.safeUntil ?? "9") < lostSince);
    await eventually(async () => assert.equal((await viewOf(story)).alarms[0]?.kind, "no-backup"), 500);

    // A confirmation is worth nothing without the messages.
    for (const { name } of await store.list("logs/")) await store.delete(name);
    const { facts, overview } = await viewOf(story);
    assert.equal(overview.streams[0]?.safeUntil, facts.streams[0]?.takenAt);
  });

  it(
    "follows at once after a restart and after a purge, and raises an alarm when the server is away",
    widens,
    async () => {
      await using story = await RepositoryStory.start("2.15", { encrypted: false });
      const { server, repository } = story;
      await createStream(server.nc, { name: "S", subjects: ["S.>"] });
      await using first = (await startAgent(story)).agent;
      await first.says("following", /S is polled/);
      await first.stop();
      await using agent = (await startAgent(story)).agent;
      await agent.says("following", /S is polled/);
      const has = (last: number): Promise<void> =>
        eventually(async () => assert.equal((await stateOf(repository, "S")).entry.lastSequence, last), 200);
      await story.publish("S", 100);
      await has(100);
      const seen = agent.lines.length;
      await purgeStream(server.nc, "S", {});
      await agent.says("following", /S is (polled|backed up in real time)/, seen);
      await story.publish("S", 5);
      await has(105);

      const beforeOutage = agent.lines.length;
      await server.server.kill();
      await agent.says("alarm", /has not been backed up since/, beforeOutage);
      await server.server.launch();
      await agent.says("alarm-ended", /has not been backed up since/, beforeOutage);
    },
  );
});
