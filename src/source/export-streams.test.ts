import assert from "node:assert/strict";
import { readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import { MergeScene } from "../../test/support/memory-jetstream/merge-scene.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { type ExportRequest, exportStreams } from "./export-streams.ts";
import { plainState } from "./stream-state.ts";

it("an export replaces a directory only with force, only if it is a backup, and not in a dry run", async () => {
  const scene = new MergeScene();
  scene.publish(1);
  const states = [plainState(await scene.backUp())];
  await inTemporaryDirectory(async (directory) => {
    const run = (options: Partial<ExportRequest>) =>
      exportStreams({}, scene.repository, { states, directory, ...options });
    const target = join(directory, "ORDERS");
    const isUntouched = async () => (await readdir(target)).includes("backup.json.old");
    await run({});
    await writeFile(join(target, "backup.json.old"), "");
    for (const dryRun of [true, false]) await assert.rejects(run({ dryRun }), { code: "BACKUP_EXISTS" });
    await run({ force: true, dryRun: true });
    assert.ok(await isUntouched());
    await run({ force: true });
    assert.ok(!(await isUntouched()));

    await writeFile(join(target, "backup.json.old"), "");
    await rm(join(target, "backup.json"));
    await assert.rejects(run({ force: true }), { code: "BACKUP_EXISTS" });
    assert.ok(await isUntouched());
  });
});
