import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { startRelight, summaryOf } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import {
  addStreams,
  backUpShards,
  commandOf,
  exits,
  loseStreams,
  newHost,
  shardsOf,
} from "../../test/support/shard-story.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../test/support/tested-versions.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";

const start = (version = "2.15"): Promise<RepositoryStory> => RepositoryStory.start(version, { encrypted: false });

const together = (story: RepositoryStory, count: number, line: string) =>
  Promise.all(
    shardsOf(count).map(async ({ index }) => {
      const run = await startRelight(newHost(story), commandOf(story, `${line} --shard ${index}/${count}`)).ended;
      assert.equal(run.code, 0, run.stdout + run.stderr);
      return run;
    }),
  );

const messagesIn = async ({ server }: RepositoryStory, name: string): Promise<number> =>
  (await server.session.api.streamInfo(name)).state.messages;

/** An origin and a copy that are too large for one of two shards. */
async function addPair(story: RepositoryStory, copy: object): Promise<void> {
  await story.server.fill("ORIGIN", 2);
  await createStream(story.server.nc, { name: "COPY", ...copy });
  await eventually(async () => assert.equal(await messagesIn(story, "COPY"), 128));
  await story.backUp();
}

describe("restores in shards", () => {
  it("SH-10: shards that start together make one plan, and more shards than streams are no fault", async () => {
    await using story = await start();
    const names = await addStreams(story, 3);
    await together(story, 2, "backup");
    const areBack = await loseStreams(story, names);
    assert.match((await exits(story, 0, "restore latest --dry-run --shard 0/4")).stdout, /will be created/);
    assert.deepEqual(await story.store.list("restores/"), []);
    const runs = await together(story, 4, "restore latest --json --first S1");
    assert.deepEqual(
      runs.map((run) => (summaryOf(run).streams as unknown[]).length),
      [1, 1, 1, 0],
    );
    assert.equal((await story.store.list("restores/")).filter(({ name }) => name.includes("-part-")).length, 4);
    await areBack();
    assert.match((await exits(story, 0, "restore latest --shard 2/4")).stdout, /\(already restored\)/);

    // That run has begun a plan, which must not outlast the next loss.
    for (const name of names) await story.publish(name, 1);
    await story.backUp();
    const areBackAgain = await loseStreams(story, names);
    for (const index of [3, 2, 1, 0]) await exits(story, 0, `restore latest --shard ${index}/4`);
    await areBackAgain();
  });

  it("SH-11: the same command means a new restore after the last one has ended, or its streams are lost again", async () => {
    await using story = await start();
    const names = await addStreams(story, 4);
    await story.backUp();
    for (const indexes of [[0, 1], [0, 1], [1], [0, 1]]) {
      const areBack = await loseStreams(story, names);
      for (const index of indexes) await exits(story, 0, `restore latest --shard ${index}/2`);
      if (indexes.length === 1) await exits(story, 0, "restore latest --if-exists skip");
      await areBack();
      for (const name of names) await story.publish(name, 1);
      await story.backUp();
    }
  });

  for (const [version, mode] of testedCases<readonly [string, string]>(
    [["2.15", "merge --yes"]],
    ["2.10", "fail"],
    ["2.15", "fail"],
  )) {
    it(`SH-12: a killed shard continues on another host (${version}, ${mode})`, async () => {
      await using story = await start(version);
      const names = ["A", "B", "C", "D"];
      for (const name of names) {
        await story.server.fill(name, 2);
        await createConsumer(story.server.nc, name, { durable_name: "READER", ack_policy: "explicit" });
      }
      await backUpShards(story, shardsOf(3));
      const areBack = await loseStreams(story, names);
      const line = `restore latest --parallel 1 --if-exists ${mode} --shard`;
      const { proxy } = await story.server.through();
      const stalled = proxy.stallAfter("toServer", 3 * 2 ** 20);
      const killed = startRelight(newHost(story), commandOf(story, `${line} 0/2`, proxy.url));
      await Promise.race([stalled, killed.ended.then((run) => assert.fail(run.stderr))]);
      killed.child.kill("SIGKILL");
      await killed.ended;
      proxy.cut();
      await exits(story, 0, `${line} 1/2`);
      await story.backUp();
      assert.match((await exits(story, 0, `${line} 0/2`)).stderr, /will resume restoring 2 of 4 streams/);
      await areBack();
    });
  }

  for (const copy of testedCases<object>([{ mirror: { name: "ORIGIN" } }], { sources: [{ name: "ORIGIN" }] })) {
    it(`SH-13: a copy with ${Object.keys(copy)} waits for its origin, and continues where it was`, async () => {
      await using story = await start();
      await addPair(story, copy);
      const areBack = await loseStreams(story, ["ORIGIN", "COPY"]);
      const alone = await exits(story, 11, "restore latest --shard 1/2 --wait-for-shards 1s");
      assert.match(alone.stderr, /failed to restore stream "COPY": .*Shard 0\/2 has not started/);
      const waiting = startRelight(newHost(story), commandOf(story, "restore latest --shard 1/2"));
      await new Promise((resolve) => {
        waiting.child.stderr?.on("data", (text: string) => text.includes("Waiting for shard") && resolve(text));
      });
      assert.deepEqual(await story.server.session.api.streamNames(), []);
      await exits(story, 0, "restore latest --shard 0/2");
      assert.equal((await waiting.ended).code, 0);
      await areBack();
      await story.publish("ORIGIN", 5);
      const { api } = story.server.session;
      await eventually(async () => assert.ok((await messagesIn(story, "COPY")) >= 133));
      assert.equal((await api.streamInfo("COPY")).state.last_seq, 133);
    });
  }

  it("SH-13: gives up with 3 where an origin is damaged, or a stream is in the way", widens, async () => {
    await using story = await start();
    await addPair(story, { mirror: { name: "ORIGIN" } });
    await loseStreams(story, ["COPY"]);
    await exits(story, 3, "restore latest --shard 0/2");
    await exits(story, 0, "restore latest --shard 1/2");
    await exits(story, 0, "restore latest --shard 0/2 --if-exists skip");

    await loseStreams(story, ["ORIGIN", "COPY"]);
    for (const { packs, record } of (await latestEntries(story.repository)).values())
      for (const pack of packs.filter((one) => one !== record.pack)) await story.store.delete(`packs/${pack}`);
    await exits(story, 3, "restore latest --shard 0/2");
    const { stderr } = await exits(story, 3, "restore latest --shard 1/2 --wait-for-shards 1s");
    assert.match(stderr, /shard 0\/2 failed to restore origin stream/);
    await exits(story, 2, "restore latest --restore-id x");
    await exits(story, 2, "restore latest --shard 2/2");
  });
});

