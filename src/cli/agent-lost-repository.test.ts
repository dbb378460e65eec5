import assert from "node:assert/strict";
import { mkdirSync, readdirSync, renameSync, rmdirSync } from "node:fs";
import { it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

it("an agent whose repository is gone puts nothing in its place, and goes on when it is back", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server, store } = story;
  await server.fill("ORDERS", 1);
  const settings = [
    ...[`server: ${server.server.url}`, "repository: repository", "listen: 127.0.0.1:0"],
    ...["rpo: 10s", "drill: {every: never}"],
  ];
  await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), settings);
  await agent.says("backup", /\(1 changed,/);

  // As when a volume is not mounted any more.
  renameSync(store.address, `${store.address}-away`);
  mkdirSync(store.address);
  await story.publish("ORDERS", 5);
  // If a write was under way, the trouble is its error, and only the alarm names the cause.
  await eventually(() => assert.ok(agent.lines.some(({ text }) => /no longer contains a repository/.test(text))));
  // Lease renewals run independently of the jobs.
  await agent.says("trouble", /^cannot (?:write to|list) \S+leases: .* no longer contains a repository/);
  const commands = [
    { args: ["status", "-r", store.address], exitCode: 10 },
    { args: ["backup", "-r", store.address, "-s", server.server.url], exitCode: 10 },
    { args: ["agent", "--check", "--agent-config", server.path("relight.yaml")], exitCode: 3 },
  ];
  for (const { args, exitCode } of commands) {
    const { code, stdout, stderr } = await runRelight(server.directory, args);
    assert.equal(code, exitCode, stdout + stderr);
    assert.match(stdout + stderr, /network\s+share\s+is\s+mounted/);
    assert.doesNotMatch(stdout + stderr, /relight init/);
  }
  assert.deepEqual(readdirSync(store.address), []);

  rmdirSync(store.address);
  renameSync(`${store.address}-away`, store.address);
  await agent.says("backup", /\(1 changed,/, agent.lines.length);
  assert.equal((await story.restored({})).messages.length, 64 + 5);
});

it("an off-site copy whose share is unmounted gets no suggestion to create a repository", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  await server.fill("ORDERS", 1);
  const offsite = server.path("offsite");
  await Repository.init(new DiskStore(offsite), undefined);
  const settings = [
    ...[`server: ${server.server.url}`, "repository: repository", "listen: 127.0.0.1:0", "drill: {every: never}"],
    `copies: { offsite: { repository: ${offsite} } }`,
  ];
  await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), settings);
  await agent.says("copy", /^copied/);
  await agent.stop();

  renameSync(offsite, `${offsite}-away`);
  mkdirSync(offsite);
  const { stdout } = await runRelight(server.directory, [
    "agent",
    "--check",
    "--agent-config",
    server.path("relight.yaml"),
  ]);
  assert.match(stdout, /no repository found at \S+offsite\s+Check .* is mounted/s);
  assert.doesNotMatch(stdout, /relight init/);
});
