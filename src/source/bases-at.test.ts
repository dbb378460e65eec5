import assert from "node:assert/strict";
import { cp, rm } from "node:fs/promises";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawBucket } from "../../test/support/bucket-clients.ts";
import { eventually } from "../../test/support/eventually.ts";
import { Following, momentOf, valuesIn } from "../../test/support/following.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream, deleteMessage } from "../../test/support/stream-setup.ts";
import { testedCases, widens } from "../../test/support/tested-versions.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import { backupToRepository } from "../backup/repository/backup-to-repository.ts";
import type { Repository } from "../repository/repository.ts";
import type { StreamEntry } from "../repository/snapshots/snapshot.ts";
import { snapshotId } from "../repository/snapshots/snapshot.ts";
import { basesAt } from "./bases-at.ts";
import type { StreamState } from "./stream-state.ts";
import { plainState } from "./stream-state.ts";

const withClock = (story: RepositoryStory, aheadMs: number): Promise<Repository> =>
  story.open({ ...watchedStore(story.store, (_, work) => work()), now: async () => new Date(Date.now() + aheadMs) });

describe("the base of a moment", { concurrency: true }, () => {
  it("is found, with a warning, if an entry is dated before its own record", async () => {
    await using story = await RepositoryStory.start("2.15");
    await (await RawBucket.create(story.server.nc, "B")).put("k", "one");
    const { snapshot } = await story.backUp();
    const time = new Date(Date.parse(snapshot.started) - 3_600_000);
    const takenAt = time.toISOString();
    const streams = snapshot.streams.map((entry) => ({ ...entry, takenAt }));
    await story.repository.writeSnapshot({
      ...snapshot,
      id: snapshotId(time),
      started: takenAt,
      finished: takenAt,
      streams,
    });
    // An endless search is served from caches and starves the timers, so no timeout or request limit would end it.
    const repository = await story.open(story.store);
    const readRecord = repository.readRecord.bind(repository);
    let reads = 0;
    repository.readRecord = async (place) =>
      ++reads < 200 ? await readRecord(place) : assert.fail("an endless search");
    const moment = await momentOf(repository, "KV_B", new Date(+time + 60_000));
    assert.notDeepEqual(moment.warnings, []);
  });

  for (const aheadMs of testedCases([120_000], -120_000)) {
    for (const isFollowed of [false, true]) {
      it(`FO-21: goes by the server's clock if the store's is off by ${aheadMs} ms, followed: ${isFollowed}`, async () => {
        await using story = await RepositoryStory.start("2.15");
        const bucket = await RawBucket.create(story.server.nc, "B");
        const repository = await withClock(story, aheadMs);
        await using following = await Following.prepare(repository, story.server.session);
        if (isFollowed) following.run();
        const moments = new Map<string, Date>();
        for (const value of ["one", "two", "three"]) {
          await bucket.put("k", value);
          await (isFollowed ? following.caughtUp("KV_B") : story.backUp(repository));
          moments.set(value, new Date(await story.moment()));
          await story.backUp(repository);
        }
        for (const [value, at] of moments) {
          const moment = await momentOf(repository, "KV_B", at);
          assert.deepEqual(valuesIn(moment), { k: value });
          const how = aheadMs > 0 ? "behind" : "ahead of";
          if (value !== "three")
            assert.match(moment.warnings[0] ?? "", new RegExp(`clock was .* ${how} the storage clock`));
        }
      });
    }
  }

  for (const [change, expected] of [
    ["a message", 52],
    ["a deletion", 50],
  ] as const) {
    it(
      `FO-21: is continued by ${change} that the follower has dated before it, also after a later loss`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const { nc, session } = story.server;
        await createStream(nc, { name: "S", subjects: ["S.>"] });
        await story.publish("S", 50);
        let confirmed = 0;
        await using following = await Following.start(story.repository, session, {
          onConfirmed: async ([stream]) => {
            confirmed = Date.parse(stream?.at ?? "");
          },
        });
        await story.publish("S", 1);
        await following.caughtUp("S");
        await story.backUp(await withClock(story, 2_500));
        await (change === "a message" ? story.publish("S", 1) : deleteMessage(nc, "S", 7, false));
        const outlived = Date.now() + 4_000;
        await eventually(() => assert.ok(confirmed > outlived));
        const at = new Date(await story.moment());
        await session.api.deleteStream("S");
        await following.interrupted("S");
        await following.stop();
        for (const time of [at, undefined])
          assert.equal((await momentOf(story.repository, "S", time)).messages.length, expected);
      },
    );
  }

  it("FO-21: is found among backups that the store has dated 1 ms apart", async () => {
    const iso = (ms: number): string => new Date(ms).toISOString();
    // By the store's clock, and by the server's. The last answer was slow, so the search leaps too far back.
    const entries = [
      [1_000, 101_000],
      [5_000, 105_000],
      [5_001, 105_500],
      [7_000, 107_000],
      [9_000, 115_000],
    ].map(([taken = 0, seen = 0]) => {
      const named = { account: "A", stream: "S", takenAt: iso(taken) };
      const record = { ...named, serverTime: iso(seen), state: { last_ts: iso(0) }, segments: [], before: [] };
      return { ...named, record } as unknown as StreamEntry;
    });
    const repository = { readRecord: async (record: unknown) => record } as Repository;
    const backupsAt = async (until: Date): Promise<Map<string, StreamState>> => {
      const index = entries.findLastIndex(({ takenAt }) => takenAt <= until.toISOString());
      const entry = entries[index];
      const next = entries[index + 1];
      return new Map(
        entry && [
          ["A/S", entry.takenAt === until.toISOString() ? plainState(entry) : { ...plainState(entry), next, until }],
        ],
      );
    };
    const baseAt = async (ms: number): Promise<string | undefined> =>
      (await basesAt(repository, new Date(ms), backupsAt)).states.get("A/S")?.entry.takenAt;
    assert.deepEqual(await Promise.all([105_200, 106_000, 108_000].map(baseAt)), [5_000, 5_001, 7_000].map(iso));
  });

  for (const firstAheadMs of [-120_000, -200_000]) {
    it(
      `FO-21: is found although the backups disagree about the store's clock; the first: ${firstAheadMs} ms`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const bucket = await RawBucket.create(story.server.nc, "B");
        const backUp = async (value: string, aheadMs: number): Promise<void> => {
          await bucket.put("k", value);
          await story.backUp(await withClock(story, aheadMs));
        };
        await backUp("one", firstAheadMs);
        await backUp("two", -120_000);
        await backUp("three", -120_000);
        const at = new Date(await story.moment());
        // An answer that takes seconds, as during an election, has the same effect.
        await sleep(4_000);
        await backUp("four", -124_000);
        assert.deepEqual(valuesIn(await momentOf(story.repository, "KV_B", at)), { k: "three" });
      },
    );
  }

  for (const aheadMs of [-120_000, 120_000]) {
    it(
      `FO-21: is found for streams that were not there by the store's clock, which is off by ${aheadMs} ms`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const { nc } = story.server;
        const backUp = async (ms: number): Promise<unknown> => story.backUp(await withClock(story, ms));
        const create = async (name: string, value: string): Promise<RawBucket> => {
          const bucket = await RawBucket.create(nc, name);
          await bucket.put("k", value);
          return bucket;
        };
        const stays = await create("STAYS", "old");
        await create("AGAIN", "old");
        await backUp(-400_000);
        await nc.request("$JS.API.STREAM.DELETE.KV_AGAIN");
        await backUp(-400_000);
        await stays.put("k", "new");
        // A slow answer has the same effect: this backup tells a smaller difference than the next one has.
        await backUp(aheadMs - 2_000);
        const buckets = [await create("AGAIN", "then"), await create("NEW", "then")];
        await backUp(aheadMs);
        const at = new Date(await story.moment());
        await create("LATER", "later");
        for (const bucket of buckets) await bucket.put("k", "later");
        await sleep(4_000);
        await backUp(aheadMs - 4_000);
        for (const stream of ["KV_AGAIN", "KV_NEW"])
          assert.deepEqual(valuesIn(await momentOf(story.repository, stream, at)), { k: "then" }, stream);
        if (aheadMs > 0) await assert.rejects(momentOf(story.repository, "KV_LATER", at));
      },
    );
  }

  it("FO-21: is not a later run that has found the stream unchanged after a rollback", widens, async () => {
    await using story = await RepositoryStory.start("2.15");
    const { server, session, nc } = story.server;
    await createStream(nc, { name: "S", subjects: ["S"] });
    for (let count = 0; count < 100; count++) await nc.request("S", "m");
    const older = story.server.path("older");
    await server.terminate("SIGTERM");
    await cp(server.storeDirectory, older, { recursive: true });
    await server.launch();
    await eventually(() => session.api.streamInfo("S"));
    const repository = await withClock(story, -120_000);
    await using following = await Following.start(repository, session);
    await deleteMessage(nc, "S", 2, false);
    await following.caughtUp("S");
    const at = new Date(await story.moment());
    await following.stop();

    await server.kill();
    await rm(server.storeDirectory, { recursive: true });
    await cp(older, server.storeDirectory, { recursive: true });
    await server.launch();
    await eventually(() => session.api.streamInfo("S"));
    await story.backUp(repository);
    assert.deepEqual((await momentOf(repository, "S", at)).messages.slice(0, 2), ["1 S m", "3 S m"]);
  });

  for (const isFirst of [false, true]) {
    it(
      `FO-21: is not a backup that has read on after it: ${isFirst ? "the first" : "a later"} one`,
      widens,
      async () => {
        await using story = await RepositoryStory.start("2.15");
        const { server, repository } = story;
        const bucket = await RawBucket.create(server.nc, "B");
        await bucket.put("cold", "c");
        await bucket.put("k", "0");
        await using following = isFirst ? undefined : await Following.start(repository, server.session);
        // Over this link, the key is overwritten between any state that the backup sees and its reading.
        const far = await server.through({ delayMs: 15 }, "30s");
        const moments: (readonly [value: string, at: Date])[] = [];
        let isDone = false;
        const backup = backupToRepository(repository, far.session, { tool: "test" }).finally(() => {
          isDone = true;
        });
        for (let value = 1; !isDone; value++) {
          await bucket.put("k", String(value));
          moments.push([String(value), new Date(await story.moment())]);
        }
        const [{ takenAt } = assert.fail()] = (await backup).snapshot.streams;
        await bucket.put("k", "last");
        await following?.caughtUp("KV_B");
        const during = moments.filter(([, at]) => at.toISOString() > takenAt);
        for (const [value, at] of during.filter((_, index) => index % Math.ceil(during.length / 10) === 0)) {
          const moment = await momentOf(repository, "KV_B", at);
          if (moment.warnings.length === 0) assert.deepEqual(valuesIn(moment), { cold: "c", k: value });
          else if (!isFirst) assert.ok(valuesIn(moment).k, moment.warnings.join());
        }
      },
    );
  }
});
