import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { Following } from "../../test/support/following.ts";
import { runRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, purgeStream } from "../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../test/support/tested-versions.ts";
import { UndoScene } from "../../test/support/undo-scene.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import { readLossStatus } from "../repository/losses/read-loss-status.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";

type Settings = Readonly<Record<string, unknown>>;

const hourNs = 3_600e9;

for (const version of testedVersions(["2.15"], "2.10", "2.12", "2.14")) {
  describe(`a backlog that a limit removes, on ${version}`, () => {
    let story: RepositoryStory;

    before(async () => {
      story = await RepositoryStory.start(version, { encrypted: false });
    });
    after(() => story[Symbol.asyncDispose]());

    async function relight(code: number, ...words: readonly string[]): Promise<string> {
      const server = ["status", "forget", "release"].includes(words[0] ?? "") ? [] : ["-s", story.server.server.url];
      const home = await mkdtemp(story.server.path("home-"));
      const run = await runRelight(home, [...words, "-r", story.store.address, ...server]);
      assert.equal(run.code, code, run.stdout + run.stderr);
      return code === 1 ? run.stdout + run.stderr : run.stdout;
    }

    async function open(name: string, stream: Settings, consumer: Settings = {}): Promise<UndoScene> {
      const scene = await new UndoScene(name, story.server.session, story.repository).create(stream);
      await createConsumer(scene.nc, name, { durable_name: "ship", ...consumer });
      return scene;
    }

    async function edit({ name, session: { api } }: UndoScene, settings: Settings): Promise<void> {
      await api.updateStream({ ...(await api.streamInfo(name)).config, ...settings });
    }

    /** Lets an hour pass for the stream's messages. */
    async function expire(scene: UndoScene): Promise<void> {
      await edit(scene, { max_age: 100e6, duplicate_window: 100e6 });
      await eventually(async () => assert.deepEqual(await scene.texts(), []));
      await scene.backUp();
      await edit(scene, { max_age: hourNs });
    }

    /** By consumer: the count of its open warning. */
    async function warnings({ name }: UndoScene): Promise<Record<string, number>> {
      const entry = [...(await latestEntries(story.repository)).values()].find(({ stream }) => stream === name);
      assert.ok(entry);
      // These stories lower limits to save time, and the warning about that would stand for the backlogs.
      const { backlogs } = (await readLossStatus(story.repository, [entry]))({ ...entry, findings: undefined });
      return Object.fromEntries(backlogs.map(({ consumer, messages }) => [consumer, messages]));
    }

    const deliver = (code: number, { name }: UndoScene, ...flags: readonly string[]): Promise<string> =>
      relight(code, "undo", name, "--consumer", "ship", "--missed", "--yes", ...flags);

    it("appends a message once for a consumer that has missed both it and its appended copy", async () => {
      const scene = await open("COPIES", { max_msgs: 5 });
      await createConsumer(scene.nc, "COPIES", { durable_name: "audit" });
      const sent: string[] = [];
      const flood = async (count: number, maxMessages: number): Promise<void> => {
        sent.push(...(await scene.publish(count)));
        await scene.backUp();
        await edit(scene, { max_msgs: maxMessages });
      };
      await flood(5, 5);
      await flood(5, 10);
      await deliver(0, scene);
      await scene.backUp();
      await flood(10, 100);
      await relight(0, "undo", "COPIES", "--consumer", "audit", "--missed", "--yes");
      assert.deepEqual((await scene.texts()).toSorted(), sent.toSorted());
    });

    it("does not append below the start sequence of a consumer on a recreated stream", async () => {
      const start = { deliver_policy: "by_start_sequence", opt_start_seq: 3 };
      const scene = await open("START", { max_msgs: 10 }, start);
      const sent = await scene.publish(10);
      await scene.backUp();
      await scene.publish(10);
      await scene.backUp();
      await scene.session.api.deleteStream("START");
      await open("START", {}, start);
      await deliver(0, scene);
      // Such a server lets the consumer of an empty stream start at 1.
      const owed = sent.slice(versionRules(scene.session.api.hostVersion).clampsStartSequence ? 0 : 2);
      assert.deepEqual(await scene.consume("ship", owed.length), owed);
      // The tests share a repository, and a later one reads its status.
      await relight(0, "release", "START");
    });

    it("CU-14: warns once about a flood over several backups, and delivers it once the limit is raised", async () => {
      const scene = await open("FLOOD", { max_msgs: 10 });
      await createConsumer(scene.nc, "FLOOD", { durable_name: "audit" });
      const sent: string[] = [];
      const outputs: string[] = [];
      for (let round = 0; round < 3; round++) {
        sent.push(...(await scene.publish(10)));
        await scene.consume("audit", 10);
        outputs.push(await relight(0, "backup", "FLOOD"));
      }
      const warning = /max_msgs removed at least (\d+) backed-up messages before consumer "ship" received them/;
      assert.deepEqual(
        outputs.map((output) => warning.exec(output)?.[1]),
        [undefined, "10", undefined],
      );
      assert.deepEqual(await warnings(scene), { ship: 20 });
      assert.match(await relight(3, "status"), /at least 20 [\s\S]*relight undo \S+ --consumer ship --missed/);
      assert.match(await relight(0, "undo"), /at least 20 .*\n {2}relight undo \S+ --consumer ship --missed/);

      assert.match(await deliver(1, scene), /at least 30, and leave room .*`nats stream edit FLOOD --max-msgs=60`/);
      await edit(scene, { max_msgs: 30 });
      const plan = await deliver(0, scene);
      assert.match(plan, /"ship": 20 restored messages, no duplicates\./);
      assert.match(plan, /consumer "audit" will also receive the restored messages/);
      assert.deepEqual(await warnings(scene), {});
      assert.deepEqual(await scene.consumeAll("ship", 30), [...sent.slice(20), ...sent.slice(0, 20)]);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), {});
    });

    it("CU-14: warns about the messages that a limit removes between a plain restore and the next backup", async () => {
      const scene = await open("RESTORED", { max_msgs: 10 });
      await createConsumer(scene.nc, "RESTORED", { durable_name: "audit" });
      await scene.publish(10);
      await scene.consume("ship", 3);
      await scene.consume("audit", 3);
      await scene.backUp();
      await scene.session.api.deleteStream("RESTORED");
      await relight(0, "restore", "latest", "RESTORED");
      await scene.consume("audit", 7);
      await scene.publish(10);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), { ship: 7 });
      await relight(0, "release", "RESTORED");
    });

    it("CU-14: has the delivered messages in a backup if they are lost before the next regular one", async () => {
      const scene = await open("LOST_AGAIN", { max_msgs: 10 });
      for (let round = 0; round < 2; round++) await scene.publish(10).then(() => scene.backUp());
      await edit(scene, { max_msgs: 30 });
      await deliver(0, scene);
      const texts = await scene.texts();
      await purgeStream(scene.nc, scene.name);
      await scene.backUp();
      await scene.undo();
      assert.deepEqual(await scene.consumeAll("ship", 20), texts);
    });

    for (const [name, stream, consumer] of [
      ["EVICTED", {}, {}],
      ["EVICTED_JOBS", { retention: "workqueue" }, { filter_subject: "EVICTED_JOBS.a" }],
    ] as const) {
      it(`CU-14: warns again until the consumer has received the copies, in ${name}`, async () => {
        const scene = await open(name, { ...stream, max_msgs: 4 }, consumer);
        const step = "filter_subject" in consumer ? 2 : 1;
        const missed = (await scene.publish(4)).filter((_, index) => index % step === 0);
        await scene.backUp();
        await scene.publish(4);
        await scene.backUp();
        await scene.consume("ship", missed.length);
        const flood = async (): Promise<void> => {
          await edit(scene, { max_msgs: 4 });
          await scene.publish(4);
        };
        await edit(scene, { max_msgs: -1 });
        await deliver(0, scene);
        await flood();
        // The position passes the evicted copies, and the count of deliveries rises by as many.
        if (!("retention" in stream)) await scene.consume("ship", missed.length);
        assert.match(await relight(0, "backup", name), /WARN .* consumer "ship" (?:received them|missed)/i);
        assert.deepEqual(await warnings(scene), { ship: missed.length });

        if ("retention" in stream) await scene.consume("ship", missed.length);
        await edit(scene, { max_msgs: -1 });
        await deliver(0, scene);
        assert.deepEqual(await scene.consumeAll("ship", missed.length), missed);
        await flood();
        await scene.backUp();
        assert.deepEqual(await warnings(scene), {});
      });
    }

    it("CU-15: after a rewind, prints the command for the messages that max_age has removed since", async () => {
      const scene = await open("AGED", { max_age: hourNs });
      await scene.publish(5);
      await scene.consume("ship", 5);
      await scene.backUp();
      const outage = new Date().toISOString();
      const waiting = await scene.publish(6);
      await scene.backUp();
      await expire(scene);
      const later = await scene.publish(2);
      await scene.consume("ship", 2);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), { ship: 6 });
      const rewind = await relight(0, "undo", "AGED", "--consumer", "ship", "--at", outage, "--yes");
      const [, at = ""] = /relight undo AGED --consumer ship --missed --at (\S+)/.exec(rewind) ?? assert.fail(rewind);
      await deliver(0, scene, "--at", at);
      assert.deepEqual(await scene.consumeAll("ship", 8), [...later, ...waiting]);
      assert.deepEqual(await warnings(scene), {});
    });

    it("counts and restores only the messages of a filtered consumer, also after it has caught up", async () => {
      const scene = await open("FILTERED", { max_msgs: 20 }, { filter_subject: "FILTERED.a" });
      const missed = (await scene.publish(10)).filter((_, index) => index % 2 === 0);
      await scene.backUp();
      await scene.publish(20);
      await scene.consume("ship", 10);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), { ship: 5 });
      await edit(scene, { max_msgs: -1 });
      await deliver(0, scene);
      assert.deepEqual(await scene.consumeAll("ship", 5), missed);
      assert.equal((await scene.texts()).length, 25);
    });

    it("includes the messages that only continuous backup has stored", async () => {
      const scene = await open("FOLLOWED", { max_msgs: 10 });
      const sent: string[] = [];
      {
        await using following = await Following.start(story.repository, story.server.session);
        for (let round = 0; round < 3; round++) {
          sent.push(...(await scene.publish(10)));
          await following.caughtUp("FOLLOWED");
        }
        await following.snapshot();
      }
      assert.deepEqual(await warnings(scene), { ship: 20 });
      await edit(scene, { max_msgs: -1 });
      await deliver(0, scene);
      assert.deepEqual(await scene.consumeAll("ship", 30), [...sent.slice(20), ...sent.slice(0, 20)]);
    });

    it("CU-14: is silent about finished jobs, a purge, a recreated consumer and expected purges", async () => {
      const finished = await open("FINISHED", { retention: "workqueue", max_msgs: 10 });
      const purged = await open("PURGED", { retention: "workqueue", max_age: hourNs });
      const recreated = await open("RECREATED", { max_msgs: 10 });
      const expected = await open("EXPECTED", { max_msgs: 10 });
      const scenes = [finished, purged, recreated, expected];
      const options = { tool: "test", streams: scenes.map(({ name }) => name), expectPurges: ["EXPECTED"] };
      for (const scene of scenes) await scene.publish(10);
      await backupToRepository(story.repository, story.server.session, options);
      await finished.consume("ship", 10);
      await purgeStream(purged.nc, "PURGED");
      await recreated.consume("ship", 10);
      await story.server.session.api.request("CONSUMER.DELETE.RECREATED.ship");
      await createConsumer(recreated.nc, "RECREATED", { durable_name: "ship", deliver_policy: "new" });
      for (const scene of scenes) await scene.publish(10);
      await backupToRepository(story.repository, story.server.session, options);
      assert.deepEqual(await Promise.all(scenes.map(warnings)), [{}, {}, {}, {}]);
    });

    for (const [name, settings] of Object.entries({
      BYTES: { max_bytes: 400 },
      SUBJECTS: { max_msgs_per_subject: 4 },
      JOBS: { retention: "workqueue", max_msgs: 8 },
    })) {
      it(`delivers what ${JSON.stringify(settings)} has removed`, widens, async () => {
        const scene = await open(name, settings);
        const missed = await scene.publish(8);
        await scene.backUp();
        await scene.publish(40);
        const present = await scene.texts();
        // A job that is finished before a backup has seen it would weaken the count.
        await scene.backUp();
        await scene.consume("ship", present.length);
        await scene.backUp();
        assert.deepEqual(await warnings(scene), { ship: 8 });
        await edit(scene, { max_bytes: -1, max_msgs: -1, max_msgs_per_subject: -1 });
        await deliver(0, scene);
        assert.deepEqual(await scene.consumeAll("ship", 8), missed);
      });
    }

    it("delivers appended messages that expire again", widens, async () => {
      const scene = await open("TWICE", { max_age: hourNs });
      const missed = await scene.publish(4);
      for (let round = 0; round < 2; round++) {
        await scene.backUp();
        await expire(scene);
        assert.deepEqual(await warnings(scene), { ship: 4 });
        await deliver(0, scene);
      }
      assert.deepEqual(await scene.consumeAll("ship", 4), missed);
    });

    it("spares a consumer that kept up if the stream is rebuilt", widens, async () => {
      const scene = await open("REBUILT", { max_msgs: 5 });
      await createConsumer(scene.nc, "REBUILT", { durable_name: "audit" });
      const sent: string[] = [];
      for (let round = 0; round < 3; round++) {
        sent.push(...(await scene.publish(5)));
        await scene.consume("audit", 5);
        await scene.backUp();
      }
      await scene.consume("ship", 5);
      await edit(scene, { max_msgs: -1 });
      await deliver(0, scene, "--no-append");
      assert.deepEqual(await scene.consumeAll("ship", 10), sent.slice(0, 10));
      const { consumers } = await scene.session.api.consumers("REBUILT");
      assert.deepEqual(
        consumers.map((consumer) => consumer.num_pending + consumer.num_ack_pending),
        [0, 0],
      );
      assert.deepEqual(await warnings(scene), {});
    });

    it("CU-07: leaves a loss open although it reads the backup before it", async () => {
      const scene = await open("MIXED", {});
      const sent = await scene.publish(20);
      await scene.consume("ship", 15);
      await scene.backUp();
      const at = new Date().toISOString();
      await purgeStream(scene.nc, "MIXED");
      await scene.backUp();
      await deliver(0, scene, "--at", at);
      assert.deepEqual(await scene.consumeAll("ship", 5), sent.slice(15));
      assert.match(await relight(0, "backup", "MIXED"), /LOSS .*MIXED lost data/);
      await relight(0, "undo", "MIXED", "--yes");
      assert.deepEqual(await scene.texts(), sent);
    });

    it("CU-16: ends with a release, or when retention has removed the backups", async () => {
      const scene = await open("ABANDONED", { max_msgs: 5 });
      const overflow = async (): Promise<void> => {
        await scene.publish(5);
        await scene.backUp();
      };
      await overflow();
      await overflow();
      assert.match(await relight(0, "release", "ABANDONED"), /Cleared the warning .* "ship".*\n.*expect_purges/);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), {});

      await overflow();
      assert.deepEqual(await warnings(scene), { ship: 5 });
      await relight(0, "forget", "--keep-last", "1");
      assert.match(await deliver(1, scene), /no backup contains the messages[\s\S]*relight release/);
      await scene.backUp();
      assert.deepEqual(await warnings(scene), {});
    });

    for (const isReleased of [false, true])
      it(`takes no missed messages from a backup of the stream's ${isReleased ? "released " : ""}predecessor`, async () => {
        const name = isReleased ? "RELEASED" : "REUSED";
        const scene = await open(name, {});
        await scene.publish(20);
        await scene.backUp();
        await scene.session.api.deleteStream(name);
        await open(name, { max_msgs: 5 });
        const earlier = new Set((await story.repository.snapshots()).map(({ id }) => id));
        await scene.publish(5);
        await scene.backUp();
        if (isReleased) await relight(0, "release", name);
        const withMessages = (await story.repository.snapshots()).map(({ id }) => id).filter((id) => !earlier.has(id));
        await scene.publish(5);
        await scene.backUp();
        assert.deepEqual(await warnings(scene), { ship: 5 });
        await edit(scene, { max_msgs: 100 });
        await relight(0, "forget", ...withMessages);
        assert.match(await deliver(1, scene), /no backup contains the messages/);
        await scene.backUp();
        assert.deepEqual(await warnings(scene), {});
      });

    it("takes the missed messages from their own backup, although a released predecessor has their sequences", async () => {
      const scene = await open("SHORTER", {});
      await scene.publish(5);
      await scene.backUp();
      await scene.session.api.deleteStream("SHORTER");
      await open("SHORTER", { max_msgs: 5 });
      const sent = await scene.publish(5);
      await scene.backUp();
      const at = new Date().toISOString();
      sent.push(...(await scene.publish(5)));
      await scene.backUp();
      await relight(0, "release", "SHORTER");
      await edit(scene, { max_msgs: 100 });
      await deliver(0, scene, "--at", at);
      assert.deepEqual((await scene.texts()).toSorted(), sent.toSorted());
    });
  });
}
