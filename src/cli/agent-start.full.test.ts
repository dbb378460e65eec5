import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { fetchWithToken } from "../../test/support/web-token.ts";

it("an agent that starts without its repository serves the page, raises an alarm, and goes on later", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  await using hooks = await startHooks();
  const { server, store } = story;
  await server.fill("ORDERS", 1);
  const file = server.path("relight.yaml");
  const settings = [
    ...[`server: ${server.server.url}`, "repository: repository", "listen: 127.0.0.1:0"],
    ...["rpo: 10s", "drill: false", `alarms: {webhook: "${hooks.url}"}`],
  ];
  await using first = new AgentProcess(server.directory, file, settings);
  await first.says("backup");
  await first.stop();

  renameSync(store.address, `${store.address}-away`);
  await using agent = new AgentProcess(server.directory, file, settings);
  const page = await agent.webUrl();
  const statusOf = async (path: string, method = "GET"): Promise<number> =>
    (await fetchWithToken(server.directory, page + path, { method, ...(method === "POST" && json) })).status;
  assert.deepEqual([await statusOf(""), await statusOf("healthz"), await statusOf("readyz")], [200, 200, 503]);
  assert.match(
    await (await fetchWithToken(server.directory, `${page}api/overview`)).text(),
    /no longer contains a repository/,
  );
  await eventually(() => assert.match(hooks.calls[0]?.body ?? "", /"began":\[\{.*no longer contains a repository/));

  renameSync(`${store.address}-away`, store.address);
  await agent.says("alarm-ended", /the repository is unavailable/);
  await eventually(async () => assert.equal(await statusOf("api/overview"), 200));
  await agent.says("working");
  assert.equal(await statusOf("api/backups", "POST"), 403, "a page without rights has made a backup");

  agent.configure(settings.with(1, "repository: mistyped"));
  assert.equal((await runRelight(server.directory, ["agent", "--agent-config", file])).code, 10);
});

const json = { body: "{}", headers: { "content-type": "application/json" } };
