import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { headers } from "@nats-io/nats-core";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { fillStream } from "../../test/support/fill.ts";
import { restoreStreams, type StreamRestoreResult } from "../../test/support/flat-restores.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createConsumer, deleteMessage } from "../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../test/support/tested-versions.ts";
import { UndoScene } from "../../test/support/undo-scene.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { ConsumerInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { Repository } from "../repository/repository.ts";
import { directorySources } from "../source/directory-source.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";
import type { RestorePlan } from "./plan/restore-plan.ts";

const subject = "S.privatename";
const encryptionKey = "key of a test";
const hourNs = 3_600e9;

/** 17 MiB of JSON. With a longer duplicate window, a server would read, and so encrypt, every restored block. */
async function createFilled(session: Session, config: Readonly<Record<string, unknown>>): Promise<UndoScene> {
  const scene = new UndoScene("S", session, await Repository.init(new MemoryStore(), undefined));
  await scene.create({ duplicate_window: 100_000_000, ...config });
  await fillStream(scene.nc, "S", { messages: 1_100, size: 16 * 1024, kind: "json", subjects: [subject] });
  await session.api.request("CONSUMER.CREATE.S.ship", {
    stream_name: "S",
    config: { durable_name: "ship", ack_policy: "explicit" },
  });
  await scene.consume("ship", 5);
  return scene;
}

async function backUpTwice(scene: UndoScene, directory: string) {
  const { repository, session } = scene;
  await scene.backUp();
  await backupStream(session, { stream: "S", directory, tool: "test" });
  return {
    directory: directorySources(await readBackup(directory)),
    repository: repositorySources(repository, await selectStreams(repository, { snapshot: "latest", streams: ["S"] })),
  };
}

/** The size of the largest replica, and the files that show the subject. */
async function inspectStores(servers: readonly LocalServer[]): Promise<{ bytes: number; plaintext: string[] }> {
  const plaintext: string[] = [];
  const sizes: number[] = [];
  for (const { storeDirectory } of servers) {
    const files = await readdir(storeDirectory, { recursive: true });
    let bytes = 0;
    for (const file of files.filter((name) => /streams.S.msgs.+\.(blk|db)$/.test(name))) {
      const content = await readFile(join(storeDirectory, file));
      bytes += content.length;
      if (content.includes(subject)) plaintext.push(file);
    }
    assert.ok(bytes > 0);
    sizes.push(bytes);
  }
  return { bytes: Math.max(...sizes), plaintext };
}

/** A server compresses full blocks in the background. */
const assertCompressed = (server: LocalServer): Promise<void> =>
  eventually(async () => {
    const { bytes, plaintext } = await inspectStores([server]);
    assert.ok(bytes < 10e6, `${bytes} bytes`);
    assert.deepEqual(plaintext, []);
  });

function restoredPlan(result: StreamRestoreResult | undefined): RestorePlan {
  if (result && "error" in result) throw result.error;
  assert.equal(result?.status, "restored");
  return result.plan;
}

type Case = readonly [version: string, store: "plain" | "encrypted", replicas: 1 | 3, staysCompressed: boolean];
const cases = testedCases<Case>(
  [
    ["2.15", "encrypted", 1, true],
    ["2.10", "encrypted", 1, false],
  ],
  ["2.14", "plain", 1, true],
  ["2.15", "plain", 1, true],
  ["2.15", "encrypted", 3, true],
  ["2.14", "encrypted", 1, false],
  ["2.14", "plain", 3, true],
  ["2.12", "plain", 1, true],
  ["2.12", "encrypted", 1, false],
  ["2.11", "plain", 1, true],
  ["2.11", "encrypted", 1, false],
);

