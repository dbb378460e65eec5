import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { nuid } from "@nats-io/nats-core";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createConsumer, purgeStream } from "../../../test/support/stream-setup.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { RelightError } from "../../errors.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import { readHolds } from "../../repository/retention/holds.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { RepositoryJournal } from "../journal/repository-journal.ts";
import { blockPublishers } from "../swap/block-publishers.ts";
import { placeholderOf } from "../swap/name-keeper.ts";

for (const [version, isCluster] of testedCases<readonly [string, boolean]>(
  [["2.15", false]],
  ["2.10", false],
  ["2.14", true],
)) {
  describe(`a merge on ${isCluster ? "a cluster of " : ""}nats-server ${version}`, () => {
    const resources = new AsyncDisposableStack();
    let story: RepositoryStory;
    let session: Session;

    before(async () => {
      story = resources.use(await RepositoryStory.start(version));
      ({ session } = isCluster ? resources.use(await StoryCluster.start(version)) : story.server);
    });
    after(() => resources.disposeAsync());

    const sceneOf = async (name: string, config = {}): Promise<UndoScene> =>
      await new UndoScene(name, session, await story.init(new DiskStore(story.server.path(name)))).create(config);

    it("MG-01, MG-03, MG-04: undoes a purge under a running publisher, and every message keeps its sequence and time", async () => {
      const scene = await sceneOf("PURGED");
      await createConsumer(scene.nc, "PURGED", { durable_name: "billing" });
      const old = await scene.publish(50);
      await scene.consume("billing", 20);
      const original = await scene.stored();
      await scene.backUp();
      await purgeStream(scene.nc, "PURGED");
      const newer = await scene.publish(7);
      await scene.consume("billing", 3);
      await createConsumer(scene.nc, "PURGED", { durable_name: "late", deliver_policy: "new" });
      const stop = scene.keepPublishing();
      const result = await scene.undo({ keepOrder: true }).finally(() => sleep(30));
      const acknowledged = await stop();

      const { returning, renumbered, consumers } = mergeOf(result);
      assert.deepEqual([returning, renumbered], [{ messages: 50, firstSequence: 1, lastSequence: 50 }, null]);
      const stored = await scene.stored();
      assert.deepEqual(stored.slice(0, 50), original);
      assert.equal(new Set(stored.map(({ text }) => text)).size, stored.length);
      const places = new Map(stored.map(({ text, seq }) => [text, seq]));
      assert.ok(acknowledged.length > 0 && acknowledged.every(({ text, seq }) => places.get(text) === seq));
      const running = stored.slice(57).map(({ text }) => text);
      assert.deepEqual(await scene.consumeAll("billing", 37 + running.length), [
        ...old.slice(20),
        ...newer,
        ...running,
      ]);
      assert.deepEqual(await scene.consumeAll("late", running.length), running);
      assert.deepEqual(consumers, [
        {
          name: "billing",
          from: "both",
          gets: 30,
          twice: 6,
          goesBack: { because: "keep-order", repeats: 3, isExact: true },
        },
        { name: "late", from: "live", gets: 0, twice: 0 },
      ]);
      const held = result.status === "restored" && result.done.safetySnapshot;
      const holds = await readHolds(scene.repository);
      assert.deepEqual(
        holds.map(({ snapshot, streams }) => [snapshot, streams?.length]),
        [[held, 1]],
      );
      assert.equal((await scene.undo()).status, "skipped");
    });

    it("MG-02: puts newer messages after the old ones, also when a backup has seen them", async () => {
      const scene = await sceneOf("ANEW");
      for (const durable_name of ["again", "gone"]) await createConsumer(scene.nc, "ANEW", { durable_name });
      const old = await scene.publish(10);
      await scene.consume("again", 10);
      await scene.consume("gone", 4);
      await scene.backUp();
      await scene.createAgain();
      await createConsumer(scene.nc, "ANEW", { durable_name: "again" });
      const newer = await scene.publish(14);
      await scene.consume("again", 9);
      await scene.backUp();
      newer.push(...(await scene.publish(2)));

      const { renumbered, found } = mergeOf(await scene.mergeLatest());
      assert.deepEqual(
        [found, renumbered],
        ["created-anew", { messages: 16, firstSequence: 11, lastSequence: 26, by: 10 }],
      );
      assert.deepEqual(await scene.texts(), [...old, ...newer]);
      assert.deepEqual(await scene.consumeAll("again", 7), newer.slice(9));
      assert.deepEqual(await scene.consumeAll("gone", 22), [...old.slice(4), ...newer]);
      assert.equal((await scene.mergeLatest()).status, "skipped");
    });

    it("MG-05: takes what a stream received that a controller creates again and again", async () => {
      const scene = await sceneOf("NACK");
      const old = await scene.publish(10);
      await scene.backUp();
      await scene.publish(1);
      await purgeStream(scene.nc, "NACK");
      const taken = await scene.publish(2);
      let times = 2;
      const { api } = session;
      // On a single server, a swap looks once after the deletion, and stops if the name is taken by then.
      const last = api.topology === "standalone" ? "findStream" : "deleteStream";
      const thenCreate = async (name: string): Promise<unknown> => {
        const found = await api[last](name);
        if (found || name !== "NACK" || times-- <= 0) return found;
        // Other subjects get past the temporary stream.
        await scene.create({ subjects: ["NACK.a", "NACK.b"] });
        taken.push(...(await scene.publish(3)));
        return undefined;
      };
      const watched = new Proxy(api, {
        get: (_, key: keyof JetStreamApi) => {
          const value = key === last ? thenCreate : api[key];
          return typeof value === "function" ? value.bind(api) : value;
        },
      });
      mergeOf(await new UndoScene("NACK", { ...session, api: watched }, scene.repository).undo());
      assert.deepEqual([taken.length, await scene.texts()], [8, [...old, ...taken]]);
      assert.equal((await scene.mergeLatest()).status, "skipped");
      // No backup has followed, so only the three safety snapshots have the newer messages.
      await purgeStream(scene.nc, "NACK");
      mergeOf(await scene.undo());
      assert.deepEqual(await scene.texts(), [...old, ...taken]);
    });

    it("MG-07: leaves a work queue alone whose consumer has taken the messages, and undoes its purge", async () => {
      const scene = await sceneOf("WORK", { retention: "workqueue" });
      await createConsumer(scene.nc, "WORK", { durable_name: "worker" });
      const old = await scene.publish(20);
      await scene.backUp();
      await scene.consume("worker", 5);
      const intact = await scene.mergeLatest();
      assert.deepEqual([intact.status, intact.plan?.merge?.consumed], ["skipped", 5]);
      await scene.backUp();
      await purgeStream(scene.nc, "WORK");
      const newer = await scene.publish(4);
      await scene.backUp();
      assert.equal((await scene.mergeLatest({ dryRun: true })).plan?.merge?.returning.messages, 15);
      mergeOf(await scene.undo());
      assert.deepEqual(await scene.consumeAll("worker", 19), [...old.slice(5), ...newer]);
    });

    it("MG-07: finishes a killed merge of a queue, although later deliveries could explain the loss", async () => {
      const scene = await sceneOf("BUSY", { retention: "workqueue" });
      await createConsumer(scene.nc, "BUSY", { durable_name: "worker" });
      const old = await scene.publish(2);
      await scene.backUp();
      await purgeStream(scene.nc, "BUSY");
      const newer = await scene.publish(1);
      // A killed merge leaves its note and the blocked stream.
      const info = await session.api.streamInfo("BUSY");
      const journal = await RepositoryJournal.open(scene.repository, session);
      await journal.begin([{ config: info.config, backups: [] }]);
      await blockPublishers({}, session, info);
      for (let turn = 0; turn < 5; turn++)
        await answer(scene.nc, await fetchMessages(scene.nc, "BUSY", "worker", 1), "-NAK");
      mergeOf(await scene.mergeLatest());
      assert.deepEqual(await scene.texts(), [...old, ...newer]);
    });

    it("MG-07: does not take the work of a new queue for that of the lost one", async () => {
      const scene = await sceneOf("NEWQUEUE", { retention: "interest" });
      const addWorker = () => createConsumer(scene.nc, "NEWQUEUE", { durable_name: "worker" });
      await addWorker();
      const old = await scene.publish(5);
      await scene.backUp();
      await scene.createAgain({ retention: "interest" });
      await addWorker();
      await scene.backUp();
      await scene.publish(20);
      await scene.consume("worker", 20);
      mergeOf(await scene.mergeLatest());
      assert.deepEqual(await scene.consumeAll("worker", 5), old);
      assert.equal((await scene.mergeLatest()).status, "skipped");
    });

    it("leaves the temporary stream of a merge out of backups", async () => {
      const scene = await sceneOf("HELD");
      const placeholder = placeholderOf({ name: "HELD", subjects: ["held.>"] }, nuid.next()) ?? assert.fail();
      await session.api.createStream(placeholder);
      const { snapshot } = await backupToRepository(scene.repository, session, {
        tool: "test",
        streams: ["HELD", placeholder.name],
      });
      await session.api.deleteStream(placeholder.name);
      assert.deepEqual(
        snapshot.streams.map(({ stream }) => stream).filter((name) => name.startsWith("HELD")),
        ["HELD"],
      );
    });

    it("fills the gaps of a filtered purge, and a consumer gets only its own subjects", async () => {
      const scene = await sceneOf("SOME");
      for (const name of ["a", "b"])
        await createConsumer(scene.nc, "SOME", { durable_name: name, filter_subject: `SOME.${name}` });
      const old = await scene.publish(20);
      await scene.backUp();
      await scene.consume("b", 10);
      await scene.publish(2);
      const original = await scene.stored();
      await purgeStream(scene.nc, "SOME", { filter: "SOME.a" });
      const { returning, inNoBackup, consumers } = mergeOf(await scene.undo());
      assert.deepEqual([returning.messages, inNoBackup, consumers.map(({ gets }) => gets)], [10, 1, [10, 0]]);
      assert.deepEqual(await scene.stored(), original.toSpliced(20, 1));
      assert.deepEqual(
        await scene.consumeAll("a", 10),
        old.filter((_, at) => at % 2 === 0),
      );
      await scene.consumeAll("b", 1);
    });

    it("repeats nothing for a consumer that is far ahead of the few messages that it lacks", async () => {
      const scene = await sceneOf("AHEAD");
      await createConsumer(scene.nc, "AHEAD", { durable_name: "quick", max_ack_pending: 5_000 });
      const old = await scene.publish(5);
      await scene.consume("quick", 2);
      await scene.backUp();
      await purgeStream(scene.nc, "AHEAD");
      const newer = await scene.publish(1_102);
      const deliveries = await fetchMessages(scene.nc, "AHEAD", "quick", 1_100);
      await Promise.all(deliveries.map((one) => answer(scene.nc, [one])));
      assert.equal(mergeOf(await scene.undo()).consumers[0]?.twice, 3);
      assert.deepEqual((await scene.consumeAll("quick", 5)).sort(), [...old.slice(2), ...newer.slice(-2)].sort());
    });

    it("MG-06: names the messages that the limits leave no room for, and keeps every live one", async () => {
      const scene = await sceneOf("FULL", { max_msgs: 12, max_msgs_per_subject: 8 });
      const old = await scene.publish(10);
      await scene.backUp();
      await purgeStream(scene.nc, "FULL");
      const newer = await scene.publish(8);
      assert.deepEqual(mergeOf(await scene.undo()).removedAgain, [
        { limit: "max_msgs_per_subject", messages: 2, firstSequence: 1, lastSequence: 2 },
        { limit: "max_msgs", messages: 4, firstSequence: 3, lastSequence: 6 },
      ]);
      assert.deepEqual(await scene.texts(), [...old.slice(6), ...newer]);
    });

    it("MG-06: finds no new loss when a stream that the merge has filled makes room", async () => {
      const scene = await sceneOf("REFILLED", { max_msgs: 10 });
      await scene.publish(10);
      await scene.backUp();
      await purgeStream(scene.nc, "REFILLED", { filter: "REFILLED.a" });
      mergeOf(await scene.undo());
      await scene.publish(4);
      assert.deepEqual(await scene.accidents(), []);
    });

    it("MG-10: puts the live stream back if the backup cannot be read after the deletion", async () => {
      const scene = await sceneOf("ROTS");
      const payload = randomBytes(512 * 1024);
      for (let count = 0; count < 40; count++) await publishOne(scene.nc, { subject: "ROTS.a", payload });
      await scene.backUp();
      await purgeStream(scene.nc, "ROTS");
      await scene.publish(3);
      const live = await scene.stored();
      const states = (await scene.accidents())[0]?.states ?? assert.fail();
      const [source = assert.fail()] = repositorySources(scene.repository, states);
      const read = source.read.bind(source);
      source.read = async function* (take, options) {
        const end = yield* read(take, options);
        if (await session.api.findStream("ROTS")) return end;
        throw new RelightError("STORE_FAILED", "the disk is gone");
      };
      const result = await scene.undo({ sources: [source] });
      assert.match(
        "error" in result ? result.error.message : "",
        /the disk is gone.*rolled back to its original state/,
      );
      assert.deepEqual(await scene.stored(), live);
      await scene.publish(1);
    });

    it("keeps both branches of a stream that went back", async () => {
      const scene = await sceneOf("BACK");
      const shared = await scene.publish(5);
      await scene.backUp();
      const early = repositorySources(
        scene.repository,
        await selectStreams(scene.repository, { snapshot: "latest", streams: [] }),
      );
      const lost = await scene.publish(5);
      await scene.backUp();
      await session.api.deleteStream("BACK");
      await restoreStreams(session, { sources: early, ifExists: "fail", tool: "test" });
      const newer = await scene.publish(8);
      assert.equal(mergeOf(await scene.undo()).found, "went-back");
      assert.deepEqual(await scene.texts(), [...shared, ...lost, ...newer]);
    });

    it("undoes a deletion, and then one that comes before the next backup", async () => {
      const scene = await sceneOf("TWICE", { storage: "memory" });
      const old = await scene.publish(6);
      await scene.backUp();
      await scene.createAgain({ storage: "memory" });
      const newer = await scene.publish(3);
      mergeOf(await scene.undo());
      await session.api.deleteStream("TWICE");
      assert.equal(mergeOf(await scene.undo()).found, "missing");
      assert.deepEqual(await scene.texts(), [...old, ...newer]);
    });

    it("MG-08: touches nothing if it is cancelled, or if another process merges", async () => {
      const scene = await sceneOf("KEPT");
      await scene.publish(6);
      await scene.backUp();
      await purgeStream(scene.nc, "KEPT");
      const newer = await scene.publish(3);
      const cancel = new AbortController();
      const cancelled = await scene.undo({
        signal: cancel.signal,
        onEvent: ({ kind }) => kind === "blocking" && cancel.abort(),
      });
      assert.equal("error" in cancelled && cancelled.error.code, "CANCELLED");
      {
        using lock = new StreamLock({}, session.api);
        await lock.take(["KEPT"]);
        await assert.rejects(scene.undo(), { code: "LOCKED" });
      }
      newer.push(...(await scene.publish(1)));
      assert.deepEqual([await scene.texts(), (await scene.accidents()).map(({ kind }) => kind)], [newer, ["purged"]]);
    });
  });
}
