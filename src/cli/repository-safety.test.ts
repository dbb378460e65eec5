import assert from "node:assert/strict";
import { readdir, writeFile } from "node:fs/promises";
import { dirname } from "node:path";
import { describe, it } from "node:test";
import { pasteIntoShell, runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { isSafetyName } from "../archive/safety-name.ts";
import { heldSnapshots } from "../repository/retention/holds.ts";

describe("relight restore --if-exists replace", () => {
  it("puts no safety backup into the repository, even if it runs there", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { address } = story.store;
    await story.server.fill("ORDERS", 1);
    await story.backUp();
    const args = ["restore", "latest", "-r", ".", "-s", story.server.server.url, "--if-exists", "replace"];
    const before = process.cwd();
    process.chdir(address);
    const { code, stderr } = await runRelight(story.server.directory, args).finally(() => process.chdir(before));
    assert.equal(code, 0, stderr);
    assert.deepEqual((await readdir(address)).filter(isSafetyName), []);
    assert.equal((await readdir(dirname(address))).filter(isSafetyName).length, 1);
  });

  it("takes a held snapshot on request, and where it cannot write a directory", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server, repository } = story;
    await server.session.api.createStream({ name: "ORDERS", subjects: ["ORDERS.>"] });
    await story.publish("ORDERS", 20);
    await story.backUp();
    await writeFile(server.path("file"), "");
    const place = ["-r", story.store.address, "-s", server.server.url];
    const messages = async (): Promise<number> => (await server.session.api.streamInfo("ORDERS")).state.messages;
    for (const flags of [["--safety-snapshot"], ["--safety-dir", server.path("file/below")]]) {
      await story.publish("ORDERS", 30 - (await messages()));
      const args = ["restore", "latest", "--if-exists", "replace", ...flags, ...place];
      const { code, stdout, stderr } = await startRelight(server.directory, args).ended;
      assert.equal(code, 0, stderr);
      // The second time, "latest" is still the backup, and not the first safety snapshot.
      assert.equal(await messages(), 20);
      const [, snapshot = ""] = /Saved the previous state as snapshot (\S+)/.exec(stdout) ?? [];
      assert.ok((await heldSnapshots(repository)).has(snapshot), stdout);

      await server.session.api.deleteStream("ORDERS");
      const [, command = ""] = /recover the stream with:\n +(.*)/.exec(stderr) ?? [];
      const back = await pasteIntoShell(server.directory, command, {});
      assert.equal(back.code, 0, back.stderr);
      assert.equal(await messages(), 30);
    }
  });
});
