import assert from "node:assert/strict";
import { mkdir, readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { startRelight } from "../../test/support/relight-process.ts";
import { StoryServer } from "../../test/support/story-server.ts";

it("no other user can read the files with messages, whatever the umask", {
  skip: process.platform === "win32",
}, async () => {
  await using story = await StoryServer.start("2.15");
  await story.fill("ORDERS", 1);
  const directory = story.path("written");
  await mkdir(directory);
  const server = `-s ${story.server.url}`;
  const commands = [
    "init --no-encryption -r repository",
    `backup -r repository ${server}`,
    `restore latest --if-exists replace --safety-dir safety -r repository ${server}`,
    "export-dir latest exported -r repository",
    `account backup account ${server}`,
    "archive convert account/ORDERS converted.tgz --to tgz",
  ];
  const umask = process.umask(0);
  try {
    for (const command of commands) {
      const { code, stderr } = await startRelight(story.directory, command.split(" "), undefined, {}, directory).ended;
      assert.equal(code, 0, `${command}\n${stderr}`);
    }
  } finally {
    process.umask(umask);
  }
  for (const name of await readdir(directory, { recursive: true })) {
    assert.equal((await stat(join(directory, name))).mode & 0o077, 0, name);
  }
});
