import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryCluster } from "../../test/support/story-cluster.ts";
import { purgeStream } from "../../test/support/stream-setup.ts";
import { mergeOf, UndoScene } from "../../test/support/undo-scene.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";

const configs = {
  PLAIN: {},
  AGE: { max_age: 3_600e9 },
  FULL: { max_msgs: 400 },
  BYTES: { max_bytes: 20_000 },
  MEMORY: { storage: "memory" },
};

for (const [version, isCluster] of [
  ["2.10", false],
  ["2.15", false],
  ["2.14", true],
] as const) {
  it(`RP-83: backups without a pause report nothing of a merge on ${isCluster ? "a cluster of " : ""}${version}`, async () => {
    await using story = await RepositoryStory.start(version, { encrypted: false });
    await using cluster = isCluster ? await StoryCluster.start(version) : undefined;
    const { session } = cluster ?? story.server;
    for (const [kind, config] of Object.entries(configs)) {
      for (const accident of ["PURGED", "ANEW"]) {
        const name = `${kind}_${accident}`;
        const repository = await story.init(new DiskStore(story.server.path(name)));
        const scene = await new UndoScene(name, session, repository).create(config);
        await scene.publish(300);
        await scene.backUp();
        await (accident === "ANEW" ? scene.createAgain(config) : purgeStream(scene.nc, name));
        await scene.publish(10);
        await scene.backUp();
        const stopPublishing = scene.keepPublishing();
        const reported: string[] = [];
        const backUp = async (): Promise<number> => {
          const options = { tool: "test", streams: [name] };
          const { snapshot, losses, blocked } = await backupToRepository(repository, session, options);
          reported.push(...[...snapshot.unexpected, ...blocked].map((one) => JSON.stringify(one)));
          return losses.length;
        };
        const undoing = scene.undo();
        const ended = undoing.then(
          () => true,
          () => true,
        );
        try {
          while (!(await Promise.race([ended, sleep(1, false)]))) await backUp();
          mergeOf(await undoing);
          await sleep(300);
          assert.deepEqual([await backUp(), await backUp(), reported], [0, 0, []], name);
        } finally {
          await stopPublishing();
        }
        await session.api.deleteStream(name);
      }
    }
  });
}
