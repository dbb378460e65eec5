import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { headerBlock, publishAll, publishOne } from "../../../test/support/publish.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedCases, testedVersions, widens } from "../../../test/support/tested-versions.ts";
import type { Session } from "../../jetstream/session.ts";
import { backupToRepository } from "./backup-to-repository.ts";

interface Restored {
  readonly subject: string;
  readonly payload: string;
}

interface Backup {
  readonly messages: readonly Restored[];
  /** The write that was under way when the backup ended. */
  readonly round: number;
}

interface Backups {
  readonly session: Session;
  readonly runs: number;
  /** One more backup follows when the writes have ended. */
  readonly thenQuiet?: boolean;
}

/** Makes backups while `write` is called again and again, and returns the messages that each one restores. */
async function backUpDuring(
  story: RepositoryStory,
  { session, runs, thenQuiet }: Backups,
  write: (round: number) => Promise<unknown>,
): Promise<readonly Backup[]> {
  await write(0);
  const busy = { writes: true, round: 1 };
  const writing = (async () => {
    for (; busy.writes; busy.round++) await write(busy.round);
  })();
  const made: { readonly id: string; readonly round: number }[] = [];
  const backUp = async (): Promise<void> => {
    const { snapshot } = await backupToRepository(story.repository, session, { tool: "test" });
    assert.deepEqual(snapshot.unexpected, []);
    made.push({ id: snapshot.id, round: busy.round });
  };
  try {
    for (let run = 0; run < runs; run++) await backUp();
  } finally {
    busy.writes = false;
    await writing;
  }
  if (thenQuiet) await backUp();
  const [name = ""] = await story.server.session.api.streamNames();
  await story.server.session.api.deleteStream(name);
  const all: Backup[] = [];
  for (const { id: snapshot, round } of made) {
    await story.restore({ snapshot });
    const messages: Restored[] = [];
    for (let seq = 1; ;) {
      const query = { seq, next_by_subj: ">" };
      const answer = await story.server.nc.request(`$JS.API.STREAM.MSG.GET.${name}`, JSON.stringify(query), {
        timeout: 60_000,
      });
      const { message } = answer.json<{ message?: { seq: number; subject: string; data?: string } }>();
      if (!message) break;
      messages.push({ subject: message.subject, payload: Buffer.from(message.data ?? "", "base64").toString() });
      seq = message.seq + 1;
    }
    all.push({ messages, round });
    await story.server.session.api.deleteStream(name);
  }
  return all;
}

