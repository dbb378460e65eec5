import assert from "node:assert/strict";
import { utimes } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { runRelight } from "../../test/support/relight-process.ts";
import { writeEmptyBackups } from "../../test/support/restore-targets.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { Repository } from "../repository/repository.ts";
import { forgetSnapshots } from "../repository/retention/forget.ts";
import { readPruneNotes } from "../repository/runs/prune-notes.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { dayMs } from "../time/duration.ts";

/** A repository with one used and one unused pack. */
async function createRepository(directory: string) {
  const store = new DiskStore(join(directory, "repository"));
  const repository = await Repository.init(store, undefined);
  for (const age of [300, 200]) await writeEmptyBackups(repository, { "APP/S": {} }, age);
  await forgetSnapshots(repository, { last: 1 });

  async function countPacksAfter(line: string): Promise<number> {
    const { code, stderr } = await runRelight(directory, [...line.split(" "), "-r", store.address]);
    assert.equal(code, 0, stderr);
    return (await store.list("packs/")).length;
  }
  async function backdatePruneNotes(days: number): Promise<void> {
    const time = new Date(Date.now() - days * dayMs);
    for (const { name } of await readPruneNotes(repository)) await utimes(join(store.address, name), time, time);
  }
  return { countPacksAfter, backdatePruneNotes };
}

for (const command of ["prune", "forget --keep-last 1 --prune"]) {
  describe(`the grace period of ${command}`, () => {
    it("is shortened only by an explicit --grace, and not in a dry run", () =>
      inTemporaryDirectory(async (directory) => {
        const { countPacksAfter, backdatePruneNotes } = await createRepository(directory);
        assert.equal(await countPacksAfter(`${command} --grace 7d`), 2);
        await backdatePruneNotes(2);
        assert.equal(await countPacksAfter(`${command} --grace 0 --dry-run`), 2);
        assert.equal(await countPacksAfter(command), 2);
        assert.equal(await countPacksAfter(`${command} --grace 24h`), 1);
      }));

    it("is one day by default, and forget without --prune deletes no pack after it", () =>
      inTemporaryDirectory(async (directory) => {
        const { countPacksAfter, backdatePruneNotes } = await createRepository(directory);
        assert.equal(await countPacksAfter(command), 2);
        await backdatePruneNotes(0.9);
        assert.equal(await countPacksAfter(command), 2);
        await backdatePruneNotes(1.1);
        assert.equal(await countPacksAfter("forget --keep-last 1"), 2);
        assert.equal(await countPacksAfter(command), 1);
      }));
  });
}
