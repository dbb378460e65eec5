import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { testedCases } from "../../test/support/tested-versions.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { StatusJson } from "../results/status-json.ts";

const accounts = `system_account: SYS, accounts {
  APP { jetstream: enabled, users: [{ user: app, password: app }] }
  SYS { users: [{ user: sys, password: sys }] }
}`;

const urlOf = (user: string, port: number | undefined): string => `nats://${user}:${user}@127.0.0.1:${port}`;

describe("an agent with an offline leaf node", () => {
  for (const leafAccounts of testedCases([["APP"]], ["APP", "SYS"])) {
    it(`raises an alarm only when the RPO is exceeded, with ${leafAccounts.join(" and ")} connected`, () =>
      inTemporaryDirectory(async (home) => {
        await using heartbeat = await startHooks();
        const [leafPort] = await freePorts(1);
        const start = (domain: string, leafnodes: string) =>
          LocalServer.start({
            version: "2.15",
            name: domain,
            domain,
            config: `${accounts}\nleafnodes { ${leafnodes} }`,
          });
        const remotes = leafAccounts.map((account) => ({ account, url: urlOf(account.toLowerCase(), leafPort) }));
        await using hub = await start("hub", `listen: "127.0.0.1:${leafPort}"`);
        await using leaf = await start("edge", `remotes: ${JSON.stringify(remotes)}`);
        for (const server of [hub, leaf]) {
          await using session = await openTestSession(urlOf("app", server.port));
          await jsRequest(session.api.connection, "STREAM.CREATE.EVENTS", { name: "EVENTS", subjects: [server.name] });
        }
        await writeFile(join(home, "app.json"), JSON.stringify({ url: hub.url, user: "app", password: "app" }));
        await writeFile(join(home, "sys.json"), JSON.stringify({ url: hub.url, user: "sys", password: "sys" }));
        const repository = join(home, "repository");
        await runRelight(home, ["init", "-r", repository, "--no-encryption"]);
        const startAgent = (...settings: string[]): AgentProcess =>
          new AgentProcess(home, join(home, "relight.yaml"), [
            "context: app.json",
            "system_context: sys.json",
            "all_accounts: true",
            "repository: repository",
            "listen: 0",
            "drill: false",
            "rpo: 24h",
            "backup: {every: 1s}",
            `heartbeat: ${heartbeat.url}`,
            ...settings,
          ]);
        const awaitStatus = (...expected: string[]): Promise<void> =>
          eventually(async () => {
            const { stdout } = await runRelight(home, ["status", "-r", repository, "--json"]);
            const { state, streams }: StatusJson = JSON.parse(stdout);
            assert.deepEqual([state, ...streams.map((row) => `${row.account} ${row.note || row.state}`)], expected);
          });

        await using agent = startAgent();
        await awaitStatus("safe", "APP@edge safe", "APP@hub safe");
        await leaf.stop();
        await agent.says("backup-failed", /APP@edge/);
        const callsBefore = heartbeat.calls.length;
        await eventually(() => assert.ok(heartbeat.calls.length >= callsBefore + 2, "the heartbeat has stopped"));
        await awaitStatus("late", "APP@edge unreachable", "APP@hub safe");
        await agent.stop();
        assert.deepEqual(
          agent.lines.filter(({ type }) => type === "alarm"),
          [],
        );

        // The new agent has never seen the leaf node, and its target names the account without a domain.
        await using strictAgent = startAgent('targets: {"APP/EVENTS": {rpo: 5s}}');
        await strictAgent.says("alarm", /APP@edge.* has not been backed up .*5 s/);
        const callsAtAlarm = heartbeat.calls.length;
        for (let run = 0; run < 2; run++) await strictAgent.says("backup-failed", /APP@edge/, strictAgent.lines.length);
        assert.ok(heartbeat.calls.length <= callsAtAlarm + 1, "the heartbeat has continued");
      }));
  }
});