describe("commands beside shards", () => {
  it("SH-7: notice a shard that did not run, and verify, drill and hold their parts", async () => {
    await using story = await start();
    const names = await addStreams(story, 5);
    const [first] = await backUpShards(story, shardsOf(3).slice(0, 2));
    const late = [{ shard: "2/3", last_backup: null, overdue: true }];
    assert.deepEqual(summaryOf(await exits(story, 3, "verify --json")).late_shards, late);
    await exits(story, 3, "verify");
    await exits(story, 0, "verify --shard 0/3");
    assert.match(
      (await exits(story, 3, "restore latest --if-exists skip")).stderr,
      /shard 2\/3 .* may have no backups/,
    );
    assert.deepEqual(summaryOf(await exits(story, 15, "drill restore --json")).late_shards, late);
    assert.match((await exits(story, 15, "drill restore --shard 2/3")).stdout, /- shard 2\/3 has not run a backup yet/);
    await exits(story, 0, "drill restore --shard 0/3");
    await exits(story, 0, "backup --shard 2/3 --dry-run");
    await exits(story, 0, "backup --shard 2/3");
    assert.equal((await exits(story, 0, "snapshots")).stderr, "");
    await exits(story, 0, "verify --read-data");
    assert.match((await exits(story, 0, `show ${first?.snapshot.id}`)).stderr, /only the streams of shard 0\/3/);
    assert.equal((summaryOf(await exits(story, 0, "hold latest --json")).snapshots as unknown[]).length, 3);
    assert.equal((await exits(story, 0, "release latest")).stdout.match(/Released/g)?.length, 3);
    const drilled: unknown[] = [];
    for (const shard of ["0/2", "1/2"])
      drilled.push(...(summaryOf(await exits(story, 0, `drill restore --json --shard ${shard}`)).streams as unknown[]));
    assert.equal(drilled.length, names.length);
    await exits(story, 0, "drill restore --shard 77/999");
  });
});
