import assert from "node:assert/strict";
import { once } from "node:events";
import { globSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, describe, it } from "node:test";
import { showLife } from "../../src/system/files/liveness.ts";
import { userLine } from "../../src/web/server/access/passwords.ts";
import { ensureToken } from "../../src/web/server/access/token-file.ts";
import type { ErrorDocument } from "../../src/web/server/api.ts";
import { changeRoutes } from "../../src/web/server/change-routes.ts";
import { readRoutes } from "../../src/web/server/read-routes.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { lastBackup } from "../support/grown-repository.ts";
import { startHooks } from "../support/hook-server.ts";
import { pasteIntoShell, startRelight } from "../support/relight-process.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";
import { fetchWithToken, tokenFileIn, tokenIn } from "../support/web-token.ts";

/** Every file that opens a port or a socket, or starts a server, and why a client without the secret gets no message. */
const listeners: Readonly<Record<string, string>> = {
  "agent/listen.ts": "the HTTP and HTTPS server of the agent and of relight web",
  "agent/http/status-server.ts": "tested below: metrics and probes",
  "agent/run-agent.ts": "tested below: the agent",
  "agent/wait-at-start.ts": "tested below: an agent that waits for its repository",
  "web/server/web-page.ts": "tested below: relight web",
  "cli/commands/web.ts": "tested below: relight web",
  "system/files/liveness.ts": "tested below: sends nothing",
  "agent/try-settings.ts": "binds a port to see whether it is free, and has no handler",
  "drill/servers/free-ports.ts": "binds a port to see whether it is free, and drops each connection",
  "maintenance/server-configs/server-config.ts": "only writes `listen` into the text of a configuration",
  // The tests of src/drill cover the credentials of temporary nats-servers.
  "drill/servers/local-cluster.ts": "temporary nats-servers",
  "drill/cluster/drill-cluster.ts": "temporary nats-servers",
  "drill/restore/drill-restore.ts": "a temporary nats-server",
  "drill/site/site-servers.ts": "temporary nats-servers",
};

