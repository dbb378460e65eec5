import assert from "node:assert/strict";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { releasedSample } from "../../../test/support/released-samples.ts";
import { Repository } from "../../repository/repository.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { repositoryStats } from "../inspect/repository-stats.ts";
import { copySnapshots } from "./copy-snapshots.ts";

for (const policy of ["whole", "per-stream"]) {
  it(`RT-29: a repository that fa5bb589 pruned after two restarts verifies and copies (${policy})`, async (context) => {
    const directory = await mkdtemp(join(tmpdir(), "relight-pruned-pins-"));
    context.after(() => rm(directory, { recursive: true }));
    await cp(releasedSample(`pruned-pins/${policy}`), directory, { recursive: true });
    const open = (name: string): Promise<Repository> => Repository.open(new DiskStore(join(directory, name)), {});
    const source = await open("repository");
    assert.deepEqual((await verifyRepository(source, { share: 1 })).damages, []);
    assert.equal((await repositoryStats(source)).streams.length, 2);
    for (let step = 0; step < 2; step++) await pruneRepository(source, { graceMs: 0 });

    // The sample's copy last ran before the restarts.
    for (const target of [await open("copy"), await Repository.init(new MemoryStore(), undefined)]) {
      const { results } = await copySnapshots(await open("repository"), target, { tool: "" });
      assert.deepEqual(
        results.map(({ status }) => status),
        ["copied", "copied"],
      );
      assert.deepEqual((await verifyRepository(target, { share: 1 })).damages, []);
      const { entries } = await readLastBackups(target);
      const counts = Object.fromEntries([...entries.values()].map(({ stream, messages }) => [stream, messages]));
      assert.deepEqual(counts, { ORDERS: 5, SESSIONS: 60 });
    }
  });
}
