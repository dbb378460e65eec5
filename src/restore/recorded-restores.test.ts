import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type RestoreStreamsOptions, restoreStreams } from "../../test/support/flat-restores.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { isLong, widens } from "../../test/support/tested-versions.ts";
import { watchedStore } from "../../test/support/watched-store.ts";
import { planBackup } from "../backup/repository/plan-backup.ts";
import { unreleasedLosses } from "../repository/losses/unreleased-losses.ts";
import { readDifferences } from "../repository/reports/differences.ts";
import { readRestores } from "../repository/restores/restore-records.ts";
import { findSnapshot } from "../repository/snapshots/find-snapshot.ts";
import { latestEntries } from "../repository/snapshots/latest-entries.ts";
import { readOnlyStore } from "../repository/store/guarded-store.ts";
import { repositorySources } from "../source/repository-source.ts";
import { type StreamSelection, selectStreams } from "../source/select-streams.ts";
import { RestoreLog } from "./job/restore-log.ts";

// On 2.10 a restored stream keeps its creation time, so that it is harder to tell from the one before.
for (const version of isLong ? ["2.10", "2.14", "2.15"] : ["2.10"]) {
  describe(`a recorded restore on ${version}`, () => {
    let story: RepositoryStory;
    before(async () => {
      story = await RepositoryStory.start(version, { encrypted: false });
    });
    after(() => story[Symbol.asyncDispose]());

    /** Backs up a stream, and returns what the run has reported of it. */
    const backUp = async (stream: string): Promise<readonly string[]> => {
      const { snapshot } = await story.backUp(story.repository, { streams: [`${stream}`, "ALWAYS"] });
      return snapshot.unexpected.filter((one) => one.stream === stream).map(({ code }) => code);
    };
    /** Makes a stream and backs it up. Returns a moment after that. */
    const begin = async (name: string, count: number, config = {}): Promise<string> => {
      await createStream(story.server.nc, { name: "ALWAYS", subjects: ["ALWAYS.>"] });
      await createStream(story.server.nc, { name, subjects: [`${name}.>`], ...config });
      await story.publish(name, count);
      await backUp(name);
      return await story.moment();
    };
    const replace = (stream: string, at: string, more: Partial<RestoreStreamsOptions> = {}): Promise<void> =>
      story.restore(
        { streams: [stream], snapshot: at },
        { ifExists: "replace", repository: story.repository, ...more },
      );
    const openLosses = async (stream: string): Promise<number> => {
      const entries = [...(await latestEntries(story.repository)).values()];
      const losses = unreleasedLosses(entries, await readRestores(story.repository, { after: entries }));
      return losses.find((one) => one.stream === stream)?.backups.length ?? 0;
    };
    const countAt = async (stream: string, selection: Partial<StreamSelection>): Promise<number> =>
      (await story.restored({ streams: [stream], ...selection })).messages.length;

    it("RP-80: ends its loss at once, and the next backup reports nothing", async () => {
      await begin("PURGED", 30);
      // The record is now older than the entry.
      await backUp("PURGED");
      const whole = await story.moment();
      await purgeStream(story.server.nc, "PURGED");
      await story.publish("PURGED", 5);
      assert.deepEqual([await backUp("PURGED"), await openLosses("PURGED")], [["messages-lost"], 1]);
      const purged = await story.moment();
      await replace("PURGED", whole);
      assert.equal(await openLosses("PURGED"), 0);
      await story.publish("PURGED", 10);
      const restored = await story.moment();
      await story.publish("PURGED", 10);
      const plan = await planBackup(story.repository, [story.server.session], { streams: ["PURGED"] });
      assert.deepEqual([plan.unexpected, plan.losses], [[], []]);
      assert.deepEqual([await backUp("PURGED"), await backUp("PURGED"), await openLosses("PURGED")], [[], [], 0]);
      const differencesOf = await readDifferences(story.repository);
      for (const entry of (await latestEntries(story.repository, new Date(purged))).values()) {
        assert.deepEqual(differencesOf(entry), []);
      }
      await story.forgetAll();
      const counts = [];
      for (const snapshot of [whole, purged, restored, "latest"]) counts.push(await countAt("PURGED", { snapshot }));
      assert.deepEqual(counts, [30, 5, 40, 50]);
    });

    it("RP-80: that merges keeps every moment, also where sequences have moved", widens, async () => {
      for (const name of ["KEPT", "MOVED"]) {
        const whole = await begin(name, 30);
        if (name === "KEPT") await purgeStream(story.server.nc, name);
        else await story.server.session.api.deleteStream(name);
        await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
        await story.publish(name, 5);
        // Only the safety snapshot notices the loss.
        await replace(name, whole, { ifExists: "merge" });
        assert.equal(await openLosses(name), 0);
        const { safety } = (await readRestores(story.repository)).at(-1) ?? assert.fail();
        const { streams } = await story.repository.readSnapshot(await findSnapshot(story.repository, safety ?? ""));
        const saved = streams.find(({ stream }) => stream === name) ?? assert.fail();
        const { serverTime = "" } = await story.repository.readRecord(saved.record);
        const blocked = new Date(Date.parse(serverTime) + 1).toISOString();
        await story.publish(name, 2);
        const merged = await story.moment();
        await story.publish(name, 3);
        assert.deepEqual([await backUp(name), await openLosses(name)], [[], 0]);
        await story.forgetAll();
        const found = [];
        for (const snapshot of [whole, blocked, merged, "latest"]) found.push(await countAt(name, { snapshot }));
        assert.deepEqual(found, [30, 5, 37, 40], name);
      }
    });

    it("RP-81: hides no loss that comes after it", async () => {
      const whole = await begin("TWICE", 30);
      await purgeStream(story.server.nc, "TWICE");
      await backUp("TWICE");
      await replace("TWICE", whole);
      await purgeStream(story.server.nc, "TWICE");
      assert.deepEqual([await backUp("TWICE"), await openLosses("TWICE")], [["messages-lost"], 1]);

      await replace("TWICE", whole);
      await story.server.session.api.deleteStream("TWICE");
      assert.deepEqual(await backUp("TWICE").catch(() => "failed"), "failed", "a named stream that is gone");
      await replace("TWICE", whole);
      await story.server.session.api.deleteStream("TWICE");
      const { snapshot } = await story.backUp();
      assert.ok(snapshot.unexpected.some(({ stream, code }) => stream === "TWICE" && code === "vanished"));
      // The backup after the last replacement has confirmed that the earlier losses were undone.
      assert.equal(await openLosses("TWICE"), 1);

      const early = await begin("ANEW", 10);
      await story.publish("ANEW", 20);
      await backUp("ANEW");
      await replace("ANEW", early);
      await story.server.session.api.deleteStream("ANEW");
      await createStream(story.server.nc, { name: "ANEW", subjects: ["ANEW.>"] });
      await story.publish("ANEW", 15);
      assert.deepEqual(await backUp("ANEW"), ["created-anew"]);
    });

    it("RP-81: is not blamed for what limits remove afterwards", widens, async () => {
      for (const [name, limit] of Object.entries({ COUNT: { max_msgs: 40 }, BYTES: { max_bytes: 2_000 } })) {
        const early = await begin(name, 30, limit);
        await story.publish(name, 50);
        await backUp(name);
        await replace(name, early);
        await story.publish(name, 25);
        assert.deepEqual(await backUp(name), [], name);
      }
    });

    it("RP-82: ends only the losses whose messages came back, on the servers that are backed up", async () => {
      const first = await begin("SOME", 20);
      await purgeStream(story.server.nc, "SOME");
      await story.publish("SOME", 20);
      await backUp("SOME");
      const second = await story.moment();
      await purgeStream(story.server.nc, "SOME");
      await backUp("SOME");
      const { repository } = story;
      await story.restore({ streams: ["SOME"], snapshot: second }, { as: "ASIDE", repository });
      await replace("SOME", second, { cut: { select: { subjects: ["SOME.5"] } } });
      assert.deepEqual([await openLosses("SOME"), await backUp("SOME"), await openLosses("SOME")], [2, [], 2]);

      await using other = await StoryServer.start(version);
      const states = await selectStreams(repository, { streams: ["SOME"], snapshot: first });
      const sources = repositorySources(repository, states);
      await restoreStreams(other.session, { sources, repository, ifExists: "fail", tool: "test" });
      assert.equal((await readRestores(repository)).at(-1)?.isElsewhere, true);
      assert.deepEqual([await openLosses("SOME"), await backUp("SOME"), await openLosses("SOME")], [2, [], 2]);

      await replace("SOME", second);
      assert.deepEqual([await openLosses("SOME"), await backUp("SOME"), await openLosses("SOME")], [1, [], 1]);
    });

    it("RP-83: makes a backup leave its streams alone while it runs", async () => {
      await begin("BUSY", 20);
      {
        await using log = new RestoreLog(story.server.session, { repository: story.repository });
        await log.announce(["BUSY"]);
        await story.server.session.api.deleteStream("BUSY");
        assert.deepEqual(await backUp("BUSY"), []);
        await createStream(story.server.nc, { name: "BUSY", subjects: ["BUSY.>"] });
        const { postponed, snapshot } = await story.backUp();
        assert.deepEqual(postponed, [{ account: "$G", stream: "BUSY" }]);
        assert.equal(snapshot.streams.find(({ stream }) => stream === "BUSY")?.messages, 20);
      }
      assert.deepEqual(await backUp("BUSY"), ["created-anew"]);
    });

    it("RP-84: needs few reports for many streams, and only warns if it cannot be recorded", async () => {
      const names = Array.from({ length: 12 }, (_, index) => `MANY${index}`);
      for (const name of names) await createStream(story.server.nc, { name });
      await story.backUp();
      const restore = async (options: Partial<RestoreStreamsOptions>): Promise<void> => {
        for (const name of names) await story.server.session.api.deleteStream(name);
        const states = await selectStreams(story.repository, { snapshot: "latest", streams: names });
        const sources = repositorySources(story.repository, states);
        const results = await restoreStreams(story.server.session, {
          sources,
          ifExists: "fail",
          tool: "t",
          ...options,
        });
        assert.deepEqual(new Set(results.map(({ status }) => status)), new Set(["restored"]));
      };
      const warnings: string[] = [];
      const onUnrecorded = (text: string): void => void warnings.push(text);
      await restore({ repository: story.repository.through(readOnlyStore(story.store)), onUnrecorded });
      assert.match(warnings.join("\n"), /^failed to record the restore[^\n]*$/);
      let reports = 0;
      const counting = watchedStore(story.store, ({ kind, name }, work) => {
        if (kind === "put" && /^reports\/.*-restore$/.test(name)) reports++;
        return work();
      });
      const began = performance.now();
      await restore({ repository: story.repository.through(counting) });
      assert.ok(reports <= 1 + (performance.now() - began) / 3_000, `${reports} reports`);
      const recorded = (await readRestores(story.repository)).map(({ stream }) => stream);
      assert.deepEqual(recorded.filter((name) => names.includes(name)).sort(), names.sort());
    });
  });
}
