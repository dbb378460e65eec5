import assert from "node:assert/strict";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { fileURLToPath } from "node:url";
import { eventually } from "../../test/support/eventually.ts";
import { lastBackup } from "../../test/support/grown-repository.ts";
import { startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";

it("an agent backs up, drills and serves its page after an upgrade has removed its files", async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  const installed = server.path("installed");
  for (const path of ["bin", "dist/program", "dist/ui", "package.json"])
    cpSync(fileURLToPath(new URL(`../../${path}`, import.meta.url)), join(installed, path), { recursive: true });
  const file = server.path("relight.yaml");
  const settings = [`server: ${server.server.url}`, "repository: repository", "listen: 0", "backup: {every: 2s}"];
  writeFileSync(file, [...settings, "drill: {every: never}"].join("\n"));
  const agent = startRelight(
    server.directory,
    ["agent", "--agent-config", file, "--json"],
    join(installed, "bin", "relight.js"),
  );
  let said = "";
  agent.child.stdout?.on("data", (text: string) => {
    said += text;
  });
  try {
    await eventually(() => assert.match(said, /"type":"working"/));
    rmSync(installed, { recursive: true });
    const page = await fetch(/http:\/\/127\.0\.0\.1:\d+/.exec(said)?.[0] ?? assert.fail(said));
    assert.match(await page.text(), /<html/);
    // So much needs the workers that compress.
    await server.fill("LARGE", 20);
    await eventually(async () => assert.equal((await lastBackup(story.repository, "LARGE")).entry.messages, 20 * 64));
    writeFileSync(file, [...settings, "drill: {every: 7d}"].join("\n"));
    agent.child.kill("SIGHUP");
    await eventually(() => assert.match(said, /"type":"drill".*drill passed/));
    assert.doesNotMatch(said, /ENOENT|Cannot find/);
  } finally {
    agent.child.kill();
    await agent.ended;
  }
});
