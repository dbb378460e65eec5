/** Directory backups of streams that change while they are read. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Client } from "../../../test/support/application-client.ts";
import { RawBucket, RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { inspectArchive, readMessages } from "../../../test/support/read-messages.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { LocalCluster } from "../../drill/servers/local-cluster.ts";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import { directorySources } from "../../source/directory-source.ts";
import { backupAccount } from "../account/backup-account.ts";
import { backupConfiguration } from "../account/backup-configuration.ts";
import { backupStream } from "./backup-stream.ts";

const tool = "relight test";
const names = Array.from({ length: 200 }, (_, index) => `name${index}`);

const randomValue = (bytes: number): string => randomBytes(bytes / 2).toString("hex");

/** Runs `work` while `write` is called again and again. */
async function whileWriting<Result>(write: () => Promise<unknown>, work: () => Promise<Result>): Promise<Result> {
  let isBusy = true;
  await write();
  const writing = (async () => {
    while (isBusy) await write();
  })();
  try {
    return await work();
  } finally {
    isBusy = false;
    await writing;
  }
}

async function replaceFromBackup(session: Session, stream: string, directory: string): Promise<void> {
  await session.api.deleteStream(stream);
  const sources = directorySources(await readBackup(directory));
  const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
  assert.equal(result?.status, "restored", JSON.stringify(result));
}

/** The server reads some megabytes ahead. With more than that, a small window makes it wait while keys are overwritten. */
const smallWindow = { chunkSize: 8 * 1024, windowSize: 16 * 1024 };

async function fillBucket(story: StoryServer, valueBytes: number, settings = {}) {
  const bucket = await RawBucket.create(story.nc, "B", settings);
  await bucket.putAll(Object.fromEntries(names.map((name) => [name, randomValue(valueBytes)])));
  // The gap in which a key can be missed may be a millisecond long, so the writes must not wait for each other.
  const overwrite = async (): Promise<void> => {
    for (let round = 0; round < 50; round++) {
      for (const name of names.slice(-20)) story.nc.publish(bucket.prefix + name, "new");
    }
    await bucket.put("name199", "new");
  };
  return { bucket, overwrite };
}

// 2.10 misses keys only while it sends its last block, so that has to be large: all values fit into one.
for (const [version, archiveName, valueBytes] of [
  ["2.10", "stream.tar.s2", 17_000],
  ["2.15", "stream.arc.s2", 40_000],
] as const) {
  describe(`a directory backup on nats-server ${version}`, () => {
    it("has one value of every key of a busy bucket, and its consumers, in the server's format", async () => {
      await using story = await StoryServer.start(version);
      const { bucket, overwrite } = await fillBucket(story, valueBytes);
      await createConsumer(story.nc, bucket.stream, { durable_name: "watcher" });
      const directory = story.path("backup");
      const { manifest } = await whileWriting(overwrite, () =>
        backupStream(story.session, { stream: bucket.stream, directory, tool, ...smallWindow }),
      );

      assert.deepEqual((await readdir(directory)).sort(), ["backup.json", "relight.json", archiveName]);
      const subjects = readMessages(await readFile(join(directory, archiveName))).map(({ subject }) => subject);
      assert.deepEqual(subjects.sort(), names.map((name) => bucket.prefix + name).sort());
      assert.deepEqual(
        manifest.content.consumers.map(({ name }) => name),
        ["watcher"],
      );
      await replaceFromBackup(story.session, bucket.stream, directory);
      assert.equal(Object.keys(await bucket.values()).length, names.length);
    });
  });
}

