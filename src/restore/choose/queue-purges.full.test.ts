import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../test/support/eventually.ts";
import { Following, stateOf } from "../../../test/support/following.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { mergeOf, UndoScene } from "../../../test/support/undo-scene.ts";
import { recordAuditEvents } from "../../repository/reports/audit-events.ts";
import { Accidents } from "./find-accidents.ts";

describe("the purge of a followed queue without an audit event", () => {
  for (const retention of ["workqueue", "interest"]) {
    it(`names the last state before it, although the consumers lag (${retention})`, async () => {
      await using story = await RepositoryStory.start("2.15");
      const { repository } = story;
      const { nc, session } = story.server;
      await createStream(nc, { name: "Q", subjects: ["Q.>"], retention });
      await createConsumer(nc, "Q", { durable_name: "worker" });
      await using following = await Following.start(repository, session);
      const work = async (rounds: number): Promise<void> => {
        for (let round = 0; round < rounds; round++) {
          await story.publish("Q", 5);
          await answer(nc, await fetchMessages(nc, "Q", "worker", 3));
          await following.caughtUp("Q");
        }
      };
      await story.publish("Q", 300);
      await work(3);
      await purgeStream(nc, "Q");
      await work(3);
      const check = async (): Promise<void> => {
        const { entry } = await stateOf(repository, "Q");
        const accidents = await (await Accidents.open(repository, session)).of(entry);
        assert.deepEqual(
          accidents.map(({ kind, messages }) => [kind, messages]),
          [["purged", 306]],
        );
      };
      await eventually(check);
      await following.snapshot();
      await work(2);
      await check();
    });
  }
});

describe("a merge of the latest backups after a recorded purge", () => {
  it("needs no counters, reruns no later job, and changes nothing when it is repeated", async () => {
    await using story = await RepositoryStory.start("2.15");
    const scene = await new UndoScene("Q", story.server.session, story.repository).create({ retention: "workqueue" });
    await createConsumer(scene.nc, "Q", { durable_name: "worker", ack_wait: 3_600e9 });
    const purged = await scene.publish(20);
    await fetchMessages(scene.nc, "Q", "worker", 20);
    await scene.backUp();
    await sleep(100);
    await purgeStream(scene.nc, "Q");
    const at = new Date().toISOString();
    await recordAuditEvents(story.repository, [
      { kind: "purge", account: "$G", stream: "Q", at, receivedAt: at, messages: 20, client: {} },
    ]);
    const newer = await scene.publish(10);
    await scene.backUp();
    await scene.consume("worker", 6);

    mergeOf(await scene.mergeLatest());
    assert.deepEqual((await scene.consumeAll("worker", 24)).sort(), [...purged, ...newer.slice(6)].sort());
    assert.equal((await scene.mergeLatest()).status, "skipped");
    assert.deepEqual(await scene.accidents(), []);
  });
});
