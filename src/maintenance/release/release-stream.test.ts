import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { targets } from "../../../test/support/sketch-overview.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { isLong } from "../../../test/support/tested-versions.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { holdSnapshot, releaseSnapshot } from "../../repository/retention/holds.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { planRelease, releaseStream } from "./release-stream.ts";

const tool = "relight test";
const config = { name: "S", subjects: ["S.>"] };

const endings: Readonly<Record<string, (story: RepositoryStory) => Promise<void>>> = {
  vanished: async () => {},
  "created-anew": async (story) => {
    await createStream(story.server.nc, config);
    await story.publish("S", 30);
  },
  "went back": async (story) => {
    await createStream(story.server.nc, config);
    await story.publish("S", 5);
  },
};

describe("the last backup of a stream that is no longer there", () => {
  for (const [ending, begin] of Object.entries(endings).slice(0, isLong ? undefined : 1)) {
    it(`RP-54: ${ending}: survives every forget until it is released`, async () => {
      await using story = await RepositoryStory.start("2.15");
      await createStream(story.server.nc, config);
      await createStream(story.server.nc, { name: "OTHER", subjects: ["OTHER.>"] });
      await story.publish("S", 20);
      await story.backUp();
      await story.server.session.api.deleteStream("S");
      await begin(story);
      for (let run = 0; run < 3; run++) {
        await story.publish("OTHER", 1);
        assert.equal((await story.backUp()).snapshot.unexpected.length, run === 0 ? 1 : 0);
        await story.forgetAll();
      }
      assert.equal((await story.repository.snapshots()).length, 2, "the newest one, and the last one before the loss");
      const plan = await planRelease(story.repository, "S");
      assert.deepEqual(
        plan.kept.map(({ messages }) => messages),
        [20],
      );
      const at = new Date(plan.kept[0]?.takenAt ?? "");
      const then = await selectStreams(story.repository, { snapshot: "latest", at, streams: [] });
      assert.ok(then.some(({ entry }) => entry.stream === "S"));
      assert.equal((await story.restored({ at, streams: ["S"] })).messages.length, 20);
      const packs = (await story.repository.packs()).length;
      assert.deepEqual(await releaseStream(story.repository, "S", { tool }), plan);
      await story.forgetAll();
      assert.ok((await story.repository.packs()).length < packs);
      assert.deepEqual((await verifyRepository(story.repository, { share: 1 })).damages, []);
      if (ending === "vanished") {
        await assert.rejects(planRelease(story.repository, "S"), { code: "STREAM_NOT_FOUND" });
      } else {
        assert.deepEqual((await planRelease(story.repository, "S")).kept, []);
        assert.ok([5, 30].includes((await story.restored({ streams: ["S"] })).messages.length));
      }
      assert.equal((await story.restored({ streams: ["OTHER"] })).messages.length, 3);
    });
  }

  it("RP-54: of a stream that the agent excludes is released, unless somebody has backed the stream up since", async () => {
    await using story = await RepositoryStory.start("2.15");
    for (const name of ["S", "OTHER"]) {
      await createStream(story.server.nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 20);
    }
    const reasons = async (name: string) => (await planRelease(story.repository, name)).kept.map((one) => one.reason);
    const exclude = async (): Promise<void> => {
      // Times have a resolution of a millisecond, and a file's time can lag by some.
      await sleep(50);
      await writeReport(story.repository, "targets", { ...targets, exclude: ["S"] });
      await sleep(50);
    };
    await exclude();
    await story.backUp();
    assert.deepEqual(await reasons("S"), []);
    await exclude();
    await story.backUp(story.repository, { exclude: ["S"] });
    assert.deepEqual([await reasons("S"), await reasons("OTHER")], [["the stream is excluded from backups"], []]);
    await releaseStream(story.repository, "S", { tool });
    await story.backUp(story.repository, { exclude: ["S"] });
    await story.forgetAll();
    await assert.rejects(planRelease(story.repository, "S"), { code: "STREAM_NOT_FOUND" });
    assert.equal((await story.restored({ streams: ["OTHER"] })).messages.length, 20);
  });

  it("RP-55: a held snapshot is not forgotten before it is released", async () => {
    await using story = await RepositoryStory.start("2.15");
    await createStream(story.server.nc, config);
    for (let run = 0; run < 3; run++) await story.backUp();
    const [first] = await story.repository.snapshots();
    const id = await holdSnapshot(story.repository, first?.id ?? "");
    await holdSnapshot(story.repository, id);
    await story.forgetAll();
    assert.deepEqual([(await story.repository.snapshots()).length, first?.id], [2, id]);
    assert.equal(await releaseSnapshot(story.repository, id.slice(0, 20)), id);
    await assert.rejects(releaseSnapshot(story.repository, id), /no snapshot on hold/);
    await story.forgetAll();
    assert.equal((await story.repository.snapshots()).length, 1);
  });
});