describe("a directory backup", () => {
  it("has a whole version of every object of a busy store", async () => {
    await using story = await StoryServer.start("2.15");
    const store = await RawObjectStore.create(story.nc, "files");
    const objects = names.slice(0, 40);
    const put = (some: readonly string[]): Promise<unknown> =>
      Promise.all(some.map((name) => store.put(name, randomValue(200_000), { chunkBytes: 100_000 })));
    const directory = story.path("backup");
    await put(objects);
    await whileWriting(
      () => put(objects.slice(-3)),
      () => backupStream(story.session, { stream: store.stream, directory, tool, ...smallWindow }),
    );
    await replaceFromBackup(story.session, store.stream, directory);
    assert.deepEqual(Object.keys(await store.contents()).sort(), objects.toSorted());
  });

  it("of an account has every key of a small bucket", async () => {
    await using story = await StoryServer.start("2.15");
    const { overwrite } = await fillBucket(story, 100);
    const { session } = await story.through();
    await whileWriting(overwrite, async () => {
      for (let run = 0; run < 6; run++) {
        const { results } = await backupAccount(session, { directory: story.path(`backup${run}`), tool });
        assert.ok(results[0]?.status === "backed-up", JSON.stringify(results));
        assert.equal(results[0].result.manifest.content.messages, names.length);
      }
    });
  });

  it("has every key of a busy bucket in memory, of which the server makes no snapshot", async () => {
    await using story = await StoryServer.start("2.10");
    // Without a free consumer slot, the messages are requested one by one, which is slow enough to miss some.
    const { bucket, overwrite } = await fillBucket(story, 100, { storage: "memory", max_consumers: 1 });
    await createConsumer(story.nc, bucket.stream, { durable_name: "watcher" });
    const { session } = await story.through({ delayMs: 15 });
    const { manifest } = await whileWriting(overwrite, () =>
      backupStream(session, { stream: bucket.stream, directory: story.path("backup"), tool }),
    );
    assert.equal(manifest.content.messages, names.length);
  });

  it("fails and leaves nothing if it cannot get the overwritten keys", async (test) => {
    await using story = await StoryServer.start("2.15");
    const { bucket, overwrite } = await fillBucket(story, 40_000);
    const { session } = await story.through();
    // As behind a leaf connection that carries snapshots, but not single messages of this size.
    const request = session.api.request.bind(session.api);
    test.mock.method(session.api, "request", (subject: string, body?: object, options?: object) =>
      /^CONSUMER\.CREATE|^STREAM\.MSG\.GET/.test(subject)
        ? Promise.reject(new RelightError("SNAPSHOT_UNSUPPORTED", "too large"))
        : request(subject, body, options),
    );
    const backUp = (): Promise<unknown> =>
      backupStream(session, { stream: bucket.stream, directory: story.path("backup"), tool, ...smallWindow });
    await assert.rejects(whileWriting(overwrite, backUp), {
      code: "SNAPSHOT_INCOMPLETE",
      message: /may be missing/,
    });
    assert.deepEqual(await readdir(story.directory), []);
  });

  it("of a replicated queue on nats-server 2.10 takes no snapshot, and keeps jobs and positions", async () => {
    await using cluster = await LocalCluster.start({ version: "2.10" });
    await using session = await openTestSession(cluster.url);
    const { connection } = session.api;
    const client = new Client(connection, 3);
    const snapshotRequests = connection.subscribe("$JS.API.STREAM.SNAPSHOT.*", { callback: () => {} });
    await client.ensure({
      config: { name: "JOBS", subjects: ["jobs"], retention: "workqueue" },
      consumers: ["worker"],
    });
    await client.publish("jobs", 30);
    await client.take("JOBS", "worker", { batch: 10 });
    await eventually(async () => assert.equal(await client.messagesOf("JOBS"), 20));

    await inTemporaryDirectory(async (parent) => {
      await backupStream(session, { stream: "JOBS", directory: join(parent, "stream"), tool });
      await backupAccount(session, { directory: join(parent, "account"), tool });
      const [config] = await backupConfiguration(session, { directory: join(parent, "config"), data: true });
      assert.equal(config?.status, "backed-up");
      assert.equal(snapshotRequests.getReceived(), 0);
      for (const directory of ["stream", "account/JOBS"]) {
        const { format, live, consumers } = inspectArchive(await readFile(join(parent, directory, "stream.tar.s2")));
        assert.deepEqual([format, [...live.ranges]], ["v1", [[11, 30]]]);
        assert.deepEqual(
          consumers.map(({ name, state }) => [name, state?.ackFloor.stream]),
          [["worker", 10]],
        );
      }
    });
  });
});
