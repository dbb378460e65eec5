import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { type Outgoing, publishAll } from "../../../test/support/publish.ts";
import { readStream, type StreamContents } from "../../../test/support/read-stream.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { compareLive } from "../../maintenance/verify/compare-live.ts";
import { readDifferences } from "../../repository/reports/differences.ts";
import { Run } from "../../repository/runs/run.ts";
import type { Snapshot } from "../../repository/snapshots/snapshot.ts";
import { encodeRecord } from "../../repository/snapshots/stream-record.ts";
import type { RepositoryBackup } from "./backup-to-repository.ts";

const bucket = { name: "S", subjects: ["S.>"], max_msgs_per_subject: 1 };
/** 200 of them make a segment that later backups keep. */
const keys = (prefix: string, count: number): readonly Outgoing[] =>
  Array.from({ length: count }, (_, key) => ({ subject: `S.${prefix}.${key}`, payload: randomBytes(3000) }));
const codesOf = ({ snapshot }: RepositoryBackup): readonly string[] => snapshot.unexpected.map(({ code }) => code);
const rowsOf = ({ messages }: StreamContents): readonly unknown[] =>
  Array.from({ length: messages.length }, (_, row) => messages.at(row));

async function assertSame(story: RepositoryStory): Promise<void> {
  const live = rowsOf(await readStream(story.server.nc, "S"));
  await story.server.session.api.deleteStream("S");
  assert.deepEqual(rowsOf(await story.restored({ streams: ["S"] })), live);
}

/** Restores a snapshot. The last backup gets the new creation time, so that this time gives nothing away. */
async function putBack(story: RepositoryStory, { id }: Snapshot, options = {}): Promise<void> {
  const { repository, server } = story;
  await server.session.api.deleteStream("S");
  await story.restore({ snapshot: id }, options);
  const { created } = await server.session.api.streamInfo("S");
  await using run = await Run.begin(repository);
  const [entry = assert.fail()] = run.known.values();
  const record = await run.records.add(encodeRecord({ ...(await repository.readRecord(entry.record)), created }));
  await run.commit({ tool: "test", server: "", unexpected: [], streams: [{ ...entry, record }] });
}

for (const version of testedVersions(["2.14"], "2.10", "2.15")) {
  describe(`a backup continues only on evidence, on nats-server ${version}`, { concurrency: 2 }, () => {
    it("RP-42: notices a rollback although none of the last messages is left to compare", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      const host = await story.openWriteOnly();
      await createStream(nc, bucket);
      await publishAll(nc, keys("user", 5));
      const good = await story.backUp(host);
      await publishAll(nc, keys("cart", 200));
      await story.backUp(host);
      await putBack(story, good.snapshot);
      await publishAll(nc, [...keys("cart", 190), ...Array(20).fill({ subject: "S.heartbeat" })]);
      assert.deepEqual(codesOf(await story.backUp(host)), ["went-back"]);
      await assertSame(story);
    });

    it("RP-48: notices that one message came back and another one left, although all counts are equal", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, bucket);
      await publishAll(nc, keys("key", 200));
      const all = await story.backUp();
      await deleteMessage(nc, "S", 50, false);
      await story.backUp();
      await putBack(story, all.snapshot);
      await deleteMessage(nc, "S", 60, true);
      assert.deepEqual(codesOf(await story.backUp()), []);
      await assertSame(story);
    });

    it("RP-49: repairs and marks what a comparison finds, and only then", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc, session } = story.server;
      await createStream(nc, bucket);
      await publishAll(nc, [...keys("a", 2), ...keys("old", 100), ...keys("z", 700)]);
      const first = await story.backUp();
      assert.deepEqual(codesOf(await story.backUp(story.repository, { compareWithinMs: 0 })), []);
      await putBack(story, first.snapshot, { cut: { subjectRules: [{ from: "S.old.>", to: "S.new.>" }] } });
      await publishAll(nc, keys("later", 1));
      assert.deepEqual(codesOf(await story.backUp()), []);
      const [found] = await compareLive(story.repository, [session], { share: 1 });
      assert.deepEqual(found?.problems, ["changed: 100 messages (sequence 3-102)"]);
      const repair = await story.backUp();
      assert.deepEqual(codesOf(repair), ["differed"]);
      assert.match(repair.snapshot.unexpected[0]?.text ?? "", /different: 100 messages \(sequence 3-102\)$/);
      const differencesOf = await readDifferences(story.repository);
      const marks = [first, repair].map(({ snapshot }) => snapshot.streams.flatMap(differencesOf).length);
      assert.deepEqual(marks, [1, 0]);
      assert.deepEqual(codesOf(await story.backUp()), []);
      await assertSame(story);
    });

    it("RP-49: stores again what a write-only key cannot compare", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      const host = await story.openWriteOnly();
      await createStream(nc, bucket);
      await publishAll(nc, [...keys("a", 2), ...keys("old", 100), ...keys("z", 100)]);
      const first = await story.backUp(host);
      await putBack(story, first.snapshot, { cut: { subjectRules: [{ from: "S.old.>", to: "S.new.>" }] } });
      await deleteMessage(nc, "S", 2, false);
      await story.backUp(host, { compareWithinMs: 1 });
      await assertSame(story);
    });

    it("reads no older messages of streams that only grow or lose messages", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      const configs = [{}, { storage: "memory" }, { max_msgs: 250 }, { max_msgs_per_subject: 1 }] as const;
      for (const [at, config] of configs.entries())
        await createStream(nc, { name: `S${at}`, subjects: [`${at}.>`], ...config });
      const publish = (messages: readonly Outgoing[]): Promise<unknown> =>
        publishAll(
          nc,
          messages.flatMap((one) => configs.map((_, at) => ({ ...one, subject: `${at}.${one.subject}` }))),
        );
      await publish(keys("old", 200));
      const { snapshot: first } = await story.backUp();
      for (const messages of [
        [{ subject: "new", headers: [["Some", "header"]] }, { subject: "empty" }],
        keys("old", 60),
        [],
      ] as const) {
        await publish(messages);
        const { snapshot } = await story.backUp();
        const compared = [first, snapshot].map(({ streams }) => streams.map((entry) => entry.compared));
        assert.deepEqual(compared[1], compared[0]);
      }
    });

    it("stores little of a bucket whose newest keys are always overwritten, and finds no fault in it", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, bucket);
      await publishAll(nc, keys("cold", 300));
      const added: number[] = [];
      for (let run = 0; run < 5; run++) {
        await publishAll(nc, [{ subject: `S.warm.${run}`, headers: [["Some", "header"]] }, ...keys("hot", 10)]);
        const { snapshot } = await story.backUp();
        assert.deepEqual(snapshot.unexpected, []);
        added.push(snapshot.addedBytes);
      }
      assert.ok(Math.max(...added.slice(2)) < 50_000, `${added}`);
      await assertSame(story);
    });
  });
}
