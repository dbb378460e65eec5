import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { Command } from "commander";
import { runRelight } from "../../test/support/relight-process.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { optionWords } from "../hints/suggested-commands.ts";
import { loginsOf } from "./logins-of.ts";
import { addClusterOptions, addConnectionOptions, connectionFlags } from "./options/connection-options.ts";
import { takeFromConfiguration } from "./options/take-from-configuration.ts";
import { withDefaultServer } from "./setup/gather-answers.ts";

/** The ordinary user's settings. It connects to nothing, and ignores the selected context. */
function ordinarySettings(...flags: readonly string[]) {
  const command = addClusterOptions(new Command()).parse(["--no-context", ...flags], { from: "user" });
  const [user] = loginsOf(command).users;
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

it("--system-context does not redirect a server that was specified, and gives its own to a user without one", () =>
  inTemporaryDirectory(async (home) => {
    const context = join(home, "sys.json");
    writeFileSync(context, JSON.stringify({ url: "nats://127.0.0.1:1", user: "sys", password: "sys" }));
    const origin = (...flags: string[]) => ordinarySettings("--system-context", context, ...flags).serversOrigin;
    assert.equal(origin("--server", "127.0.0.1:2"), "--server");
    assert.equal(origin("--token", "secret"), "--server");
    assert.equal(ordinarySettings("--system-context", context, "--token", "secret").servers[0]?.port, 1);
  }));

it("setup and the configuration file use the system context's URL and CA if nothing else names a server", () =>
  inTemporaryDirectory(async (home) => {
    const systemContext = join(home, "sys.json");
    writeFileSync(systemContext, JSON.stringify({ url: "tls://sys:secret@127.0.0.1:1", ca: "/etc/ca.pem" }));
    const expected = { server: "tls://127.0.0.1:1", tlsca: "/etc/ca.pem", context: false };
    for (const wishes of [{ systemContext }, { systemContext, allAccounts: true }])
      assert.deepEqual(withDefaultServer({ connection: { context: false }, wishes }), expected);
    const [bare, full] = [join(home, "bare.json"), join(home, "full.json")];
    writeFileSync(bare, JSON.stringify({ user: "app", password: "app" }));
    writeFileSync(full, JSON.stringify({ url: "tls://127.0.0.1:2" }));
    const withAccount = (context: string) =>
      withDefaultServer({ connection: { context: false }, wishes: { systemContext, accountContext: [context] } });
    assert.deepEqual(withAccount(bare), { ...expected, context: bare });
    assert.deepEqual(withAccount(full), { context: full });

    const file = join(home, "relight.yaml");
    writeFileSync(file, `system_context: ${systemContext}\nall_accounts: true\nrepository: backups\n`);
    const command = addConnectionOptions(new Command("relight").command("ls")).parse([], { from: "user" });
    const environment = process.env;
    process.env = { XDG_CONFIG_HOME: home };
    await takeFromConfiguration(command, file).finally(() => {
      process.env = environment;
    });
    const { server, tlsca, context } = connectionFlags(command);
    assert.deepEqual({ server, tlsca, context }, expected);
  }));

it("setup with all accounts needs only the system context and the signing keys", async () => {
  await using site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP"] });
  await addStream(site, "SHOP/ORDERS", 1);
  const systemContext = join(site.directory, "sys.json");
  writeFileSync(systemContext, JSON.stringify({ url: site.url, creds: site.systemCreds }));
  const wishes = { systemContext, allAccounts: true, signingKeys: site.signingKeys };
  // Checked first, so that a regression does not connect to the default address.
  assert.equal(withDefaultServer({ connection: { context: false }, wishes }).server, undefined);
  const flags = [...optionWords(wishes), "-r", join(site.directory, "backups")];
  const { code, stdout, stderr } = await runRelight(site.directory, ["setup", "--yes", ...flags]);
  assert.equal(code, 0, stdout + stderr);
  assert.doesNotMatch(readFileSync(join(site.directory, "relight", "relight.yaml"), "utf8"), /^server:/m);
});
