import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { runRelight, startRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { listLog } from "../repository/log/log-names.ts";
import { Repository } from "../repository/repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

describe("a rotation of keys beside running backups", () => {
  for (const kind of ["follower", "agent"]) {
    it(`leaves the ${kind} nothing that the old keys can read`, async () => {
      await using story = await StoryServer.start("2.15");
      await story.fill("ORDERS", 1);
      const address = story.path("repository");
      const file = story.path("password");
      const store = new DiskStore(address);
      const flags = ["-r", address, "--password-file", file];
      const run = async (...args: readonly string[]): Promise<void> => {
        const { code, stderr } = await runRelight(story.directory, [...args, ...flags]);
        assert.equal(code, 0, stderr);
      };
      writeFileSync(file, "old");
      await run("init");
      const thief = await Repository.open(store, { password: "old" });
      const settings = [`server: ${story.server.url}`, `repository: ${address}`, `password_file: ${file}`];
      const more = ["listen: 127.0.0.1:0", "drill: false", "rpo: 5s"];
      await using agent =
        kind === "agent"
          ? new AgentProcess(story.directory, story.path("relight.yaml"), [...settings, ...more])
          : undefined;
      const follower = agent
        ? undefined
        : startRelight(story.directory, ["backup", "--follow", "-s", story.server.url, ...flags]);
      using _stop = { [Symbol.dispose]: () => void follower?.child.kill("SIGKILL") };
      const nextObject = async () => {
        const before = new Set((await listLog(store)).objects.map(({ name }) => name));
        return await eventually(async () => {
          await story.fill("ORDERS", 1);
          return (await listLog(store)).objects.findLast(({ name }) => !before.has(name)) ?? assert.fail("nothing new");
        });
      };
      await thief.log.changesIn(await nextObject());

      await run("key", "rotate");
      await assert.rejects(thief.log.changesIn(await nextObject()), { code: "WRONG_KEY" });

      const second = await Repository.open(store, { password: "old" });
      const before = story.path("before");
      const next = story.path("next");
      writeFileSync(before, "old");
      writeFileSync(next, "new");
      writeFileSync(file, "new");
      const rotate = ["key", "rotate", "-r", address, "--password-file", before, "--new-password-file", next];
      assert.equal((await runRelight(story.directory, rotate)).code, 0);
      if (follower) {
        await story.fill("ORDERS", 1);
        assert.equal((await follower.ended).code, 12);
      } else await assert.rejects(second.log.changesIn(await nextObject()), { code: "WRONG_KEY" });
    });
  }
});