describe("restoring a compressed stream", () => {
  for (const [version, store, replicas, staysCompressed] of cases) {
    const outcome = staysCompressed ? "keeps its size on disk" : "states the required disk space";
    it(`V1-81: ${outcome} on ${version}, ${store}, R${replicas}`, async (context) => {
      const directory = await mkdtemp(join(tmpdir(), "relight-compressed-"));
      context.after(() => rm(directory, { recursive: true, force: true }));
      const options = { version, ...(store === "encrypted" && { encryptionKey }) };
      await using site = replicas === 1 ? await LocalServer.start(options) : await LocalCluster.start(options);
      const servers = site instanceof LocalCluster ? site.servers : [site];
      await using session = await openTestSession(site.url);
      const scene = await createFilled(session, { compression: "s2" });
      await deleteMessage(scene.nc, "S", 20, false);
      const original = await readStream(scene.nc, "S");
      const backups = await backUpTwice(scene, join(directory, "backup"));
      // A server compresses full blocks in the background.
      const originalBytes = await eventually(async () => {
        const { bytes } = await inspectStores(servers);
        assert.ok(bytes < original.info.state.bytes * 0.55, `${bytes} bytes`);
        return bytes;
      });

      const check = async (label: string, result: StreamRestoreResult | undefined): Promise<void> => {
        const warnings = restoredPlan(result).warnings.join("\n");
        assert.equal(/uncompressed, which requires 17\.\d MiB/.test(warnings), version !== "2.15", warnings);
        await eventually(async () => {
          const { bytes, plaintext } = await inspectStores(servers);
          const ratio = `${label}: ${(bytes / originalBytes).toFixed(2)} times the original size`;
          const isSentUnchanged = version === "2.11" && label.endsWith("directory");
          if (staysCompressed && !isSentUnchanged) assert.ok(bytes <= 1.5 * originalBytes, ratio);
          const getsIndex = version === "2.10" || version === "2.11";
          if (store === "encrypted" && !getsIndex) assert.deepEqual(plaintext, [], label);
          context.diagnostic(ratio);
        });
      };
      await session.api.request("STREAM.PURGE.S");
      await check("undo", await scene.undo());
      assertSameStream(original, await readStream(scene.nc, "S"), { noConsumers: true });
      for (const [kind, sources] of Object.entries(backups)) {
        await session.api.deleteStream("S");
        const restore = { sources, ifExists: "replace", safetyDirectory: join(directory, kind), tool: "test" } as const;
        await check(`restore from ${kind}`, (await restoreStreams(session, restore))[0]);
        await scene.publish(1);
        await check(`replace from ${kind}`, (await restoreStreams(session, restore))[0]);
        assertSameStream(original, await readStream(scene.nc, "S"));
      }

      const nextBackup = await backupToRepository(scene.repository, session, { tool: "test", streams: ["S"] });
      assert.deepEqual(nextBackup.snapshot.unexpected, []);

      await deleteMessage(scene.nc, "S", 30, false);
      await scene.publish(3);
      const modified = await eventually(async () => {
        const stream = await readStream(scene.nc, "S");
        assert.equal(stream.consumers[0]?.num_pending, stream.messages.length - 5);
        return stream;
      });
      await Promise.all(servers.map((server) => server.kill()));
      await Promise.all(servers.map((server) => server.launch()));
      if (site instanceof LocalCluster) await site.ready();
      await using restarted = await openTestSession(site.url);
      assertSameStream(modified, await eventually(() => readStream(restarted.api.connection, "S")));
    });
  }

  it("V1-83: keeps its size within the duplicate window of an encrypted 2.15.1 server", widens, async () => {
    await using story = await StoryServer.start("2.15.1", { encryptionKey });
    const scene = await createFilled(story.session, { compression: "s2", duplicate_window: hourNs });
    for (const sources of Object.values(await backUpTwice(scene, story.path("backup")))) {
      await story.session.api.deleteStream("S");
      const [result] = await restoreStreams(story.session, { sources, ifExists: "fail", tool: "test" });
      assert.deepEqual(restoredPlan(result).warnings, []);
      await assertCompressed(story.server);
    }
  });

  it("V1-83: still rejects duplicates on 2.15.1, and states the required disk space", async () => {
    await using story = await StoryServer.start("2.15.1", { encryptionKey });
    const scene = await createFilled(story.session, { compression: "s2", duplicate_window: hourNs });
    const withId = headers();
    withId.set("Nats-Msg-Id", "order-1");
    const isDuplicate = async (): Promise<boolean> => {
      const response = await scene.nc.request(subject, "paid", { headers: withId, timeout: 30_000 });
      return response.json<{ duplicate?: boolean }>().duplicate === true;
    };
    assert.equal(await isDuplicate(), false);
    const backups = await backUpTwice(scene, story.path("backup"));
    await story.session.api.request("STREAM.PURGE.S");
    restoredPlan(await scene.undo());
    assert.equal(await isDuplicate(), true);
    for (const sources of Object.values(backups)) {
      await story.session.api.deleteStream("S");
      const [result] = await restoreStreams(story.session, { sources, ifExists: "fail", tool: "test" });
      assert.match(restoredPlan(result).warnings.join("\n"), /uncompressed, which requires 17\.\d MiB/);
      assert.equal(await isDuplicate(), true);
    }
  });

  it("V1-83: keeps its size on an encrypted server if the restore changes a consumer", widens, async () => {
    await using story = await StoryServer.start("2.15", { encryptionKey });
    const { api } = story.session;
    const scene = await createFilled(story.session, { compression: "s2" });
    await createConsumer(scene.nc, "S", { durable_name: "audit", inactive_threshold: hourNs });
    await scene.consume("audit", 7);
    for (const sources of Object.values(await backUpTwice(scene, story.path("backup")))) {
      await api.deleteStream("S");
      const options = { sources, ifExists: "fail", liftInactiveThreshold: true, tool: "test" } as const;
      restoredPlan((await restoreStreams(story.session, options))[0]);
      await assertCompressed(story.server);
      const { config, ack_floor } = await jsRequest<ConsumerInfo>(scene.nc, "CONSUMER.INFO.S.audit");
      assert.deepEqual([config.inactive_threshold, ack_floor.stream_seq], [undefined, 7]);
    }
  });

  it("V1-83: keeps its size with max_msg_size, and restores messages above a lowered one", async () => {
    await using story = await StoryServer.start("2.15", { encryptionKey });
    const { api } = story.session;
    const scene = await createFilled(story.session, { compression: "s2", max_msg_size: 64 * 1024 });
    const restore = async (): Promise<void> => {
      const original = await readStream(scene.nc, "S");
      const { repository: sources } = await backUpTwice(scene, await mkdtemp(story.path("backup-")));
      await api.deleteStream("S");
      restoredPlan((await restoreStreams(story.session, { sources, ifExists: "fail", tool: "test" }))[0]);
      assertSameStream(original, await readStream(scene.nc, "S"));
    };
    await restore();
    await assertCompressed(story.server);
    await api.updateStream({ ...(await api.streamInfo("S")).config, max_msg_size: 100 });
    await restore();
  });

  it("restores a message above the max_payload of the target", async () => {
    await using source = await StoryServer.start("2.15", { config: "max_payload: 2MB" });
    await using target = await StoryServer.start("2.15");
    const scene = await createFilled(source.session, { compression: "s2" });
    await scene.nc.request(subject, new Uint8Array(1_100_000), { timeout: 30_000 });
    await scene.publish(1);
    for (const sources of Object.values(await backUpTwice(scene, source.path("backup")))) {
      const [result] = await restoreStreams(target.session, { sources, ifExists: "fail", tool: "test" });
      assert.equal(restoredPlan(result).expected.atLeast, 1_102);
      assert.ok((await inspectStores([target.server])).bytes < 10e6);
      await target.session.api.deleteStream("S");
    }
  });

  it("undoes the purge of a message above a max_payload that was lowered since", widens, async () => {
    await using source = await StoryServer.start("2.15", { config: "max_payload: 2MB" });
    await using target = await StoryServer.start("2.15");
    const scene = await createFilled(source.session, { compression: "s2" });
    await scene.nc.request(subject, new Uint8Array(1_100_000), { timeout: 30_000 });
    await scene.publish(1);
    const { directory: sources } = await backUpTwice(scene, source.path("backup"));
    await restoreStreams(target.session, { sources, ifExists: "fail", tool: "test" });
    const moved = new UndoScene("S", target.session, await Repository.init(new MemoryStore(), undefined));
    await moved.backUp();
    await target.session.api.request("STREAM.PURGE.S");
    assert.equal(restoredPlan(await moved.undo()).expected.atLeast, 1_102);
  });
});

it("V1-82: a restore to an encrypted 2.15 server leaves no plaintext of an uncompressed stream", async () => {
  await using story = await StoryServer.start("2.15", { encryptionKey });
  const scene = await createFilled(story.session, {});
  for (const sources of Object.values(await backUpTwice(scene, story.path("backup")))) {
    await story.session.api.deleteStream("S");
    restoredPlan((await restoreStreams(story.session, { sources, ifExists: "fail", tool: "test" }))[0]);
    assert.deepEqual((await inspectStores([story.server])).plaintext, []);
  }
});
