import assert from "node:assert/strict";
import { readdirSync, watch } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { proveArchive } from "../../src/archive/prove-archive.ts";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupAccount } from "../../src/backup/account/backup-account.ts";
import { fillAccount, smallStream } from "../support/fill-account.ts";
import { startRelight } from "../support/relight-process.ts";
import { StoryServer } from "../support/story-server.ts";
import { isLong, testedCases } from "../support/tested-versions.ts";

const tool = "relight test";
const streams = 150;
/** Runs are killed after so many changes of the directory. */
const moments = isLong ? [1, 40, 130, 300, 450] : [40, 300];
const visible = (directory: string): string[] => readdirSync(directory).filter((name) => !name.startsWith("."));

/** Checks that every directory with the name of a stream has a complete backup. */
async function assertWhole(directory: string): Promise<number> {
  const names = visible(directory);
  for (const name of names) {
    const [stored] = await readBackup(join(directory, name));
    assert.ok(stored?.manifest, name);
    const { facts } = await proveArchive(stored, {});
    assert.equal(facts.messages, Number(name.slice(-5)) % 10 === 9 ? 0 : 10, name);
  }
  return names.length;
}

describe("an account of many small streams", () => {
  let story: StoryServer;
  before(async () => {
    story = await StoryServer.start("2.15");
    await fillAccount(story.nc, { to: streams });
  });
  after(() => story[Symbol.asyncDispose]());

  it("is backed up completely, with the same reports as for single streams", async () => {
    const directory = story.path("whole");
    const { results } = await backupAccount(story.session, { directory, tool });
    assert.equal(results.filter(({ status }) => status === "backed-up").length, streams);
    assert.equal(await assertWhole(directory), streams);
    const [stored] = await readBackup(join(directory, smallStream(0)));
    assert.deepEqual(
      stored?.manifest?.consumers.map(({ name, archived }) => [name, archived]),
      [["reader", "exact"]],
    );
    assert.deepEqual(stored?.manifest?.moved, []);
  });

  for (const flags of testedCases<readonly string[]>([[]], ["--force"])) {
    it(`killed at any moment${flags.length > 0 ? ", with --force" : ""}, leaves only complete backups, and the next run removes the rest`, async () => {
      let killed = 0;
      let partly = 0;
      for (const changes of moments) {
        const directory = story.path(`killed-${changes}`);
        if (flags.length > 0) await backupAccount(story.session, { directory, tool });
        const args = ["account", "backup", directory, ...flags, "--server", story.server.url, "--no-progress"];
        const { child, ended } = startRelight(story.directory, args);
        let seen = 0;
        const count = (): void => {
          if (++seen >= changes) child.kill("SIGKILL");
        };
        const watchers = [watch(story.directory, () => follow())];
        const follow = (): void => {
          if (watchers.length > 1 || !readdirSync(story.directory).includes(`killed-${changes}`)) return;
          watchers.push(watch(directory, count));
        };
        follow();
        const { signal } = await ended;
        for (const watcher of watchers) watcher.close();
        if (signal === "SIGKILL") killed++;
        const whole = await assertWhole(directory);
        if (whole > 0 && whole < streams) partly++;
        await backupAccount(story.session, { directory, force: true, tool });
        assert.equal(readdirSync(directory).length, streams, "nothing hidden is left");
        assert.equal(await assertWhole(directory), streams);
        await rm(directory, { recursive: true });
      }
      assert.ok(killed > moments.length / 2, `killed ${killed} times`);
      if (flags.length === 0) assert.ok(partly > 0, "no run was killed with a part of the streams done");
    });
  }
});
