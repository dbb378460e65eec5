import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { createServer, type Server } from "node:https";
import { it } from "node:test";
import type { Page } from "playwright-core";
import { AgentProcess } from "../../../test/support/agent-process.ts";
import { openBrowser } from "../../../test/support/page/open-browser.ts";
import { signIn, usersFile } from "../../../test/support/page/sign-in.ts";
import { RecoveryCluster } from "../../../test/support/recovery-cluster.ts";
import { freePorts } from "../../drill/servers/free-ports.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

/** A TLS proxy that never reports a failure of its upstream, and keeps the browser's connection open instead. */
async function startProxy(on: RecoveryCluster, port: number, upstreamPort: number): Promise<Server> {
  const [key, cert] = [on.at("key.pem"), on.at("cert.pem")];
  const flags = ["-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=127.0.0.1", "-keyout", key, "-out", cert];
  execFileSync("openssl", ["req", ...flags], { stdio: "ignore" });
  const proxy = createServer({ key: readFileSync(key), cert: readFileSync(cert) }, (incoming, response) => {
    const { method, url: path, headers } = incoming;
    const upstream = request({ host: "127.0.0.1", port: upstreamPort, method, path, headers }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders();
      answer.on("error", () => {}).pipe(response);
    });
    incoming.pipe(upstream.on("error", () => {}));
    response.once("close", () => upstream.destroy());
  });
  await once(proxy.listen(port, "127.0.0.1"), "listening");
  return proxy;
}

it("two users see a frozen agent and a dead server through a TLS proxy, and recover the cluster", async (t) => {
  await using on = await RecoveryCluster.start({ version: "2.15", size: 3 });
  const { cluster } = on;
  await on.fillReplicated("ORDERS", 3);
  await on.fillOneOn("n1", "ONE");
  await Repository.init(new DiskStore(on.at("repository")), undefined);
  writeFileSync(on.at("users"), await usersFile("ann", "bob"));
  writeFileSync(on.at("sys.json"), JSON.stringify({ url: cluster.urls.join(","), user: "sys", password: "sys" }));
  const [port = 0, proxyPort = 0] = await freePorts(2);
  const home = `https://127.0.0.1:${proxyPort}/`;
  await using agent = new AgentProcess(on.directory, on.at("agent.yaml"), [
    `server: ${cluster.urls.join(",")}`,
    `system_context: ${on.at("sys.json")}`,
    "repository: repository",
    "drill: false",
    `listen: 127.0.0.1:${port}`,
    `web: {users_file: users, allow: [recover], public_url: "${home}"}`,
  ]);
  await agent.says("backup");
  await using _proxy = await startProxy(on, proxyPort, port);
  await using browser = await openBrowser();
  const open = (user: string, width: number, height: number): Promise<Page> =>
    signIn(browser, home, user, { ignoreHTTPSErrors: true, viewport: { width, height } });
  const [ann, bob] = [await open("ann", 1366, 768), await open("bob", 390, 844)];
  const bothSee = (name: string | RegExp, state: "visible" | "hidden" = "visible") =>
    Promise.all([ann, bob].map((page) => page.getByRole("heading", { name }).waitFor({ state })));
  const within = async (limitMs: number, what: string, change: Promise<unknown>): Promise<void> => {
    const startedAt = performance.now();
    await change;
    const ms = Math.round(performance.now() - startedAt);
    t.diagnostic(`${what}: ${ms} ms`);
    assert.ok(ms < limitMs, `${what} took ${ms} ms`);
  };
  await bothSee(/2 streams are protected/);

  agent.signal("SIGSTOP");
  try {
    await within(15_000, "frozen agent", bothSee("Relight is not responding"));
    assert.match(await ann.title(), /^Unknown/);
  } finally {
    agent.signal("SIGCONT");
  }
  await within(5_000, "resumed agent", bothSee("Relight is not responding", "hidden"));

  for (const page of [ann, bob]) await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await bothSee("All 3 servers are healthy");
  await ann.getByText("Checking the cluster and").waitFor({ state: "hidden" });
  const overview = await open("bob", 1366, 768);
  await overview.getByRole("heading", { name: /2 streams are protected/ }).waitFor();
  await cluster.wipe("n1");
  await Promise.all([
    within(45_000, "dead server on the overview", overview.getByRole("heading", { name: /n1/ }).waitFor()),
    within(16_000, "dead server no longer healthy", bothSee("servers are healthy", "hidden")),
    within(30_000, "dead server reported", bothSee("1 of 3 servers is unhealthy")),
  ]);
  await ann.getByLabel("Treat n1 as permanently lost").check();
  await ann.getByText("Keep n1 stopped.").waitFor();
  assert.doesNotMatch(await ann.getByRole("region", { name: "Next step" }).innerText(), /Restart n1/);

  await cluster.add("n4");
  await ann.getByLabel("Type n1 to confirm").fill("n");
  await bob.getByLabel("Treat n1 as permanently lost").check();
  await bob.getByLabel("Type n1 to confirm").waitFor();
  await ann.getByLabel("Type n1 to confirm").fill("n1");
  await ann.getByRole("button", { name: "Recover the cluster" }).click();
  await bothSee("All 3 servers are healthy");
  await ann.getByRole("button", { name: "Close" }).waitFor();
  await on.reconnect();
  assert.ok((await on.session.api.streamInfo("ONE")).state.messages > 0);

  agent.signal("SIGKILL");
  await within(15_000, "killed agent", bothSee("Relight is not responding"));
});
