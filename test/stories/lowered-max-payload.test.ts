import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupToRepository } from "../../src/backup/repository/backup-to-repository.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { Repository } from "../../src/repository/repository.ts";
import { observeTarget } from "../../src/restore/plan/observe-target.ts";
import { prepareRestore } from "../../src/restore/plan/prepare-restore.ts";
import type { BackupSource } from "../../src/source/backup-source.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { repositorySources } from "../../src/source/repository-source.ts";
import { eventually } from "../support/eventually.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { Following, stateOf } from "../support/following.ts";
import { MemoryStore } from "../support/memory-store.ts";
import { StoryServer } from "../support/story-server.ts";
import { createStream } from "../support/stream-setup.ts";
import { testedVersions } from "../support/tested-versions.ts";

const tool = "relight test";

for (const version of testedVersions(["2.12"], "2.10", "2.15")) {
  describe(`a message above the max_payload of nats-server ${version}`, () => {
    it("is announced by a restore's plan, and backed up and followed afterwards", async () => {
      await using origin = await StoryServer.start(version, { maxPayload: 4 * 1024 * 1024 });
      await using target = await StoryServer.start(version);
      await createStream(origin.nc, { name: "S", subjects: ["s"] });
      for (const bytes of [1, 3_000_000, 1, 1])
        await origin.nc.request("s", new Uint8Array(bytes), { timeout: 30_000 });
      const backUp = async ({ session }: StoryServer): Promise<readonly BackupSource[]> => {
        const repository = await Repository.init(new MemoryStore(), undefined);
        await backupToRepository(repository, session, { tool });
        return repositorySources(repository, [await stateOf(repository, "S")]);
      };
      await backupStream(origin.session, { stream: "S", directory: origin.path("S"), tool });
      const sources = directorySources(await readBackup(origin.path("S")));
      const warningsOn = async ({ session }: StoryServer, source: BackupSource): Promise<string> => {
        const { plan } = prepareRestore(source, await source.describe(), await observeTarget(session), {
          ifExists: "fail",
        });
        return plan.warnings.join();
      };
      for (const source of [...sources, ...(await backUp(origin))]) {
        assert.match(
          await warningsOn(target, source),
          /^some messages of stream "S" \(up to 3,000,00\d bytes\) (may )?exceed .*max_payload of 1,048,576/,
        );
        assert.doesNotMatch(await warningsOn(origin, source), /max_payload/);
      }

      await restoreStreams(target.session, { sources, ifExists: "fail", tool });
      const [again] = await backUp(target);
      const description = await again?.describe();
      assert.deepEqual([description?.facts.messages, description?.largestStored], [4, 3_000_001]);

      // A source is the only way in which such a message reaches a stream that is being followed.
      await createStream(target.nc, { name: "C", subjects: ["c"] });
      await using following = await Following.start(
        await Repository.init(new MemoryStore(), undefined),
        target.session,
      );
      await target.session.api.request("STREAM.UPDATE.C", { name: "C", subjects: ["c"], sources: [{ name: "S" }] });
      await eventually(async () => assert.equal((await target.session.api.streamInfo("C")).state.messages, 4));
      await following.caughtUp("C");
    });
  });
}
