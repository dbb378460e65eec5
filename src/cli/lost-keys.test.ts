import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { newKeyPair } from "../repository/packs/keys.ts";

describe("a repository whose key is lost", () => {
  it("when a key is lost, the repository says which keys it takes, and a second key opens it", async () => {
    await using story = await StoryServer.start("2.15");
    await story.fill("ORDERS", 1);
    const place = ["-r", story.path("repository")];
    const relight = async (code: number, ...args: readonly string[]): Promise<string> => {
      const ended = await runRelight(story.directory, args);
      assert.equal(ended.code, code, `${args.join(" ")}: ${ended.stdout}${ended.stderr}`);
      return ended.stdout + ended.stderr;
    };
    const keys = await Promise.all([newKeyPair(), newKeyPair(), newKeyPair()]);
    for (const [index, { identity }] of keys.entries())
      await writeFile(story.path(`key-${index}`), `\ufeff${identity}\r\n`, index === 1 ? "utf16le" : "utf8");
    const [own, safe] = keys.map(({ recipient }) => recipient);
    const identity = (index: number): readonly string[] => ["--identity", story.path(`key-${index}`)];

    // A recipient whom nobody could be is refused before anything is made.
    assert.match(await relight(2, "init", ...place, "--recipient", `${own}x`), /not a valid age public key/);
    await relight(0, "init", ...place, "--recipient", String(own), "--recipient", String(safe));
    await relight(0, "backup", ...place, ...identity(0), "-s", story.server.url);
    assert.match(await relight(12, "snapshots", ...place), /requires an age key\n.*--identity/);
    assert.match(await relight(12, "snapshots", ...place, ...identity(2)), /wrong age key for /);
    await relight(0, "restore", "latest", "ORDERS", "--as", "COPY", ...place, ...identity(1), "-s", story.server.url);
    assert.equal((await story.session.api.streamInfo("COPY")).state.messages, 64);
  });
});
