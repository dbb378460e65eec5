import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { restoreStreams } from "../../test/support/flat-restores.ts";
import { publishOne } from "../../test/support/publish.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { repositorySources } from "../source/repository-source.ts";
import { selectStreams } from "../source/select-streams.ts";

describe("a time between two backups", () => {
  it("RP-41: restores the messages up to then, including those that were deleted since the earlier backup", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { api } = story.server.session;
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 10);
    await story.backUp();
    await story.publish("S", 5);
    // Server and client have the same clock here, so a short pause is enough.
    await sleep(20);
    const moment = new Date();
    await sleep(20);
    await story.publish("S", 5);
    await api.request("STREAM.MSG.DELETE.S", { seq: 3 });
    await api.request("STREAM.MSG.DELETE.S", { seq: 12 });
    await story.backUp();
    const sequencesOf = async (at?: Date): Promise<readonly number[]> => {
      const { messages } = await story.restored({ at });
      return Array.from({ length: messages.length }, (_, index) => messages.sequenceAt(index));
    };
    const range = (last: number): readonly number[] => Array.from({ length: last }, (_, index) => index + 1);
    // Message 12 was published and deleted between the backups, so no backup has it.
    assert.deepEqual(
      await sequencesOf(moment),
      range(15).filter((one) => one !== 12),
    );
    assert.deepEqual(
      await sequencesOf(),
      range(20).filter((one) => one !== 3 && one !== 12),
    );
  });

  const limits = {
    COUNT: { max_msgs: 50 },
    BYTES: { max_bytes: 2_000 },
    LAST: { max_msgs_per_subject: 1, discard: "new" },
    HISTORY: { max_msgs_per_subject: 5, allow_rollup_hdrs: true },
    ROLLED: { allow_rollup_hdrs: true },
  };
  for (const version of testedVersions(["2.15"], "2.10")) {
    it(`RP-41: omits the messages that limits and rollups had removed by then, on ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      for (const [name, config] of Object.entries(limits)) {
        await createStream(nc, { name, subjects: [`${name}.>`], ...config });
        await story.publish(name, 100);
      }
      await story.backUp();
      await publishOne(nc, { subject: "HISTORY.4", headers: [["Nats-Rollup", "sub"]] });
      await publishOne(nc, { subject: "HISTORY.5", headers: [["Nats-Rollup", "Sub"]] });
      await publishOne(nc, { subject: "ROLLED.4", headers: [["Nats-Rollup", "ALL"]] });
      const then: StreamContents[] = [];
      for (const name of Object.keys(limits)) {
        await story.publish(name, 3);
        then.push(await readStream(nc, name));
      }
      const snapshot = await story.moment();
      for (const { name } of then) await publishOne(nc, { subject: `${name}.6`, payload: "later" });
      await story.backUp();
      for (const stream of then) {
        await session.api.deleteStream(stream.name);
        await story.restore({ snapshot, streams: [stream.name] });
        assertSameStream(stream, await readStream(nc, stream.name));
      }
    });
  }

  it("RP-41: the restore warns of missing messages, and creates no stream that did not exist", async () => {
    await using story = await RepositoryStory.start("2.15");
    const { nc, session } = story.server;
    const warningsAt = async (snapshot: string): Promise<string> => {
      const states = await selectStreams(story.repository, { snapshot, streams: ["S"] });
      const options = { ifExists: "fail", as: "T", dryRun: true, tool: "test" } as const;
      return String(
        (await restoreStreams(session, { sources: repositorySources(story.repository, states), ...options }))[0]?.plan
          ?.warnings,
      );
    };
    const beforeCreation = await story.moment();
    await createStream(nc, { name: "S", subjects: ["S.>"] });
    const beforeBackup = await story.moment();
    await sleep(20);
    await story.backUp();
    await story.publish("S", 5);
    const beforePurge = await story.moment();
    await session.api.request("STREAM.PURGE.S");
    await sleep(20);
    await story.backUp();
    await assert.rejects(warningsAt(beforeCreation), { code: "STREAM_NOT_FOUND" });
    assert.match(await warningsAt(beforeBackup), /the time of the oldest backup/);
    assert.match(await warningsAt(beforePurge), /up to 5 messages may be missing/);
    assert.match(await warningsAt("2100-01-01T00:00:00Z"), /the last backup is from/);
  });
});
