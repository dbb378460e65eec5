import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { LocalServer } from "../drill/servers/local-server.ts";

describe("relight agent --check", () => {
  it("tries what the file names, and says what does not work", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    const check = async (...lines: readonly string[]): Promise<RelightRun> => {
      writeFileSync(server.path("relight.yaml"), `${lines.join("\n")}\nlisten: 127.0.0.1:0\n`);
      return await runRelight(server.directory, ["agent", "--agent-config", server.path("relight.yaml"), "--check"]);
    };
    const account = `server: ${server.server.url}`;
    const good = await check(account, "repository: repository");
    assert.equal(good.code, 0, good.stdout + good.stderr);
    assert.match(good.stdout, /will back up 1 stream in account \S+/);
    assert.match(good.stdout, /^NOTE +alarms: /m);
    assert.match(
      good.stdout,
      /backup: runs every 5 minutes\n.*retention: runs every day and keeps all backups for 2 days/s,
    );
    const nothing = await check(account, "repository: elsewhere", "include: ORDRES");
    assert.equal(nothing.code, 3, nothing.stdout);
    assert.match(
      nothing.stdout,
      /FAILED {2}repository: no repository found at .*elsewhere.*excludes every stream in account \S+ \(1 stream\)/s,
    );
    const copies = (place: string): readonly string[] => [`copies: {offsite: {repository: ${place}}}`];
    const same = await check(account, "repository: repository", ...copies("repository"));
    assert.match(same.stdout, /FAILED {2}copy to offsite: .*repository is the same repository as the source/);
    const missing = await check(account, "repository: repository", ...copies("elsewhere"));
    assert.match(
      missing.stdout,
      /FAILED {2}copy to offsite: no repository found at .*\n.*relight init -r .*elsewhere\n/,
    );
    const wrong = await check(account, "repositry: repository");
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /relight\.yaml:2:1: unknown key "repositry"; did you mean "repository"\?/);
  });

  it("finds a mistyped stream name, and a subject that the user may not publish to", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const users = '[{user: app, password: secret, permissions: {publish: {deny: "alarms"}}}]';
    const config = `no_auth_user: app\nauthorization: {timeout: 60, users: ${users}}`;
    await using strict = await LocalServer.start({ version: "2.15", config });
    await using session = await openTestSession(strict.url);
    await createStream(session.api.connection, { name: "ORDERS" });
    const file = story.server.path("relight.yaml");
    const lines = ["repository: repository", "listen: 0", "include: [ORDERS, PAYMNTS]", "alarms: {subject: alarms}"];
    writeFileSync(file, [`server: ${strict.url}`, "exclude: TMP_*,LOGS", ...lines].join("\n"));
    const { stdout } = await runRelight(story.server.directory, ["agent", "--agent-config", file, "--check"]);
    assert.match(stdout, /FAILED {2}exclude: /);
    assert.match(stdout, /FAILED {2}stream names: no stream matches PAYMNTS\n/);
    assert.match(stdout, /FAILED {2}alarm subject: permission denied: the user cannot publish to "alarms"/);
  });

  it("says nothing about stream names after a failed login", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const config = "authorization: {timeout: 60, users: [{user: app, password: secret}]}";
    await using strict = await LocalServer.start({ version: "2.15", config });
    const file = story.server.path("relight.yaml");
    const names = ["include: [ORDERS]", "exclude: A,B", "targets: {ORDERS: {retention: {keep_within: 30d}}}"];
    writeFileSync(file, [`server: ${strict.url}`, "repository: repository", "listen: 0", ...names].join("\n"));
    const { stdout, stderr } = await runRelight(story.server.directory, ["agent", "--agent-config", file, "--check"]);
    assert.match(stdout + stderr, /FAILED {2}\S+: authentication failed/);
    assert.doesNotMatch(stdout, /no stream|streams excluded/);
  });

  it("makes the checks of relight check, for the streams that the file covers", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const users = '[{user: app, password: secret, permissions: {publish: {deny: "$JS.API.CONSUMER.LIST.SECRET"}}}]';
    const config = `no_auth_user: app\nauthorization: {timeout: 60, users: ${users}}`;
    await using strict = await LocalServer.start({ version: "2.15", config });
    await using session = await openTestSession(strict.url);
    for (const name of ["ORDERS", "SECRET"]) await createStream(session.api.connection, { name });
    const file = story.server.path("relight.yaml");
    const check = (...lines: readonly string[]): Promise<RelightRun> => {
      writeFileSync(file, [`server: ${strict.url}`, "repository: repository", "listen: 0", ...lines].join("\n"));
      return runRelight(story.server.directory, ["agent", "--agent-config", file, "--check"]);
    };
    const all = await check();
    assert.match(all.stdout, /FAILED {2}\S+: the user lacks permission to publish to "\$JS.API.CONSUMER.LIST.SECRET"/);
    const some = await check("exclude: SECRET");
    assert.deepEqual([all.code, some.code], [3, 0], some.stdout);
    assert.match(some.stdout, /will back up 1 of 2 streams in account \S+/);
  });

  it("has a help that does not start it", async () => {
    const { code, stderr } = await runRelight("/", ["agent", "--help"]);
    assert.deepEqual([code, stderr], [0, ""]);
  });

  it("has an example that is right", async () => {
    const { code, stdout } = await runRelight("/", ["agent", "example"]);
    assert.equal(code, 0);
    assert.match(stdout, /^context: prod$/m);
  });
});