const opensListener =
  /\bcreate(?:Secure)?Server\b|\bcreateSocket\b|\bnew (?:\w+\.)?Server\(|(?<!function )\b(?:listen|serveStatus|servePage)\(|\bLocal(?:Server|Cluster)\.start\(|"node:(?:dgram|inspector|quic)/;

const secret = "card-471";
const parameters: Readonly<Record<string, string>> = { ":account": "%24G", ":stream": "ORDERS", ":id": "1" };
const routes = [
  ...readRoutes,
  ...changeRoutes,
  ...["/api/events", "/api/session"].map((path) => ({ method: "GET", path })),
  { method: "POST", path: "/api/session" },
].map(({ method, path }) => ({ method, path: path.replace(/:\w+/g, (name) => parameters[name] ?? "x") }));
const messages = "/api/streams/%24G/ORDERS/messages";

/** Returns the last refusal. */
async function assertLocked(address: string): Promise<ErrorDocument> {
  let refusal = "";
  const guesses = [{}, { authorization: "Bearer undefined" }, { authorization: "Bearer", cookie: "relight-=" }];
  for (const { method, path } of routes) {
    // A wrong password takes half a second.
    for (const headers of path === "/api/session" ? [{}] : guesses) {
      const body = method === "GET" ? null : JSON.stringify({ account: "$G", stream: "ORDERS", token: "" });
      const response = await fetch(new URL(`${path}?name=k&key=`, address), { method, headers, body });
      assert.equal(response.status, 401, `${method} ${path}`);
      refusal = await response.text();
      assert.deepEqual(Object.keys(JSON.parse(refusal)), ["code", "message", "hint"]);
    }
  }
  for (const path of ["/", "/metrics", "/healthz?strict", "/readyz", `/x/..${messages}`, `/metrics/..${messages}`]) {
    assert.ok(!(await (await fetch(new URL(path, address))).text()).includes(secret), path);
  }
  return JSON.parse(refusal) as ErrorDocument;
}

const statusOf = async (address: string, path: string): Promise<number> => (await fetch(new URL(path, address))).status;

describe("a client without the secret gets no message", () => {
  let story: RepositoryStory;
  let home: string;
  const settings = (...more: string[]): readonly string[] => [
    ...[`server: ${story.server.server.url}`, "listen: 127.0.0.1:0", "drill: false", "repository: repository"],
    ...more,
  ];
  before(async () => {
    story = await RepositoryStory.start("2.15", { encrypted: false });
    home = story.server.directory;
    await createStream(story.server.nc, { name: "ORDERS", subjects: ["orders"] });
    await story.server.nc.request("orders", secret);
    await story.backUp();
    await ensureToken(tokenFileIn(home), assert.fail);
  });
  after(() => story[Symbol.asyncDispose]());

  it("from any listener: each is listed here", () => {
    const source = join(import.meta.dirname, "..", "..", "src");
    const files = globSync("**/*.{ts,tsx,js,mjs}", { cwd: source }).filter(
      (file) => !file.includes(".test.") && opensListener.test(readFileSync(join(source, file), "utf8")),
    );
    assert.deepEqual(files.toSorted(), Object.keys(listeners).toSorted());
  });

  it("from relight web, whose output has the command that prints the token, and not the token", async () => {
    const place = ["-r", story.store.address, "-s", story.server.server.url];
    const { child, ended } = startRelight(home, ["web", "--listen", "0", ...place]);
    try {
      const address = String((await once(child.stdout as Readable, "data"))[0]).trim();
      const { hint } = await assertLocked(address);
      // The visitor's shell has another home directory.
      const pasted = await inTemporaryDirectory((other) =>
        pasteIntoShell(other, /relight web url.*/.exec(hint)?.[0] ?? hint, {}),
      );
      assert.equal(pasted.stdout, `${address}#token=${tokenIn(home)}\n`, pasted.stderr);
      assert.match(await (await fetchWithToken(home, new URL(messages, address))).text(), new RegExp(secret));
    } finally {
      child.kill();
    }
    const { stdout, stderr } = await ended;
    assert.match(stderr, /relight web url/);
    assert.ok(!(stdout + stderr).includes(tokenIn(home)));
  });

  it("from an agent with users, not even with the token", async () => {
    writeFileSync(join(home, "users"), await userLine("alice", "correct horse"));
    await using agent = new AgentProcess(home, join(home, "users.yaml"), settings("web: {users_file: users}"));
    const address = await agent.webUrl();
    await assertLocked(address);
    assert.equal((await fetchWithToken(home, new URL(messages, address))).status, 401);
    await agent.stop();
  });

  it("from an agent that cannot store a token, and that still backs up", async () => {
    writeFileSync(join(home, "no-directory"), "");
    const variables = { XDG_STATE_HOME: join(home, "no-directory") };
    await using agent = new AgentProcess(home, join(home, "relight.yaml"), settings("rpo: 10s"), {
      variables,
    });
    assert.match((await assertLocked(await agent.webUrl())).message, /locked.*no-directory/);
    await story.server.nc.request("orders", secret);
    await eventually(async () => assert.equal((await lastBackup(story.repository, "ORDERS")).entry.messages, 2));
    assert.equal(agent.lines.filter(({ text }) => text.includes("the web UI is locked")).length, 1);
    await agent.stop();
  });

  it("from an agent, while it waits for its repository and afterwards; its log and alarms have no token", async () => {
    await using hooks = await startHooks();
    const token = tokenIn(home);
    renameSync(story.store.address, `${story.store.address}-away`);
    const alarms = `alarms: {webhook: "${hooks.url}", slack: "${hooks.url}", alertmanager: "${hooks.url}"}`;
    await using agent = new AgentProcess(home, join(home, "relight.yaml"), settings(alarms, "rpo: 10s"));
    const address = await agent.webUrl();
    assert.equal(await statusOf(address, "/readyz"), 503);
    await assertLocked(address);

    renameSync(`${story.store.address}-away`, story.store.address);
    await agent.says("working");
    await assertLocked(address);
    for (const path of ["/metrics", "/healthz"]) assert.equal(await statusOf(address, path), 200);
    assert.equal(tokenIn(home), token, "the token has changed at a restart");
    assert.match(await (await fetchWithToken(home, new URL(messages, address))).text(), new RegExp(secret));

    await story.server.session.api.deleteStream("ORDERS");
    await eventually(() =>
      assert.ok(hooks.calls.some(({ body }) => body.includes("ORDERS") && body.includes(address))),
    );
    const metrics = await (await fetch(new URL("/metrics", address))).text();
    const { stdout, stderr } = await agent.stop();
    assert.match(stdout, /relight web url/);
    assert.ok(!JSON.stringify([stdout, stderr, metrics, hooks.calls]).includes(token));
  });

  it("from the socket that shows that a process is alive", { skip: process.platform !== "linux" }, () =>
    inTemporaryDirectory(async (directory) => {
      await using _ = await showLife(directory, "run");
      await using handle = await open(directory);
      assert.equal(await text(connect(`/proc/self/fd/${handle.fd}/${readdirSync(directory)[0]}`)), "");
    }),
  );
});
