import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { addStreams, backUpShards, shardsOf } from "../../../test/support/shard-story.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { copySnapshots } from "../../maintenance/copy/copy-snapshots.ts";
import { FactReader } from "../../maintenance/overview/facts.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";
import { newestEntries } from "../../repository/log/latest-followed.ts";
import { listLog } from "../../repository/log/log-names.ts";
import { mergeLog } from "../../repository/log/merge-log.ts";
import type { Repository } from "../../repository/repository.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { exactEntries, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { isInShard } from "../../repository/snapshots/shard.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";
import { damagedPacks, verifyAndReport } from "../../repository/verify/verify-repository.ts";
import { followStreams } from "../follow/follow-streams.ts";

const counts = async (repository: Repository): Promise<Record<string, number>> =>
  Object.fromEntries([...(await latestEntries(repository)).values()].map((one) => [one.stream, one.messages]));

const expected = (names: readonly string[], more = 0): Record<string, number> =>
  Object.fromEntries(names.map((name) => [name, Number(name.slice(1)) + 1 + more]));

describe("backups in shards", () => {
  it("SH-2, SH-3: latest and a moment are the union, however often one shard runs", async () => {
    await using story = await RepositoryStory.start("2.15");
    const names = await addStreams(story, 12);
    const backups = await backUpShards(story, shardsOf(20));
    assert.ok(backups.some(({ snapshot }) => snapshot.streams.length === 0));
    assert.equal(backups.flatMap(({ snapshot }) => snapshot.streams).length, 12);
    for (const name of names) await story.publish(name, 2);
    const moment = await story.moment();
    for (const name of names) await story.publish(name, 3);
    for (let run = 0; run < 6; run++) await backUpShards(story, [{ index: 0, count: 20 }]);
    await backUpShards(story, shardsOf(20));
    for (let run = 0; run < 18; run++) await backUpShards(story, [{ index: 0, count: 20 }]);
    assert.deepEqual(await counts(story.repository), expected(names, 5));
    for (const name of names) {
      const { messages } = await story.restored({ streams: [name], at: new Date(moment) });
      assert.equal(messages.length, expected(names, 2)[name]);
    }
    await story.forgetAll();
    assert.equal((await story.repository.snapshots()).length, 20);
    assert.deepEqual(await counts(story.repository), expected(names, 5));
    assert.deepEqual((await verifyAndReport(story.repository, { share: 1 })).damages, []);
  });

  it("SH-5: another number of shards stores no message again, and keeps a loss until it is released", async () => {
    await using story = await RepositoryStory.start("2.15");
    const names = await addStreams(story, 24);
    for (const name of names) {
      await fillStream(story.server.nc, name, { messages: 8, size: 9_000, kind: "random", subjects: [`${name}.a`] });
    }
    await story.backUp();
    await story.server.session.api.deleteStream("S3");
    const found = (await backUpShards(story, shardsOf(4))).flatMap(({ snapshot }) => snapshot.unexpected);
    assert.deepEqual(
      found.map(({ stream, code }) => `${stream} ${code}`),
      ["S3 vanished"],
    );
    for (const count of [7, 2, 1, 8]) {
      for (const name of names.filter((one) => one !== "S3")) await story.publish(name, 1);
      const backups = await backUpShards(story, shardsOf(count));
      const added = backups.reduce((sum, { snapshot }) => sum + snapshot.addedBytes, 0);
      assert.ok(added < 27_000 + 3_000 * count, `${count} shards added ${added} bytes`);
      assert.deepEqual(
        backups.flatMap(({ snapshot }) => snapshot.unexpected),
        [],
      );
      assert.deepEqual(
        backups.flatMap(({ losses }) => losses.map(({ stream }) => stream)),
        ["S3"],
      );
      await story.forgetAll();
    }
    assert.equal((await new FactReader(story.repository).read()).streams.length, 24);
    await releaseStream(story.repository, "S3", { tool: "test" });
    await backUpShards(story, shardsOf(8));
    assert.deepEqual(
      await counts(story.repository),
      expected(
        names.filter((one) => one !== "S3"),
        12,
      ),
    );
  });

  it("lists only its own among many streams, and only one shard misses a name", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { api } = story.server.session;
    for (let index = 0; index < 260; index++)
      await api.request(`STREAM.CREATE.M${index}`, { name: `M${index}`, storage: "memory" });
    const list = await api.streams((name) => name === "M7");
    assert.deepEqual([list.streams.length, list.others?.length], [1, 259]);
    await api.connection.request("M7", "an empty stream in memory has nothing to lose");
    await backUpShards(story, shardsOf(3));
    await api.deleteStream("M7");
    const found = (await backUpShards(story, shardsOf(3))).flatMap(({ snapshot }) => snapshot.unexpected);
    assert.deepEqual(
      found.map(({ stream }) => stream),
      ["M7"],
    );
    const named = shardsOf(3).map((shard) => story.backUp(story.repository, { shard, streams: ["M1", "SLIP"] }));
    assert.equal((await Promise.allSettled(named)).filter(({ status }) => status === "rejected").length, 1);
  });

  it("SH-3: a damaged snapshot of one shard stops a restore, and no backup", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const names = await addStreams(story, 8);
    await backUpShards(story, shardsOf(2));
    const [first] = await backUpShards(story, shardsOf(2));
    await backUpShards(story, [{ index: 1, count: 2 }]);
    await story.store.delete(`snapshots/${first?.snapshot.id}`);
    await story.store.put(`snapshots/${first?.snapshot.id}`, new Uint8Array(99));
    await assert.rejects(exactEntries(story.repository), { code: "REPOSITORY_DAMAGED" });
    assert.deepEqual(await counts(story.repository), expected(names));
    const [next] = await backUpShards(story, [{ index: 0, count: 2 }]);
    assert.ok(next?.results.every((one) => "how" in one && one.how === "unchanged"));
  });

  it("copies latest as the union, and each shard's verification counts for later backups", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const names = await addStreams(story, 8);
    const [first] = await backUpShards(story, shardsOf(5));
    const target = await story.init(new DiskStore(story.server.path("copy")));
    await copySnapshots(story.repository, target, { snapshots: ["latest"], tool: "test" });
    assert.deepEqual(await counts(target), expected(names));
    assert.equal((await target.snapshots()).length, 5);

    const pack = first?.snapshot.streams[0]?.packs[0] ?? assert.fail();
    await story.store.delete(`packs/${pack}`);
    const damages: number[] = [];
    for (const shard of shardsOf(5))
      damages.push((await verifyAndReport(await story.open(), { shard, share: 1 })).damages.length);
    assert.deepEqual(damages, [1, 0, 0, 0, 0]);
    assert.deepEqual([...(await damagedPacks(story.repository))], [pack]);
  });

  it("SH-6: a shard's snapshot absorbs only its own log", async () => {
    await using story = await RepositoryStory.start("2.15");
    const names = await addStreams(story, 6);
    const stop = new AbortController();
    const followed = new Set<string>();
    const following = shardsOf(2).map(async (shard) =>
      followStreams(await story.open(), {
        shard,
        tool: "test",
        snapshotEveryMs: 600_000,
        signal: stop.signal,
        onSnapshot: () => {},
        connect: async () => ({ sessions: [story.server.session], unreachable: [] }),
        onEvent: (event) => event.kind === "following" && followed.add(event.stream),
      }),
    );
    const newest = async () =>
      Object.fromEntries(
        [...(await newestEntries(await story.open())).values()].map((one) => [one.stream, one.messages]),
      );
    try {
      await eventually(async () => assert.equal(followed.size, 6));
      for (const name of names) await story.publish(name, 4);
      await eventually(async () => assert.deepEqual(await newest(), expected(names, 4)));
    } finally {
      stop.abort();
      await Promise.all(following);
    }
    // The log is merged only after this margin.
    await sleep(5_100);
    const shard = { index: 0, count: 2 };
    const { snapshot } = await story.backUp(story.repository, { shard });
    assert.ok(snapshot.streams.every((entry) => isInShard(entry, shard)));
    await mergeLog(story.repository, snapshot, { keepMs: 0 });
    const { objects } = await listLog(story.store);
    assert.deepEqual(
      new Set(objects.map((one) => `${one.shard?.index} ${one.isMerged}`)),
      new Set(["0 true", "1 false"]),
    );
    await forgetSnapshots(story.repository, { last: 1, momentsMs: 0 });
    assert.deepEqual(await newest(), expected(names, 4));
  });
});
