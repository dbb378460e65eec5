import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { publishAll } from "../../test/support/publish.ts";
import { type RelightRun, runRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedCases } from "../../test/support/tested-versions.ts";

describe("account restore --update-streams", () => {
  for (const layout of testedCases(["directories"], "config")) {
    it(`asks before it deletes, and refuses changes that would make a server lose the stream: layout ${layout}`, async () => {
      await using story = await StoryServer.start("2.12");
      const { nc, session } = story;
      const run = (...args: string[]): Promise<RelightRun> =>
        runRelight(story.directory, ["--server", story.server.url, "account", ...args]);
      const restore = (...args: string[]) => run("restore", story.path("all"), "--update-streams", ...args);
      await createStream(nc, { name: "A", subjects: ["a"], max_msgs: 10 });
      await createStream(nc, { name: "B", subjects: ["b"] });
      assert.equal((await run("backup", story.path("all"), "--layout", layout)).code, 0);
      await session.api.updateStream({ name: "A", subjects: ["a"], description: "of today" });
      await publishAll(
        nc,
        Array.from({ length: 50 }, () => ({ subject: "a", payload: "1" })),
      );

      const planned = await restore("--dry-run");
      assert.equal(planned.code, 0, planned.stderr);
      assert.match(planned.stdout, /setting max_msgs to 10 deletes 40 of 50 messages/);
      const refused = await restore();
      assert.equal(refused.code, 3);
      assert.match(refused.stderr, /deletes 40 of 50 messages.*\n.*--yes/);
      assert.match(refused.stdout, /unchanged {2}B/);
      assert.equal((await session.api.streamInfo("A")).state.messages, 50);
      const more = await restore("--yes", "--replicas", "3");
      assert.equal(more.code, 1);
      assert.match(more.stderr, /3 replicas, but the server is not clustered\n.*--replicas 1/);
      const updated = await restore("--yes");
      assert.equal(updated.code, 0, updated.stderr);
      assert.match(updated.stdout, /updated {4}A \(10 messages\)[\s\S]*description: "of today" → none/);
      assert.match((await restore()).stdout, /unchanged {2}A/);
    });
  }

  it("takes --replicas for a backup that another tool made of a cluster", async () => {
    await using story = await StoryServer.start("2.10");
    const { nc, session } = story;
    const run = (...args: string[]): Promise<RelightRun> =>
      runRelight(story.directory, ["--server", story.server.url, "account", ...args]);
    await createStream(nc, { name: "A", subjects: ["a"] });
    assert.equal((await run("backup", story.path("all"))).code, 0);
    rmSync(story.path("all/A/relight.json"));
    const path = story.path("all/A/backup.json");
    const backup = readFileSync(path, "utf8");
    assert.match(backup, /"num_replicas": *1/);
    writeFileSync(path, backup.replace(/"num_replicas": *1/, '"num_replicas": 3'));
    const restore = (...args: string[]) => run("restore", story.path("all"), "--update-streams", ...args);
    assert.equal((await restore()).code, 1);
    const one = await restore("--replicas", "1");
    assert.equal(one.code, 0, one.stderr);
    assert.match(one.stdout, /unchanged {2}A/);
    assert.equal((await session.api.streamInfo("A")).config.num_replicas, 1);
  });

  it("gives a hint that works when an update cannot change a setting", async () => {
    await using story = await StoryServer.start("2.14");
    const { nc, session } = story;
    const run = (...args: string[]): Promise<RelightRun> =>
      runRelight(story.directory, ["--server", story.server.url, ...args]);
    const config = { name: "A", subjects: ["a"] };
    await createStream(nc, { ...config, retention: "workqueue" });
    const backup = ["account", "backup", story.path("all"), "--layout", "config", "--data"];
    assert.equal((await run(...backup)).code, 0);
    await session.api.deleteStream("A");
    await createStream(nc, config);
    await publishAll(nc, [{ subject: "a", payload: "1" }]);
    const update = ["account", "restore", story.path("all"), "--update-streams"];
    const refused = await run(...update, "--yes");
    assert.match(refused.stderr, /retention: "limits" → "workqueue"\)\n.*stream_A\.json/);
    assert.equal((await run("stream", "backup", "A", story.path("now"))).code, 0);
    const settings = ["--config", story.path("all/stream_A.json"), "--if-exists", "replace"];
    const replaced = await run("stream", "restore", story.path("now"), ...settings);
    assert.equal(replaced.code, 0, replaced.stderr);
    assert.equal((await session.api.streamInfo("A")).state.messages, 1);
    assert.match((await run(...update)).stdout, /unchanged {2}A \(1 message\)/);

    const old = await run("account", "restore", story.path("all"), "--if-exists", "replace");
    assert.equal(old.code, 0, old.stderr);
    assert.equal((await session.api.streamInfo("A")).state.messages, 0);
  });
});
