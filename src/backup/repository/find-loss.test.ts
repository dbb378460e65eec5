import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { publishOne } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { releaseStream } from "../../maintenance/release/release-stream.ts";
import { planBackup } from "./plan-backup.ts";

const limits = {
  NONE: {},
  COUNT: { max_msgs: 50 },
  BYTES: { max_bytes: 2_000 },
  AGE: { max_age: 3_600e9 },
  SUBJECT: { max_msgs_per_subject: 2 },
  ROLLUP: { allow_rollup_hdrs: true },
};
const names = Object.keys(limits);

describe("a stream that has fewer messages than at its last backup", () => {
  for (const version of testedVersions(["2.15", "2.10"], "2.9")) {
    it(`RP-45: is reported after a purge, and not when its limits remove them, on ${version}`, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      for (const [name, config] of Object.entries({ ...limits, EXPIRED: {} })) {
        await createStream(nc, { name, subjects: [`${name}.>`], ...config });
        await story.publish(name, 100);
      }
      await story.backUp();
      for (const name of names) await story.publish(name, 40);
      await publishOne(nc, { subject: "ROLLUP.0", headers: [["Nats-Rollup", "all"]] });
      await session.api.request("STREAM.MSG.DELETE.NONE", { seq: 7 });
      const { config } = await session.api.streamInfo("EXPIRED");
      await session.api.request("STREAM.UPDATE.EXPIRED", { ...config, max_age: 1e8, duplicate_window: 1e8 });
      await eventually(async () => assert.equal((await session.api.streamInfo("EXPIRED")).state.messages, 0));
      assert.deepEqual((await story.backUp()).snapshot.unexpected, []);

      for (const name of names) await session.api.request(`STREAM.PURGE.${name}`);
      const expected = names.map((name) => `${name} messages-lost`).sort();
      const planned = await planBackup(story.repository, [session], {});
      for (const { unexpected } of [planned, (await story.backUp()).snapshot]) {
        assert.deepEqual(unexpected.map(({ stream, code }) => `${stream} ${code}`).sort(), expected);
      }
      assert.deepEqual((await story.backUp()).snapshot.unexpected, []);
    });
  }

  it("RP-45, RP-54: keeps its backup from before the loss until it is released", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, { name: "S", subjects: ["S.>"] });
    await story.publish("S", 70);
    const { id } = (await story.backUp()).snapshot;
    const snapshot = await story.moment();
    await story.server.session.api.request("STREAM.PURGE.S", { filter: "S.3" });
    const [loss] = (await story.backUp()).snapshot.unexpected;
    assert.equal(
      loss?.text,
      "the stream lost 10 of 70 messages since the last backup. Its limits do not explain the loss",
    );
    await story.publish("S", 1);
    await story.backUp();
    await story.forgetAll();
    assert.equal((await story.restored({ snapshot })).messages.length, 70);
    assert.equal((await story.restored({ snapshot: id })).messages.length, 70);
    await releaseStream(story.repository, "S", { tool: "relight test" });
    await story.forgetAll();
    await assert.rejects(story.restored({ snapshot }), { code: "BACKUP_EXPIRED" });
    assert.equal((await story.restored({ snapshot: "latest" })).messages.length, 61);
  });
});
