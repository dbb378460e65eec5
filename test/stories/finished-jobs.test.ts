import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { readBackup } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { RepositoryJournal } from "../../src/restore/journal/repository-journal.ts";
import { mergePlanLines, mergeResultLines } from "../../src/restore/merge/report/merge-report.ts";
import { block } from "../../src/restore/merge/report/plan-lines.ts";
import { blockPublishers } from "../../src/restore/swap/block-publishers.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { repositorySources } from "../../src/source/repository-source.ts";
import { selectStreams } from "../../src/source/select-streams.ts";
import { describePlan } from "../../src/web/server/changes/restore-steps.ts";
import { fetchMessages } from "../support/pull.ts";
import { RepositoryStory } from "../support/repository-story.ts";
import { createConsumer, purgeStream } from "../support/stream-setup.ts";
import { widens } from "../support/tested-versions.ts";
import { mergeOf, UndoScene } from "../support/undo-scene.ts";

describe("an undo and the jobs that were finished since the accident", () => {
  let story: RepositoryStory;
  before(async () => {
    story = await RepositoryStory.start("2.15");
  });
  after(() => story[Symbol.asyncDispose]());

  const sceneOf = async (name: string): Promise<UndoScene> =>
    await new UndoScene(name, story.server.session, await story.init(new DiskStore(story.server.path(name)))).create();

  it("MG-07: brings back no job that the new queue has finished since the backup that found the loss", async () => {
    const scene = await sceneOf("QUEUE");
    const createQueue = async (): Promise<void> => {
      await scene.createAgain({ retention: "workqueue" });
      await createConsumer(scene.nc, "QUEUE", { durable_name: "worker" });
    };
    await createQueue();
    const old = await scene.publish(20);
    await scene.backUp();
    await createQueue();
    const newer = await scene.publish(10);
    await scene.backUp();
    await scene.consume("worker", 6);
    assert.equal(mergeOf(await scene.mergeLatest()).returning.messages, 20);
    assert.deepEqual(await scene.consumeAll("worker", 24), [...newer.slice(6), ...old]);
    assert.equal((await scene.mergeLatest()).status, "skipped");
  });

  it("MG-51, MG-53: runs none again, unless a late acknowledgement could cost a job, and says so", async () => {
    const scene = await sceneOf("JOBS");
    const addWorkers = async (): Promise<void> => {
      for (const durable_name of ["idle", "busy"])
        await createConsumer(scene.nc, "JOBS", { durable_name, max_deliver: 3, ack_wait: 30 * 86_400e9 });
    };
    await addWorkers();
    const old = await scene.publish(6);
    await scene.backUp();
    await scene.createAgain();
    await addWorkers();
    const newer = await scene.publish(3);
    for (const name of ["idle", "busy"]) await scene.consume(name, 3);
    const { plan } = await scene.undo({ dryRun: true });
    const planned = block(mergePlanLines(plan ?? assert.fail(), plan?.merge ?? assert.fail()));
    assert.match(planned, /Restored messages will arrive after newer messages.*--keep-order/s);
    assert.match(
      describePlan(plan ?? assert.fail(), "").warnings.join("\n"),
      /"busy".* Restored messages will arrive after newer messages\./,
    );
    assert.doesNotMatch(planned, /will be redelivered/);

    const last = await scene.publish(1);
    await scene.consume("idle", 1);
    const inFlight = await fetchMessages(scene.nc, "JOBS", "busy", 1);
    const result = await scene.undo({ append: false });
    for (const { reply } of inFlight) scene.nc.publish(reply, "+ACK");
    const said = block(mergeResultLines(result.status === "restored" ? result.done : assert.fail(), mergeOf(result)));
    assert.match(
      said,
      /"busy" was rewound, so 3 messages will be redelivered.*"idle" will receive 6 restored messages after/s,
    );
    assert.deepEqual(await scene.consumeAll("idle", 6), old);
    assert.deepEqual(await scene.consumeAll("busy", 10), [...old, ...newer, ...last]);
  });

  it("reports a queue's purge since the last backup after a swap that saves into a directory", async () => {
    const scene = await sceneOf("PURGED");
    await scene.createAgain({ retention: "workqueue" });
    await createConsumer(scene.nc, "PURGED", { durable_name: "worker" });
    await scene.publish(5);
    const directory = story.server.path("purged-backup");
    await backupStream(scene.session, { stream: "PURGED", directory, tool: "test" });
    await scene.consume("worker", 5);
    await scene.publish(14);
    await scene.backUp();
    await purgeStream(scene.nc, "PURGED");
    await scene.publish(2);
    await scene.consume("worker", 1);
    const sources = directorySources(await readBackup(directory));
    const options = { sources, repository: undefined, recordIn: scene.repository, evenIfConsumed: true };
    const result = await scene.mergeLatest(options);
    assert.equal(mergeOf(result).way, "swap");
    assert.deepEqual(
      result.lossReport?.onlyInBackup.map(({ count, isOpen }) => [count, isOpen]),
      [[14, true]],
    );
  });

  for (const accident of ["deletion", "purge"]) {
    it(`MG-59: counts appended jobs that an earlier backup restores again, after a ${accident}`, widens, async () => {
      const scene = await sceneOf(`after-${accident}`);
      const createQueue = async (): Promise<void> => {
        await scene.createAgain({ retention: "workqueue" });
        await createConsumer(scene.nc, scene.name, { durable_name: "worker" });
      };
      await createQueue();
      await scene.publish(4);
      await scene.backUp();
      const earlier = await selectStreams(scene.repository, { snapshot: "latest", streams: [scene.name] });
      await scene.publish(2);
      await scene.backUp();
      await (accident === "purge" ? purgeStream(scene.nc, scene.name) : createQueue());
      await scene.publish(1);
      await scene.undo({ append: true, evenIfConsumed: true });
      await scene.consumeAll("worker", 7);
      const sources = repositorySources(scene.repository, earlier);
      const { plan } = await scene.mergeLatest({ sources, evenIfConsumed: true, dryRun: true });
      assert.deepEqual([plan?.merge?.returning.messages, plan?.merge?.consumers[0]?.twice], [4, 4]);
    });
  }

  it("MG-54: keeps the order in the run that finishes a killed one", async () => {
    const scene = await sceneOf("TABLE");
    await createConsumer(scene.nc, "TABLE", { durable_name: "view" });
    const old = await scene.publish(4);
    await scene.backUp();
    await purgeStream(scene.nc, "TABLE");
    const newer = await scene.publish(2);
    await scene.consume("view", 2);
    // A killed merge leaves its note and the blocked stream.
    const info = await scene.session.api.streamInfo("TABLE");
    const journal = await RepositoryJournal.open(scene.repository, scene.session);
    await journal.begin([{ config: info.config, backups: [], keepOrder: true }]);
    await blockPublishers({}, scene.session, info);
    assert.equal(mergeOf(await scene.mergeLatest()).consumers[0]?.goesBack?.because, "keep-order");
    assert.deepEqual(await scene.consumeAll("view", 6), [...old, ...newer]);
  });
});
