import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { checkedJson } from "../../test/support/checked-json.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { pasteIntoShell, runRelight } from "../../test/support/relight-process.ts";
import { addStream } from "../../test/support/site/fill-site.ts";
import { TestSite } from "../../test/support/site/test-site.ts";
import { type Place, SharedRepository, write } from "../../test/support/sites.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { loadSettings } from "../agent/configuration/settings.ts";
import { findServer } from "../drill/servers/find-server.ts";
import { cachedServer, markOfficial } from "../drill/servers/server-cache.ts";
import { exactVersion } from "../drill/servers/server-versions.ts";
import { isPassword, readUsers } from "../web/server/access/passwords.ts";

describe("relight setup", () => {
  it("writes the recorded retention policy on a new host, and warns about the other settings", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    const repository = story.path("backups");
    const passwordFile = story.path("password");
    writeFileSync(passwordFile, "secret");
    const place = ["-r", repository, "--password-file", passwordFile];
    assert.equal((await runRelight(story.directory, ["init", ...place])).code, 0);
    const setUp = async (host: string, ...flags: string[]): Promise<string> => {
      const file = ["--agent-config", story.path(`${host}/relight.yaml`)];
      const run = await runRelight(story.directory, [
        "setup",
        "--yes",
        "-s",
        story.server.url,
        ...place,
        ...file,
        ...flags,
      ]);
      assert.equal(run.code, 0, run.stdout + run.stderr);
      return run.stdout;
    };
    assert.doesNotMatch(await setUp("old"), /retention/);
    const settings = [`server: ${story.server.url}`, `repository: ${repository}`, `password_file: ${passwordFile}`];
    const more = [
      "listen: 127.0.0.1:0",
      "drill: false",
      "retention: { keep_within: 36h, keep_daily: 90 }",
      'targets: { "*": { retention: { keep_last: 5 } }, "2027": { retention: { keep_yearly: 7, keep_point_in_time: 90min } } }',
    ];
    await using agent = new AgentProcess(story.directory, story.path("agent.yaml"), [...settings, ...more]);
    await agent.says("verification");
    await agent.stop();
    assert.match(await setUp("new"), /NOTE +file: .*the agent that previously used this repository/);
    const policyIn = async (file: string) => (await loadSettings(story.path(file))).retention.policy;
    const recorded = await policyIn("agent.yaml");
    assert.deepEqual(await policyIn("new/relight.yaml"), recorded);
    assert.match(await setUp("other", "--retention", "30d"), /--retention replaces the recorded policy/);
    const { daily, perStream } = await policyIn("other/relight.yaml");
    assert.deepEqual([daily, perStream], [30, recorded.perStream]);
  });

  it("backs up no servers that replace lost ones, until they are restored", async () => {
    await using shared = await SharedRepository.start();
    const [old, other] = [await shared.place("n1"), await shared.place("n2")];
    await write(old.url, ["order"]);
    await shared.backUp(old);
    await old.restart({ emptyDisk: true });
    await write(old.url, [], "ORDERS");
    const setUp = (code: number, place: Place, host: string): Promise<string> =>
      shared.ends(code, place, `setup --yes --agent-config ${join(shared.directory, host, "relight.yaml")}`);

    assert.match(await setUp(1, other, "elsewhere"), /has backups of site n1 that server n2 .* no backup was made/);
    assert.match(await setUp(16, old, "replacement"), /lack backed-up data of .*ORDERS, so no backup was made/);
    assert.deepEqual(await shared.stored("n1"), ["order"]);
    assert.equal((await shared.sitesOfSnapshots()).length, 1);

    await shared.ends(0, old, "restore latest --if-exists merge --yes");
    await setUp(0, old, "replacement");
  });

  it("leads to a proven backup and a test alarm, and then commands need no flags", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    await story.fill("ORDERS", 1);
    const json = checkedJson(story.directory, () => "repository");
    const setup = ["setup", "--yes", "-s", story.server.url, "-r", story.path("backups"), "--slack", hooks.url];
    const { changed, tried } = await json(0, ...setup);
    assert.equal(changed, true);
    assert.match(JSON.stringify(tried), /1 stream, 64 messages.*restored 1 of 1 stream/);
    const testAlarms = (): number => hooks.calls.filter(({ body }) => body.includes("this is a test")).length;
    assert.equal(testAlarms(), 1);

    const pathOf = (name: string): string => story.path(`relight/${name}`);
    const files = (): Record<string, string> =>
      Object.fromEntries(readdirSync(pathOf("")).map((name) => [name, readFileSync(pathOf(name), "utf8")]));
    const written = files();
    const always = Object.keys(written).filter((name) => name !== "environment");
    assert.deepEqual(always.sort(), ["password", "relight.service", "relight.yaml"]);
    for (const name of Object.keys(written)) assert.equal(statSync(pathOf(name)).mode & 0o077, 0);
    assert.ok(String(written["relight.yaml"]).split("\n").length <= 25);
    assert.match(String(written.password), /^[\da-f-]{39}\n$/);

    assert.equal((await json(0, ...setup)).changed, false);
    await json(2, ...setup, "-r", story.path("other"));
    await json(2, ...setup, "--js-domain", "edge");
    await json(2, ...setup, "--slack", `${hooks.url}/other`);
    await json(2, ...setup, "-s", story.server.url.replace("//", "//other:secret@"));
    assert.deepEqual([files(), testAlarms(), readdirSync(story.path("backups/snapshots")).length], [written, 1, 1]);

    await purgeStream(story.nc, "ORDERS", {});
    const undone = await runRelight(story.directory, ["undo", "ORDERS", "--yes"]);
    assert.ok(
      undone.stderr.startsWith(`Using ~/relight/relight.yaml (~/backups, ${story.server.url})\n`),
      undone.stderr,
    );
    assert.equal((await story.session.api.streamInfo("ORDERS")).state.messages, 64);

    assert.match(String(written["relight.yaml"]), /^site: \S+$/m);
    await using other = await StoryServer.start("2.15");
    assert.equal((await json(0, "backup", "--allow-empty", "-s", other.server.url)).new_site, true);

    await json(2, ...setup, "--agent-config", pathOf("second.yaml"));
    // A second agent, here of an account without streams, gets a unit and a port of its own.
    const second = ["-s", other.server.url, "-r", story.path("other"), "--agent-config", story.path("second/a.yaml")];
    const { code, stdout } = await runRelight(story.directory, ["setup", "--yes", ...second]);
    assert.equal(code, 0, stdout);
    const [, url] = /web UI is at (http:\/\/127.0.0.1:(?!8420)\d+\/#token=\w+)\n/.exec(stdout) ?? assert.fail(stdout);
    assert.equal((await runRelight(story.directory, ["web", "url", ...second.slice(-2)])).stdout, `${url}\n`);
    assert.doesNotMatch(stdout, /sample/);
    assert.match(stdout, /sudo cp \S+ \/etc\/systemd\/system\/(relight_\w+.service)\n.*--now \1/);
    assert.match(readFileSync(story.path("second/a.yaml"), "utf8"), /^listen: 127.0.0.1:(?!8420)/m);
  });

  it("says that the drill was a sample, with a command for all streams, and how to open the web UI", async () => {
    await using story = await StoryServer.start("2.15");
    for (let number = 0; number < 21; number++) await createStream(story.nc, { name: `S${number}` });
    const flags = `-s ${story.server.url} -r backups --agent-config etc/a.yaml --listen 127.0.0.1:8499 --web-user alice`;
    const paste = (line: string) => pasteIntoShell(story.directory, line, { RELIGHT_REPOSITORY: "unrelated" });
    const { stdout } = await paste(`relight setup --yes ${flags}`);
    assert.match(stdout, /drill: passed; restored a sample of 20 of 21 streams/);
    const [, passwordFile = ""] =
      /web UI is at http:\/\/127.0.0.1:8499\/\nSign in as alice with the password in (.+)\n$/.exec(stdout) ?? [];
    assert.ok(!stdout.includes(readFileSync(passwordFile, "utf8").trim()));
    const [drill = ""] = /relight drill restore.*/.exec(stdout) ?? [];
    assert.match((await paste(drill)).stdout, /Drill passed.* 21 streams/);
  });

  it("sends the test alarm with the service's variables, and names those that it lacks", widens, async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    writeFileSync(story.path("page"), '#!/bin/sh\ntest -n "$PAGER_KEY" && echo "$1" >> "$HOME/paged"\n', {
      mode: 0o755,
    });
    writeFileSync(story.path("secret"), "#!/bin/sh\necho password\n", { mode: 0o755 });
    // Without sources, a drill takes only a cached server that is marked as official.
    const cache = story.path("cache/nats-server");
    const { path: binary, version } = await findServer({ version: "2.15" });
    const pinned = exactVersion("2.15") ?? version;
    await markOfficial(cache, pinned, binary);
    copyFileSync(binary, cachedServer(cache, pinned));
    const variables = {
      PAGER_KEY: "secret-key",
      TEAM: "on call",
      RELIGHT_SERVER_SOURCES: "none",
      RELIGHT_CACHE: story.path("cache"),
    };
    const setup = (more: string, others = {}) =>
      pasteIntoShell(story.directory, `relight setup --yes ${more} 2>&1`, { ...variables, ...others });
    const flags = `-s ${story.server.url} --listen 127.0.0.1:${story.server.port} -r backups --password-command ./secret --alarm-command '"$HOME"/page "$TEAM"'`;
    const dryRun = await setup(`${flags} --dry-run --limit-upload 1MiB`);
    assert.match(dryRun.stdout, /NOTE +flags: --limit-upload: ignored.*Would create/s);
    const environment = story.path("relight/environment");
    mkdirSync(story.path("relight"), { recursive: true });
    // systemd skips this line.
    writeFileSync(environment, "export PAGER_KEY=secret-key\n", { mode: 0o644 });
    for (const name of ["paths.conf", "values.yaml"])
      writeFileSync(story.path(`relight/${name}`), "of another program");
    const { code, stdout } = await setup(flags, { RELIGHT_CACHE: story.path("empty"), PATH: "/bin:/usr/bin" });
    assert.notEqual(code, 0);
    assert.match(stdout, /FAILED {2}drill: drills require nats-server 2.15.*\n +Add nats-server to PATH/);
    assert.match(
      stdout,
      /FAILED {2}test alarm.*\n +These variables .* not in the service: PAGER_KEY\..*rerun setup:\n +relight setup/s,
    );
    assert.match(stdout, /NOTE +web UI: \S+ is already in use/);
    assert.doesNotMatch(stdout, /secret-key|paths\.conf|values\.yaml/);
    assert.equal(statSync(environment).mode & 0o077, 0);
    assert.ok(existsSync(story.path("relight/paths.conf")));
    writeFileSync(story.path("page"), '#!/bin/sh\ntest -z "$PAGER_KEY" || echo "$1" >> "$HOME/paged"\n');
    // A run that has failed is repeated whole, and renews the unit.
    const again = (await setup("", { TEAM: "new" })).stdout;
    assert.match(
      again,
      /renamed the existing relight.service.*restored 1 of 1 stream.*differ between the service and this shell: TEAM.*NOTE +service: .* not in the service: PAGER_KEY/s,
    );
    assert.doesNotMatch(again, /not found on this host|FAILED/);
    appendFileSync(environment, "PAGER_KEY=secret-key\n");
    for (const flag of ["", "--test-alarm"]) {
      const later = await setup(flag, { TEAM: "new" });
      assert.equal(later.code, 0);
      assert.match(
        later.stdout,
        /differ between the service and this shell: TEAM.*apply only to the systemd service.* set these variables: .*TEAM.*PAGER_KEY/s,
      );
    }
    assert.equal(readFileSync(story.path("paged"), "utf8"), "on call\n");
    const unit = story.path("relight/relight.service");
    writeFileSync(unit, readFileSync(unit, "utf8").replace(/^ExecStart="/m, "$&/gone"));
    assert.match((await setup("")).stdout, /FAILED +service: the systemd unit runs \/gone/);
  });

  it("sets up all accounts, a second copy, a heartbeat and a user of the web UI", widens, async () => {
    await using site = await TestSite.start({ version: "2.15", size: 1, accounts: ["SHOP", "BANK", "TEST"] });
    await using hooks = await startHooks();
    for (const stream of ["SHOP/ORDERS", "BANK/ENTRIES", "TEST/JUNK"] as const) await addStream(site, stream, 5);
    const at = (name: string): string => join(site.directory, "home", name);
    const json = checkedJson(at(""), () => "repository");
    const file = at("elsewhere/agent.yaml");
    const copy = at("offsite");
    const setup = ["setup", "--yes", "--agent-config", file, "-s", site.url, "-r", at("backups"), "--copy-to", copy];
    const accounts = ["--all-accounts", "--system-creds", site.systemCreds, "--signing-keys", site.signingKeys];
    const receivers = [
      "--webhook",
      `${hooks.url}/hook`,
      "--alertmanager",
      hooks.url,
      "--heartbeat",
      `${hooks.url}/beat`,
    ];
    const all = [
      ...setup,
      ...accounts,
      ...receivers,
      "--web-user",
      "alice",
      "--rpo",
      "5s",
      "--listen",
      "127.0.0.1:0",
      "--exclude",
      "TEST/*",
    ];
    assert.match(
      JSON.stringify((await json(0, ...all)).tried),
      /2 streams, 10 messages.*2 of 2 streams.*1 snapshot copied/,
    );
    assert.equal(hooks.calls.filter(({ body }) => body.includes("this is a test")).length, 2);
    const listed = await runRelight(at(""), ["ls", "latest", "-r", copy, "--password-file", at("elsewhere/password")]);
    assert.match(listed.stdout + listed.stderr, /ENTRIES.*ORDERS|ORDERS.*ENTRIES/s);
    const [users, password] = ["users", "password-of-alice"].map((name) =>
      readFileSync(at(`elsewhere/${name}`), "utf8"),
    );
    assert.ok(await isPassword(String(password).trim(), readUsers(String(users), "users").get("alice")));
    assert.match(readFileSync(file, "utf8"), /^rpo: 5s$.*allow:\s+- restore/ms);
    assert.equal((await json(0, ...all)).changed, false);
    await json(2, ...all, "--web-user", "bob");
  });

  it("writes no file and makes no repository while an answer is wrong or missing", async () => {
    await using story = await StoryServer.start("2.15");
    await using hooks = await startHooks();
    const given = ["setup", "-s", story.server.url, "-r", story.path("backups")];
    for (const [more, told] of [
      [[], /setup requires a terminal/],
      [["--yes", "-r", "sftp:backups"], /invalid repository location/],
      [["--yes", "--copy-to", "a", "--copy-to", "b"], /--copy-to can only be specified once/],
      [["--yes", "--account-context", "shop"], /--account-context cannot be combined with/],
      [["--yes", "--rpo", "soon"], /expected a duration .* got "soon"/],
      [["--yes", "--copy-to", story.path("backups/inside")], /must not overlap/],
      [["--yes", "--system-creds", story.path("missing.creds")], /missing.creds/],
      [["--yes", "--alarm-command", "no-such-program"], /command not found/],
      [["--yes", "--slack", `${hooks.url}/400?say=invalid_token`], /invalid_token/],
    ] as const) {
      const { code, stderr } = await runRelight(story.directory, [...given, ...more]);
      assert.notEqual(code, 0);
      assert.match(stderr, told);
      assert.deepEqual([existsSync(story.path("relight")), existsSync(story.path("backups/config"))], [false, false]);
    }
  });
});
