import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { fillStream } from "../../../test/support/fill.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { answer, fetchMessages } from "../../../test/support/pull.ts";
import { readConsumer } from "../../../test/support/read-consumers.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer } from "../../../test/support/stream-setup.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { repositorySources } from "../../source/repository-source.ts";
import { selectStreams } from "../../source/select-streams.ts";
import { fetchExactStates } from "./consumer-states.ts";

describe("a consumer with unacknowledged messages", () => {
  const cases = [
    { title: "does not get acknowledged ones again", acked: 9, outcome: "exact", position: [10, 1] },
    { title: "keeps them pending if it has acknowledged none", acked: 0, outcome: "exact", position: [10, 10] },
    // On 2.10, a snapshot would disturb a work queue, which cannot repeat an acknowledged job anyway.
    {
      title: "is reported as behind if it resumes at its floor",
      acked: 0,
      outcome: "behind",
      position: [0, 0],
      retention: "workqueue",
    },
  ];
  for (const { title, acked, outcome, position, retention = "limits" } of cases) {
    it(`RP-46: ${title}`, async () => {
      await using story = await RepositoryStory.start("2.10");
      const { nc, session } = story.server;
      await story.server.fill("S", 5, { retention });
      await createConsumer(nc, "S", { durable_name: "worker", ack_wait: 3_600e9 });
      await story.backUp();
      await answer(nc, (await fetchMessages(nc, "S", "worker", 10)).slice(10 - acked));
      await eventually(async () => assert.equal((await readConsumer(nc, "S", "worker")).num_ack_pending, 10 - acked));
      await story.backUp();
      await session.api.deleteStream("S");
      const states = await selectStreams(story.repository, { snapshot: "latest", streams: [] });
      const [result] = await restoreStreams(session, {
        sources: repositorySources(story.repository, states),
        ifExists: "fail",
        tool: "test",
      });
      assert.equal(result?.status === "restored" && result.done.outcome.consumers[0]?.outcome, outcome);
      const { delivered, num_ack_pending: pending } = await readConsumer(nc, "S", "worker");
      assert.deepEqual([delivered.stream_seq, pending], position);
    });
  }
});

it("a safety backup on 2.15 stops its snapshot once it has the states of all consumers", async () => {
  await using server = await LocalServer.start({ version: "2.15" });
  await using session = await openTestSession(server.url);
  const { api } = session;
  await api.createStream({ name: "S", subjects: ["S"] });
  // More than the server sends ahead of the reader.
  await fillStream(api.connection, "S", { messages: 400, size: 100_000, kind: "random", subjects: ["S"] });
  for (const durable_name of ["bill", "ship"]) {
    await createConsumer(api.connection, "S", { durable_name, ack_wait: 600e9 });
    await fetchMessages(api.connection, "S", durable_name, 2);
  }
  const [info, { consumers }] = await Promise.all([api.streamInfo("S"), api.consumers("S")]);
  const wasStopped = (): boolean => /Snapshot for stream .* failed/.test(readFileSync(server.logPath, "utf8"));

  const fromWhole = await fetchExactStates({ session }, info, consumers);
  assert.ok(fromWhole.every(({ exactState }) => exactState));
  assert.ok(!wasStopped());
  assert.deepEqual(await fetchExactStates({ session, isSafety: true }, info, consumers), fromWhole);
  await eventually(async () => assert.ok(wasStopped()));
});
