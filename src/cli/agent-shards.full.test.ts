import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { listReports } from "../repository/reports/reports.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";
import type { StatusJson } from "../results/status-json.ts";
import { userLine } from "../web/server/access/passwords.ts";
import type { AgentDocument } from "../web/server/api.ts";

const streams = Array.from({ length: 12 }, (_, index) => `S${index}`);

async function startShards(more: readonly string[]) {
  const stack = new AsyncDisposableStack();
  const story = stack.use(await RepositoryStory.start("2.15", { encrypted: false }));
  const hooks = stack.use(await startHooks());
  const { server } = story;
  for (const name of streams) await createStream(server.nc, { name, subjects: [`${name}.>`] });
  const settings = [`server: ${server.server.url}`, "repository: repository", "listen: 0", "drill: false"];
  settings.push(`alarms: {webhook: "${hooks.url}"}`, ...more);
  let started = 0;
  const start = (shard: string): AgentProcess =>
    stack.use(new AgentProcess(server.directory, server.path(`${started++}.yaml`), [...settings, `shard: ${shard}`]));
  const status = async (): Promise<StatusJson> =>
    JSON.parse((await runRelight(server.directory, ["status", "-r", server.path("repository"), "--json"])).stdout);
  const isSafeWith = (shards: number | undefined): Promise<void> =>
    eventually(async () => {
      const now = await status();
      assert.deepEqual([now.state, now.streams.length, now.shards?.length], ["safe", streams.length, shards]);
    }, 1_000);
  const sent = (what: "began" | "ended"): readonly string[] =>
    hooks.calls.flatMap(({ body }) => JSON.parse(body)[what].map(({ id }: { id: string }) => id));
  return { story, start, status, isSafeWith, sent, [Symbol.asyncDispose]: () => stack.disposeAsync() };
}

describe("shards of agents", { concurrency: true }, () => {
  it("send one alarm for the dead shard that used to send them, and its standby ends it", async () => {
    await using site = await startShards(["rpo: 45s"]);
    const first = site.start("0/3");
    await first.says("working", /for all shards/);
    const others = [site.start("1/3"), site.start("2/3")];
    await site.isSafeWith(3);
    await eventually(() => assert.ok(first.lines.some(({ type }) => type === "verification")));
    first.signal("SIGKILL");
    await eventually(() => assert.deepEqual(site.sent("began"), ["no-shard 0/3"]));
    const { state, headline, shards } = await site.status();
    assert.deepEqual([state, headline[0]], ["wrong", "Shard 0/3 is not running backups."]);
    assert.doesNotMatch(headline.join(" "), /\bprotected/);
    assert.deepEqual(
      shards?.map(({ running }) => running),
      [false, true, true],
    );
    await site.start("0/3").says("working", /as shard 0\/3/);
    await site.start("0/3").says("waiting", /, shard 0\/3\)/);
    await eventually(() => assert.deepEqual(site.sent("ended"), ["no-shard 0/3"]));
    assert.deepEqual(site.sent("began"), ["no-shard 0/3"]);
    assert.equal(others.flatMap(({ lines }) => lines.filter(({ text }) => /for all shards/.test(text))).length, 1);
    for (const kind of ["verification", "retention"]) {
      assert.equal((await listReports(site.story.repository, kind)).length, 1, kind);
    }
  });

  it("raise no alarm while their number goes up and down, one agent at a time", async () => {
    await using site = await startShards(["rpo: 2m"]);
    const agents = [site.start("0/1")];
    await site.isSafeWith(undefined);
    for (const count of [3, 2, 1]) {
      // A StatefulSet first adds or removes pods, and then replaces the others from the highest one down.
      for (const agent of agents.splice(count)) await agent.stop();
      for (let index = count - 1; index >= 0; index--) {
        await agents[index]?.stop();
        agents[index] = site.start(`${index}/${count}`);
        await agents[index]?.says("working");
      }
      await site.isSafeWith(count > 1 ? count : undefined);
    }
    assert.deepEqual(site.sent("began"), []);
  });

  it("all back up when somebody asks on the page of a standby", async () => {
    await using site = await startShards(["rpo: 30d", "web: {users_file: users, allow: [backup]}"]);
    const { story } = site;
    writeFileSync(story.server.path("users"), await userLine("alice", "correct horse"));
    for (const shard of ["0/2", "1/2"]) await site.start(shard).says("backup");
    const standby = site.start("1/2");
    await standby.says("waiting");
    const page = await standby.webUrl();
    const body = JSON.stringify({ user: "alice", password: "correct horse" });
    const signedIn = await fetch(`${page}api/session`, { method: "POST", body });
    const headers = { cookie: signedIn.headers.get("set-cookie")?.split(";")[0] ?? "" };
    const ask = async (path: string, request = {}): Promise<AgentDocument["backups"]> =>
      ((await (await fetch(`${page}api/${path}`, { headers, ...request })).json()) as AgentDocument).backups;
    for (const name of streams) await story.publish(name, 3);
    assert.equal((await ask("backups", { method: "POST", body: "{}" }))?.isRunning, true);
    await eventually(async () => assert.equal((await ask("agent"))?.last?.ok, true), 500);
    const entries = [...(await latestEntries(story.repository)).values()];
    assert.deepEqual(
      entries.map(({ messages }) => messages),
      streams.map(() => 3),
    );
    const metrics = await (await fetch(`${page}metrics`)).text();
    assert.equal(metrics.match(/^relight_stream_loss_seconds\{/gm)?.length, streams.length);
    assert.equal(metrics.match(/^relight_shard_running\{shard="[01]\/2"\} 1$/gm)?.length, 2);
  });
});
