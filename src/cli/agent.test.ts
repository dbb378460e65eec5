import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { ShippedSchemas } from "../../test/support/shipped-schemas.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { fetchWithToken } from "../../test/support/web-token.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import type { OverviewDocument } from "../web/server/api.ts";

const config = { name: "ORDERS", subjects: ["ORDERS.>"] };

describe("relight agent", () => {
  it("backs up again and again, tells an alarm once and its end, and shows its numbers", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    await using hooks = await startHooks();
    const { server } = story;
    await createStream(server.nc, config);
    await story.publish("ORDERS", 20);
    const [port = 0] = await freePorts(1);
    const settings = [
      ...[`server: ${server.server.url}`, "repository: repository", `listen: ${port}`, "rpo: 20s"],
      ...[`heartbeat: ${hooks.url}/beat`, "drill: {every: never}"],
      // The test's own restores come and go, which would count as a loss.
      "include: ORDERS",
      ...["alarms:", `  slack: ${hooks.url}/slack`, `  alertmanager: ${hooks.url}/am`, "  subject: told"],
    ];
    // On a slow machine, alarms about late backups come and go beside the one that this test is about.
    const told: string[] = [];
    server.nc.subscribe("told", { callback: (_error, message) => void told.push(message.string()) });
    await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), settings);
    await agent.says("backup", /\(1 changed,/);
    await story.publish("ORDERS", 5);
    await eventually(async () => assert.equal((await story.restored({})).messages.length, 25), 500);
    await eventually(() => assert.ok(hooks.calls.some(({ path }) => path === "/beat")));

    // An alarm that does not arrive is sent again.
    hooks.status = 500;
    // A backup between these steps would find another loss.
    agent.signal("SIGSTOP");
    await server.session.api.deleteStream("ORDERS");
    await createStream(server.nc, config);
    await story.publish("ORDERS", 3);
    agent.signal("SIGCONT");
    await agent.says("alarm", /ORDERS: the last sequence dropped from 25 to 3\b/);
    await agent.says("trouble", /failed to notify Slack .*: HTTP 500/);
    hooks.status = 200;
    const toldAt = (to: string): number =>
      hooks.calls.filter(({ path, body }) => path === to && /dropped from 25 to 3\b/.test(body)).length;
    await eventually(() => assert.ok(toldAt("/am/api/v2/alerts") > 0 && toldAt("/slack") > 0));
    await eventually(() => assert.match(told.join(), /"kind":"history"/));
    assert.equal(toldAt("/slack"), 1);

    const ask = async (path: string): Promise<string> =>
      (await fetchWithToken(server.directory, `http://127.0.0.1:${port}${path}`)).text();
    await ask("//");
    assert.equal(await ask("/healthz"), "ok\n");
    assert.equal(await ask("/readyz"), "ok\n");
    const { headline, state, alarms } = await eventually(async () => {
      const overview = JSON.parse(await ask("/api/overview")) as OverviewDocument;
      assert.equal(overview.alarms.length, 1);
      return overview;
    }, 500);
    assert.deepEqual([state, headline[0]], ["wrong", "Data loss in ORDERS."]);
    assert.match(alarms[0]?.text ?? "", /ORDERS: the last sequence dropped from 25 to 3\b/);
    const metrics = await ask("/metrics");
    assert.match(metrics, /^relight_stream_loss_seconds\{account="\$G",stream="ORDERS"\} \d/m);
    assert.match(metrics, /^relight_alarms\{kind="history"\} 1$/m);

    agent.configure([...settings, "every: 5m"]);
    agent.signal("SIGHUP");
    await agent.says("trouble", /relight\.yaml:\d+:1: unknown key "every"; .* under "backup"/);
    agent.configure(settings.with(2, `listen: ${new URL(hooks.url).port}`));
    const beforeTakenPort = agent.lines.length;
    agent.signal("SIGHUP");
    await agent.says("trouble", /rolling back to the previous configuration.*cannot listen/);
    await agent.says("working", undefined, beforeTakenPort);
    agent.configure([...settings, "exclude: nothing"]);
    const seen = agent.lines.length;
    agent.signal("SIGHUP");
    await agent.says("reloaded", undefined, seen);
    await agent.says("working", undefined, seen);
    // Otherwise the end needs a snapshot, for which a slow machine may lack the time.
    await agent.says("following", /ORDERS is /, seen);
    const schemas = new ShippedSchemas();
    for (const line of agent.lines) schemas.check("agent-events", line);

    const { code } = await agent.stop();
    assert.equal(code, 0);
    const left = readdirSync(story.store.address, { recursive: true, encoding: "utf8" });
    assert.deepEqual(
      left.filter((name) => /partial|pending|clock/.test(name)),
      [],
    );
  });
});
