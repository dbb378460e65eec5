import assert from "node:assert/strict";
import { mock, test } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { exactEntries } from "../../repository/snapshots/latest-entries.ts";
import { writeRelease } from "../../repository/snapshots/releases.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { backupsBeforeLosses } from "../../repository/snapshots/stream-record.ts";
import { backupToRepository, type RepositoryBackupOptions } from "./backup-to-repository.ts";
import { OverlappingRuns } from "./overlapping-runs.ts";

type Options = Partial<RepositoryBackupOptions>;
/** A slow run waits before its first request, or before it writes its snapshot. */
type Delay = "STREAM.LIST" | "commit";

/** Starts a backup, and holds it until the returned function is called. That returns its findings. */
async function startSlowBackup(scene: BackupScene, delay: Delay, options: Options = {}) {
  const [held, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const hold = (): Promise<void> => {
    held.resolve();
    return released.promise;
  };
  const repository = scene.repository.through(scene.store);
  if (delay === "commit") {
    const write = repository.writeSnapshot.bind(repository);
    repository.writeSnapshot = (snapshot) => hold().then(() => write(snapshot));
  }
  scene.server.onRequest = async (subject) => {
    const hasBegun = (await scene.store.list("")).some(({ name }) => name.includes("pending"));
    if (!subject.startsWith(delay) || !hasBegun) return;
    scene.server.onRequest = () => undefined;
    await hold();
  };
  scene.wait();
  const backup = backupToRepository(repository, scene.sessions, { tool: "test", allowEmpty: true, ...options });
  await Promise.race([held.promise, backup.then(() => assert.fail("the backup was not delayed"))]);
  scene.wait();
  return async (): Promise<readonly string[]> => {
    scene.wait();
    released.resolve();
    const { snapshot } = await backup;
    scene.wait();
    return snapshot.unexpected.map(({ code }) => code);
  };
}

/** The number of messages in the latest backup of S, and in the backup before each open loss, newest first. */
async function readState({ repository, store }: BackupScene) {
  const uncached = repository.through(store);
  const entry = (await exactEntries(uncached)).get("APP/S")!;
  const pins = backupsBeforeLosses(entry, await uncached.readRecord(entry.record));
  const lost = await Array.fromAsync(pins, async ({ record }) => (await uncached.readRecord(record)).live.count);
  const described = new Set(entry.losses?.map(({ backupAt }) => backupAt));
  assert.deepEqual(
    pins.filter(({ takenAt }) => !described.has(takenAt)),
    [],
    "each loss has a record",
  );
  return { latest: entry.vanishedAt ? `${entry.messages}, deleted` : entry.messages, lost };
}

/** The result must show at once, and must survive the next backup, which has nothing new to report. */
async function assertState(scene: BackupScene, expected: Awaited<ReturnType<typeof readState>>): Promise<void> {
  assert.deepEqual(await readState(scene), expected);
  assert.deepEqual(await scene.backUp(), []);
  assert.deepEqual(await readState(scene), expected);
}

const accidents: Readonly<Record<string, (scene: BackupScene) => void>> = {
  purge: ({ server }) => {
    server.purge("S");
    server.publish("S", 10);
  },
  recreation: ({ server }) => server.create("S"),
};

for (const [name, strike] of Object.entries(accidents)) {
  for (const delay of ["STREAM.LIST", "commit"] as const) {
    /** One run stores the new messages, and the other one sees the accident. */
    const overlap = async (scene: BackupScene, options: Options = {}): Promise<void> => {
      if (delay === "commit") scene.server.publish("S", 30);
      const finish = await startSlowBackup(scene, delay, options);
      if (delay !== "commit") {
        scene.server.publish("S", 30);
        await scene.backUp();
      }
      strike(scene);
      if (delay === "commit") await scene.backUp();
      await finish();
    };

    test(`a ${name} follows the later of two backups, if one waits at ${delay}`, async () => {
      using scene = await BackupScene.start();
      await overlap(scene);
      await assertState(scene, { latest: 10, lost: [40] });
    });

    test(`a repeated ${name} is two losses, if a backup waits at ${delay}`, async () => {
      using scene = await BackupScene.start();
      scene.wait();
      scene.server.publish("S", 90);
      await scene.backUp();
      strike(scene);
      await overlap(scene);
      await assertState(scene, { latest: 10, lost: [40, 100] });
    });

    test(`a shard's run that waits at ${delay} is compared with an unsharded one after a ${name}`, async () => {
      using scene = await BackupScene.start();
      const index = [0, 1].find((index) => isInShard({ account: "APP", stream: "S" }, { index, count: 2 }))!;
      await overlap(scene, { shard: { index, count: 2 } });
      await assertState(scene, { latest: 10, lost: [40] });
    });
  }
}

test("a rollback to the common backup is found on the server by the next run", async () => {
  using scene = await BackupScene.start();
  const before = structuredClone(scene.server.stream("S"));
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.streams.set("S", before);
  await scene.backUp();
  await finish();
  assert.deepEqual(await scene.backUp(), ["APP/S went-back"]);
  await assertState(scene, { latest: 10, lost: [40] });
});

test("a rollback between two backups is found after new messages have reused the sequences", async () => {
  using scene = await BackupScene.start();
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.stream("S").messages.splice(10);
  scene.server.stream("S").lastSequence = 10;
  scene.server.publish("S", 50, "other");
  assert.deepEqual(await scene.backUp(), []);
  assert.deepEqual(await finish(), ["went-back"]);
  await assertState(scene, { latest: 60, lost: [40] });
});

test("the next run joins the backups of a run that died after its commit", async () => {
  using scene = await BackupScene.start();
  const finish = await startSlowBackup(scene, "STREAM.LIST");
  scene.server.publish("S", 30);
  await scene.backUp();
  scene.server.create("S");
  mock.method(OverlappingRuns.prototype, "joinAfter", async () => undefined, { times: 1 });
  await finish();
  await scene.backUp();
  await assertState(scene, { latest: 10, lost: [40] });
});

test("a deletion follows the backup of a run that commits after it was reported", async () => {
  using scene = await BackupScene.start();
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.streams.delete("S");
  assert.deepEqual(await scene.backUp(), ["APP/S vanished"]);
  await finish();
  await assertState(scene, { latest: "40, deleted", lost: [] });
});

test("a deletion that only a slow run has seen follows the other run's backup", async () => {
  using scene = await BackupScene.start();
  const finish = await startSlowBackup(scene, "STREAM.LIST");
  scene.server.publish("S", 30);
  await scene.backUp();
  scene.server.streams.delete("S");
  await finish();
  await assertState(scene, { latest: "40, deleted", lost: [] });
});

test("a slow run over another stream does not drop a deletion", async () => {
  using scene = await BackupScene.start({ S: {}, OTHER: {} });
  const finish = await startSlowBackup(scene, "STREAM.LIST", { streams: ["OTHER"] });
  scene.server.streams.delete("S");
  await scene.backUp();
  await finish();
  await assertState(scene, { latest: "10, deleted", lost: [] });
});

for (const delay of ["STREAM.LIST", "commit"] as const) {
  test(`new messages are no loss, if a backup waits at ${delay}`, async () => {
    using scene = await BackupScene.start();
    scene.server.publish("S", 5);
    const finish = await startSlowBackup(scene, delay);
    scene.server.publish("S", 5);
    await scene.backUp();
    scene.server.publish("S", 5);
    assert.deepEqual(await finish(), []);
    assert.deepEqual(await readState(scene), { latest: delay === "commit" ? 20 : 25, lost: [] });
  });
}

test("an expected purge between two backups is no loss", async () => {
  using scene = await BackupScene.start();
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit", { expectPurges: ["S"] });
  scene.server.purge("S");
  await scene.backUp({ expectPurges: ["S"] });
  assert.deepEqual(await finish(), []);
  await assertState(scene, { latest: 0, lost: [] });
});

test("a slow run does not reopen a released loss", async () => {
  using scene = await BackupScene.start();
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.purge("S");
  await scene.backUp();
  await writeRelease(scene.repository, { account: "APP", stream: "S", until: scene.entry().takenAt });
  assert.deepEqual(await finish(), []);
  await assertState(scene, { latest: 0, lost: [] });
});

test("a queue's purge follows the backup of a run that commits after it was reported", async () => {
  using scene = await BackupScene.start({ S: { retention: "workqueue" } });
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.purge("S");
  await scene.recordEvent("purge", { messages: 40 });
  assert.deepEqual(await scene.backUp(), ["APP/S messages-lost"]);
  await finish();
  await assertState(scene, { latest: 0, lost: [40] });
});

test("a purge follows a slow run's backup although two others have seen the stream since", async () => {
  using scene = await BackupScene.start();
  scene.server.publish("S", 30);
  const finish = await startSlowBackup(scene, "commit");
  scene.server.purge("S");
  await scene.backUp();
  scene.server.publish("S", 5);
  await scene.backUp();
  await finish();
  await assertState(scene, { latest: 5, lost: [40] });
});

test("the deletion of a stream is reported if only the slower of two runs has backed it up", async () => {
  using scene = await BackupScene.start();
  scene.server.create("NEW");
  const finish = await startSlowBackup(scene, "commit");
  scene.server.streams.delete("NEW");
  await scene.backUp();
  await finish();
  assert.deepEqual(await scene.backUp(), ["APP/NEW vanished"]);
  assert.equal(scene.entry("NEW").messages, 10);
});