for (const version of testedVersions(["2.15"], "2.12", "2.14")) {
  describe(`a backup of writers that never pause, on nats-server ${version}`, () => {
    it("RP-43: has a whole version of an object that is put again and again, over a slow link", async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, { name: "OBJ_f", subjects: ["$O.f.C.>", "$O.f.M.>"], allow_rollup_hdrs: true });
      const { session } = await story.server.through({ delayMs: 15, bytesPerSecond: 4_000_000 });
      const backups = await backUpDuring(story, { session, runs: 2 }, async (round) => {
        await publishAll(nc, Array(3).fill({ subject: `$O.f.C.v${round}`, payload: randomBytes(2000) }));
        const payload = JSON.stringify({ name: "hot", nuid: `v${round}`, chunks: 3 });
        await publishOne(nc, { subject: "$O.f.M.aG90", payload, headers: [["Nats-Rollup", "sub"]] });
        await jsRequest(nc, "STREAM.PURGE.OBJ_f", { filter: `$O.f.C.v${round - 1}` });
      });
      for (const { messages } of backups) {
        const metas = messages.filter(({ subject }) => subject === "$O.f.M.aG90");
        assert.equal(metas.length, 1);
        const { nuid } = JSON.parse(metas[0]?.payload ?? "");
        assert.equal(messages.filter(({ subject }) => subject === `$O.f.C.${nuid}`).length, 3);
      }
    });

    it("RP-43: has the newest description of an object that is updated without a rollup", widens, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, { name: "OBJ_f", subjects: ["$O.f.C.>", "$O.f.M.>"], allow_rollup_hdrs: true });
      const describeDoc = (fields: object) =>
        publishOne(nc, { subject: "$O.f.M.ZG9j", payload: JSON.stringify({ name: "doc", nuid: "doc", ...fields }) });
      await describeDoc({ deleted: true });
      await publishOne(nc, { subject: "$O.f.C.doc", payload: "content" });
      const { session } = await story.server.through({ delayMs: 15 });
      const backups = await backUpDuring(story, { session, runs: 2 }, async (round) => {
        await describeDoc({ chunks: 1, description: `${round}` });
        const payload = JSON.stringify({ name: "hot", nuid: `v${round}`, chunks: 0 });
        await publishOne(nc, { subject: "$O.f.M.aG90", payload, headers: [["Nats-Rollup", "sub"]] });
        await sleep(5);
      });
      let before = 0;
      for (const { messages, round } of backups) {
        const newest = JSON.parse(messages.findLast(({ subject }) => subject === "$O.f.M.ZG9j")?.payload ?? "");
        assert.ok(Number(newest.description) >= before, JSON.stringify(newest));
        assert.equal(messages.filter(({ subject }) => subject === "$O.f.C.doc").length, 1);
        before = round - 1;
      }
    });

    it(
      "RP-43: has an object that is renamed again and again under one name, and so has the next backup",
      widens,
      async () => {
        await using story = await RepositoryStory.start(version);
        const { nc } = story.server;
        const store = await RawObjectStore.create(nc, "f");
        await store.put("0", "content");
        const { session } = await story.server.through({ delayMs: 15 });
        const backups = await backUpDuring(story, { session, runs: 2, thenQuiet: true }, async (round) => {
          await store.rename(`${round}`, `${round + 1}`);
          await store.put("hot", `${round}`);
        });
        for (const [index, { messages, round }] of backups.entries()) {
          const described = messages.filter(({ subject }) => subject.startsWith("$O.f.M."));
          const renamed = described.map(({ payload }) => JSON.parse(payload)).filter(({ name }) => name !== "hot");
          const names = renamed.map(({ name }) => name);
          // The stream itself has two names in the middle of a rename.
          assert.ok(names.length === 1 || (names.length === 2 && names[1] - names[0] === 1), `${names}`);
          assert.equal(messages.filter(({ subject }) => subject === store.chunksOf(renamed[0].nuid)).length, 2);
          if (index === 2) assert.deepEqual(names, [`${round}`]);
        }
      },
    );

    it("RP-43: has every key, although no consumer may read them and the link is slow", widens, async () => {
      await using story = await RepositoryStory.start(version);
      const { nc } = story.server;
      await createStream(nc, { name: "S", subjects: ["S.>"], max_msgs_per_subject: 1, max_consumers: 1 });
      await createConsumer(nc, "S", { durable_name: "app" });
      const { session } = await story.server.through({ delayMs: 15 });
      const keys = Array.from({ length: 200 }, (_, key) => ({ subject: `S.${key}` }));
      const [{ messages = [] } = {}] = await backUpDuring(story, { session, runs: 1 }, () => publishAll(nc, keys));
      assert.deepEqual(messages.map(({ subject }) => subject).sort(), keys.map(({ subject }) => subject).sort());
    });

    for (const limit of testedCases<object>([{ max_msgs: 600 }], { max_msgs_per_subject: 1 })) {
      it(`RP-44: never ends inside an atomic batch, with ${Object.keys(limit)}`, async () => {
        await using story = await RepositoryStory.start(version);
        const { nc, session } = story.server;
        await createStream(nc, { name: "S", subjects: ["S.>"], allow_atomic: true, ...limit });
        const size = 200;
        const backups = await backUpDuring(story, { session, runs: 4 }, async (round) => {
          const part = (at: number) =>
            [
              ["Nats-Batch-Id", `b${round}`],
              ["Nats-Batch-Sequence", `${at}`],
            ] as const;
          for (let at = 1; at < size; at++) nc.publish(`S.${at}`, `${round}`, { headers: headerBlock(part(at)) });
          const headers = [...part(size), ["Nats-Batch-Commit", "1"]] as const;
          await publishOne(nc, { subject: `S.${size}`, payload: `${round}`, headers });
        });
        for (const { messages, round } of backups) {
          const last = messages.at(-1)?.payload;
          const batch = messages.filter(({ payload }) => payload === last).map(({ subject }) => subject);
          const whole = Array.from({ length: size }, (_, at) => `S.${at + 1}`);
          // Three batches later, max_msgs removes the messages that a slow reader has not got yet.
          const mayBeRemoved = "max_msgs" in limit && round >= Number(last) + 3;
          assert.deepEqual(batch, mayBeRemoved ? whole.filter((subject) => batch.includes(subject)) : whole);
          assert.equal(batch.at(-1), whole.at(-1));
        }
      });
    }
  });
}
