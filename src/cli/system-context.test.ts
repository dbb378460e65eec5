import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Command } from "commander";
import { runRelight } from "../../test/support/relight-process.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { clusterLoginsOf } from "./logins-of.ts";
import { addClusterOptions } from "./options/connection-options.ts";

/** The ordinary user's settings. It connects to nothing, and ignores the selected context. */
function ordinarySettings(...flags: readonly string[]) {
  const command = addClusterOptions(new Command()).parse(["--no-context", ...flags], { from: "user" });
  const [user] = clusterLoginsOf(command).users;
  assert.ok(user);
  return user.settings();
}

it("a cluster command with only --system-context connects to that context's servers", async () => {
  const config =
    "accounts: {SYS: {users: [{user: sys, password: sys}]}, APP: {jetstream: true, users: [{user: app, password: app}]}}\nsystem_account: SYS";
  await using server = await LocalServer.start({ version: "2.15", config });
  const context = join(server.directory, "sys.json");
  writeFileSync(context, JSON.stringify({ url: server.url.replace("//", "//sys:sys@") }));
  // Checked first, so that a regression does not connect to the default address.
  const { servers, credentials } = ordinarySettings("--system-context", context);
  assert.deepEqual(
    servers.map(({ port, userInfo }) => [String(port), userInfo]),
    [[new URL(server.url).port, undefined]],
  );
  assert.equal(credentials.kind, "none");

  const { stdout, stderr } = await runRelight(server.directory, [
    "cluster",
    "status",
    "--once",
    "--system-context",
    context,
  ]);
  assert.match(stderr, /continuing with the system account only/, stdout + stderr);
  assert.ok(stderr.includes(new URL(server.url).host), stderr);
});

it("--system-context does not redirect an ordinary user or server that was specified", () =>
  inTemporaryDirectory(async (home) => {
    const context = join(home, "sys.json");
    writeFileSync(context, JSON.stringify({ url: "nats://127.0.0.1:1", user: "sys", password: "sys" }));
    const origin = (...flags: string[]) => ordinarySettings("--system-context", context, ...flags).serversOrigin;
    assert.equal(origin("--server", "127.0.0.1:2"), "--server");
    assert.equal(origin("--token", "secret"), "default");
  }));
