import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../../test/support/compare-streams.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions, widens } from "../../../test/support/tested-versions.ts";
import { watchedStore } from "../../../test/support/watched-store.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import { systemClock } from "../../system/clock.ts";
import { type ExactState, listedState, seeStream } from "../reader/live-messages.ts";
import { readBlocks, suitsBlocks } from "../reader/read-blocks.ts";
import { backupToRepository } from "./backup-to-repository.ts";

for (const version of testedVersions(["2.10"], "2.11", "2.12", "2.14")) {
  describe(`the blocks of a large stream on ${version}`, () => {
    let story: RepositoryStory;
    before(async () => {
      story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"] });
      await fillStream(nc, "S", { messages: 70_000, size: 950, kind: "random", subjects: ["S.a", "S.b"] });
      await publishAll(nc, [
        { subject: "S.a", payload: "with headers", headers: [["X-A", "1"]] },
        { subject: "S.b", payload: "" },
        { subject: "S.c", payload: "last" },
      ]);
      for (const sequence of [1, 7, 8, 2_000]) await deleteMessage(nc, "S", sequence, sequence % 2 === 0);
    });
    after(() => story[Symbol.asyncDispose]());

    async function state(): Promise<ExactState> {
      const { session } = story.server;
      const now = (): string => new Date().toISOString();
      return (await listedState(session, await seeStream(session, "S", now), now)) ?? assert.fail();
    }

    /** Returns where to read on, after it has checked that the sink has exactly the messages before that. */
    async function read(
      exact: ExactState,
      { room = async () => {}, monotonic = (): number => 0 } = {},
    ): Promise<number> {
      const got: number[] = [];
      const next = await readBlocks({ clock: { ...systemClock, monotonic } }, story.server.session, exact, {
        messages: ({ rows, count }) => void got.push(...rows.sequence.subarray(0, count)),
        room,
      });
      const all = Array.from({ length: next }, (_, sequence) => sequence);
      assert.deepEqual(
        got,
        all.filter((sequence) => exact.live.has(sequence)),
      );
      return next;
    }

    /** A server needs a moment to notice the end of the last snapshot, and a busy machine can stall the next one. */
    const endsBetween = (least: number, most: number, reading: () => Promise<number>): Promise<void> =>
      eventually(async () => {
        const next = await reading();
        assert.ok(next >= least && next <= most, `it ended at ${next}`);
      });

    it("make its first backup, which restores the same messages", async () => {
      const { nc, session } = story.server;
      const advisories = nc.subscribe("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_CREATE.S");
      const original = await readStream(nc, "S");
      await story.backUp();
      await eventually(async () => assert.equal(advisories.getReceived(), 1));
      await session.api.deleteStream("S");
      await story.restore({});
      assertSameStream(original, await readStream(nc, "S"));
    });

    it("give all messages but the last one", async () => {
      const exact = await state();
      await endsBetween(exact.live.last, exact.live.last, () => read(exact));
    });

    it("end before a message that the snapshot lacks", async () => {
      const exact = await state();
      await eventually(() => deleteMessage(story.server.nc, "S", 20_000, true));
      await endsBetween(15_000, 20_000, () => read(exact));
    });

    it("are given up if the store is slow", widens, async () => {
      const exact = await state();
      let now = 0;
      const room = async (): Promise<void> => {
        now += 1_000;
      };
      await endsBetween(2, 20_000, () => read(exact, { room, monotonic: () => now }));
    });

    it("leave the server free for deletions and other snapshots while the store hangs", widens, async () => {
      const exact = await state();
      const hangs = Promise.withResolvers<void>();
      const goesOn = Promise.withResolvers<void>();
      const room = (): Promise<void> => {
        hangs.resolve();
        return goesOn.promise;
      };
      const reading = endsBetween(2, 50_000, () => read(exact, { room }));
      await Promise.race([hangs.promise, reading]);
      await endsBetween(exact.live.last, exact.live.last, () => read(exact));
      await eventually(() => deleteMessage(story.server.nc, "S", 60_000, false));
      goesOn.resolve();
      await reading;
    });
  });
}

it("a first backup has every message if the leader dies during its snapshot", widens, async () => {
  await using on = await StoryCluster.start("2.14");
  const nc = on.session.api.connection;
  await createStream(nc, { name: "S", subjects: ["S"], num_replicas: 3 });
  await fillStream(nc, "S", { messages: 100_000, size: 950, kind: "random", subjects: ["S"] });
  const original = await readStream(nc, "S");
  const leader = on.cluster.node((await on.session.api.streamInfo("S")).cluster?.leader ?? "");
  await using session = await openTestSession(on.cluster.servers.find((one) => one !== leader)?.url ?? "");
  const advisories = session.api.connection.subscribe("$JS.EVENT.ADVISORY.STREAM.SNAPSHOT_CREATE.S");
  await using story = await RepositoryStory.start("2.14");
  const store = watchedStore(story.store, async ({ kind, name }, work) => {
    if (kind === "put" && name.startsWith("packs/") && leader.running) await leader.kill();
    return await work();
  });
  const { results } = await backupToRepository(await story.open(store), session, { tool: "test" });
  assert.deepEqual(
    results.filter(({ status }) => status === "failed"),
    [],
  );
  assert.ok(advisories.getReceived() > 0 && !leader.running);
  await story.restore({ streams: ["APP/S"] }, { replicas: 1 });
  assertSameStream(original, await readStream(story.server.nc, "S"), { streamConfig: ["num_replicas"] });
});

it("reads no blocks where a snapshot gains nothing, or could make replicas differ", () => {
  const suits = (version: string, config: object = {}, bytes = 1e9): boolean =>
    suitsBlocks({ hostVersion: parseServerVersion(version) ?? assert.fail(), topology: "cluster" }, {
      config,
      state: { bytes, messages: 2e6 },
    } as StreamInfo);
  const versions = ["2.9.25", "2.10.11", "2.10.12", "2.12.2", "2.12.3", "2.15.0"];
  const suited = (config?: object): string[] => versions.filter((version) => suits(version, config));
  assert.deepEqual(suited(), ["2.10.12", "2.12.2", "2.12.3"]);
  assert.deepEqual(suited({ num_replicas: 3, deny_delete: true }), suited());
  assert.deepEqual(suited({ num_replicas: 3 }), ["2.12.3"]);
  assert.deepEqual(suited({ retention: "workqueue" }), ["2.12.3"]);
  assert.deepEqual(suited({ storage: "memory" }), []);
  assert.deepEqual([suits("2.14.0", {}, 1e7), suits("2.14.0", {}, 1e10)], [false, false]);
});
