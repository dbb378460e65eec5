import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Following } from "../../../test/support/following.ts";
import { answer, fetchAvailable, fetchMessages } from "../../../test/support/pull.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { UndoScene } from "../../../test/support/undo-scene.ts";
import { recordAuditEvents } from "../../repository/reports/audit-events.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import type { Repository } from "../../repository/repository.ts";
import type { AuditEvent } from "../../repository/snapshots/audit-event.ts";
import { Accidents } from "../../restore/choose/find-accidents.ts";

const client = { user: "deploy" };

async function startQueue(retention = "workqueue", { encrypted = false } = {}): Promise<RepositoryStory> {
  const story = await RepositoryStory.start("2.15", { encrypted });
  await createStream(story.server.nc, { name: "JOBS", subjects: ["JOBS.>"], retention });
  await createConsumer(story.server.nc, "JOBS", { durable_name: "worker" });
  return story;
}

/** Purges the queue, and returns the event as the server has published it. */
async function purge({ server: { nc } }: RepositoryStory, filter?: string): Promise<AuditEvent> {
  // A state from the last milliseconds before the event does not count as before the purge.
  await sleep(60);
  const audit = nc.subscribe("$JS.EVENT.ADVISORY.API");
  await purgeStream(nc, "JOBS", filter ? { filter } : {});
  for await (const message of audit) {
    const { subject, timestamp, response } = message.json<Record<"subject" | "timestamp" | "response", string>>();
    if (!subject.includes("PURGE")) continue;
    const times = { at: new Date(timestamp).toISOString(), receivedAt: new Date().toISOString() };
    return { kind: "purge", account: "$G", stream: "JOBS", ...times, messages: JSON.parse(response).purged, client };
  }
  return assert.fail("no audit event");
}

const relight = ({ server, store }: RepositoryStory, ...words: readonly string[]) =>
  runRelight(server.directory, [
    ...words,
    "-r",
    store.address,
    ...(words[0] === "status" ? [] : ["-s", server.server.url]),
  ]);

async function undo(story: RepositoryStory): Promise<string> {
  const { code, stdout, stderr } = await relight(story, "undo", "JOBS", "--yes");
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** Finishes all waiting jobs, and returns their sequences. */
async function finishJobs({ server: { nc } }: RepositoryStory): Promise<readonly number[]> {
  const jobs = await fetchAvailable(nc, "JOBS", "worker", 1_000);
  await answer(nc, jobs);
  return jobs.map(({ sequence }) => sequence);
}

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

async function lossCodes(story: RepositoryStory, repository?: Repository): Promise<readonly string[]> {
  return (await story.backUp(repository)).snapshot.unexpected.map(({ code }) => code);
}

describe("the purge of a queue, with its audit event", () => {
  it("RP-101: is a loss that outlives retention, also if a backup has run before the event was stored", async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 100);
    await answer(story.server.nc, await fetchMessages(story.server.nc, "JOBS", "worker", 10));
    // These wait for a retry, which no counter can tell from finished jobs.
    await fetchMessages(story.server.nc, "JOBS", "worker", 90);
    await story.backUp();
    await story.publish("JOBS", 3);
    const event = await purge(story);
    assert.deepEqual(await lossCodes(story), []);
    await recordAuditEvents(story.repository, [event]);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    await story.publish("JOBS", 5);
    assert.deepEqual(await lossCodes(story), []);
    await story.forgetAll();

    const status = await relight(story, "status");
    assert.equal(status.code, 1, status.stdout);
    const text = `JOBS was purged at ${event.at.slice(0, 19).replace("T", " ")} UTC by user "deploy": 93 messages removed`;
    assert.ok(status.stdout.replace(/\s+/g, " ").includes(text), status.stdout);
    assert.ok((await relight(story, "undo")).stdout.replace(/\s+/g, " ").includes(text));
    assert.match(await undo(story), /JOBS: lost (at least )?3 messages written/);
    assert.equal((await story.server.session.api.streamInfo("JOBS")).state.messages, 95);
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("RP-102: is undone from the last followed state, without the jobs that survived it", async () => {
    await using story = await startQueue();
    const { nc, session } = story.server;
    await story.publish("JOBS", 14);
    await using following = await Following.start(story.repository, session);
    await story.publish("JOBS", 56);
    await answer(nc, await fetchMessages(nc, "JOBS", "worker", 21));
    await following.caughtUp("JOBS");
    const event = await purge(story, "JOBS.3");
    await following.caughtUp("JOBS");
    await recordAuditEvents(story.repository, [event]);
    assert.equal((await following.snapshot()).losses.length, 1);
    assert.equal((await finishJobs(story)).length, 42);
    await following.caughtUp("JOBS");
    await following.stop();
    await story.backUp();
    for (const { name } of await story.store.list("log/")) await story.store.delete(name);

    await undo(story);
    assert.deepEqual((await story.backUp()).losses, []);
    assert.deepEqual(await finishJobs(story), [25, 32, 39, 46, 53, 60, 67]);
    assert.match(await undo(story), /JOBS was already restored/);
    assert.deepEqual(await finishJobs(story), []);
  });

  it("RP-102: restores only the purged subject, and says how many purged jobs no backup has", async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 14);
    await story.backUp();
    await finishJobs(story);
    await story.publish("JOBS", 14);
    await recordAuditEvents(story.repository, [{ ...(await purge(story, "JOBS.3")), subjects: ["JOBS.3"] }]);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    const output = (await undo(story)).replace(/\s+/g, " ");
    assert.match(output, /2 messages removed from "JOBS.3"\. Up to 2 of the purged messages are not in any backup/);
    assert.match(output, /Unrecoverable: JOBS: lost up to 2 messages/);
    assert.equal((await story.server.session.api.streamInfo("JOBS")).state.messages, 12 + 2);
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("warns of finished jobs if the subject is unknown, and restores the one that is named", widens, async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 14);
    await story.backUp();
    const jobs = await fetchMessages(story.server.nc, "JOBS", "worker", 14);
    await answer(
      story.server.nc,
      jobs.filter(({ subject }) => subject !== "JOBS.3"),
    );
    await recordAuditEvents(story.repository, [await purge(story, "JOBS.3")]);
    await story.backUp();
    assert.match((await relight(story, "undo")).stdout.replace(/\s+/g, " "), /redeliver up to 12 jobs/);
    await relight(story, "restore", "latest", "JOBS", "--subject", "JOBS.3", "--if-exists", "merge", "--yes");
    assert.deepEqual(await finishJobs(story), [4, 11]);
  });

  it("RP-103: is no loss if the stream's counters contradict the event, or if purges are expected", async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 50);
    await story.backUp();
    const now = new Date().toISOString();
    const forged = {
      kind: "purge",
      account: "$G",
      stream: "JOBS",
      at: now,
      receivedAt: now,
      messages: 40,
      client,
    } as const;
    await recordAuditEvents(story.repository, [forged]);
    assert.deepEqual(await lossCodes(story), []);
    // The event was checked once. Finished jobs must not confirm it later.
    await finishJobs(story);
    await story.publish("JOBS", 50);
    assert.deepEqual(await lossCodes(story), []);

    await recordAuditEvents(story.repository, [await purge(story)]);
    // The counters prove this purge, but the agent's configuration expects it.
    const listed = async () => (await (await Accidents.open(story.repository, story.server.session)).all()).streams;
    assert.equal((await listed()).length, 1);
    await writeReport(story.repository, "targets", { expectPurges: ["JOBS"] });
    assert.deepEqual(await listed(), []);
    assert.deepEqual((await story.backUp(story.repository, { expectPurges: ["JOBS"] })).losses, []);
  });

  it("is undone again if the queue is purged between an undo and the next backup", widens, async () => {
    await using story = await startQueue("interest");
    await story.publish("JOBS", 30);
    await story.backUp();
    for (let round = 0; round < 2; round++) {
      await recordAuditEvents(story.repository, [await purge(story)]);
      assert.deepEqual(await lossCodes(story), ["messages-lost"]);
      await undo(story);
    }
    assert.deepEqual(await finishJobs(story), range(1, 30));
    assert.deepEqual((await story.backUp()).losses, []);
  });

  for (const retention of ["workqueue", "limits"]) {
    it(`is undone at once if a backup has run in a loop over the subjects (${retention})`, widens, async () => {
      await using story = await startQueue(retention);
      await story.publish("JOBS", 28);
      await story.backUp();
      for (const subjects of [[0, 1], [2], [3, 4]]) {
        await recordAuditEvents(
          story.repository,
          await Array.fromAsync(subjects, (subject) => purge(story, `JOBS.${subject}`)),
        );
        assert.deepEqual(await lossCodes(story), ["messages-lost"]);
      }
      await undo(story);
      assert.equal((await story.server.session.api.streamInfo("JOBS")).state.messages, 28);
      assert.deepEqual((await story.backUp()).losses, []);
    });
  }

  it("raises no alarm after the operator has undone it", widens, async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 30);
    await story.backUp();
    await recordAuditEvents(story.repository, [await purge(story)]);
    await undo(story);
    assert.deepEqual(await finishJobs(story), range(1, 30));
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("is a loss although an earlier purge was undone since", async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 100);
    await story.backUp();
    await recordAuditEvents(story.repository, [await purge(story)]);
    await story.publish("JOBS", 40);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);

    await recordAuditEvents(story.repository, [await purge(story)]);
    await undo(story);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    await undo(story);
    assert.deepEqual(await finishJobs(story), range(1, 140));
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("is no loss if one merge has undone it together with an earlier purge", widens, async () => {
    await using story = await startQueue("limits");
    await story.publish("JOBS", 100);
    await story.backUp();
    await recordAuditEvents(story.repository, [await purge(story)]);
    await story.publish("JOBS", 40);
    await story.backUp();
    await recordAuditEvents(story.repository, [await purge(story)]);
    assert.match((await relight(story, "restore", "latest", "--if-exists", "merge", "--yes")).stdout, /140 messages/);
    assert.deepEqual(await lossCodes(story), []);
    assert.deepEqual(await finishJobs(story), range(1, 140));
  });

  it("is a loss although the queue was restored since, from a backup after the purge", async () => {
    await using story = await startQueue();
    await story.publish("JOBS", 30);
    await story.backUp();
    // The counters prove nothing about delivered jobs.
    await fetchAvailable(story.server.nc, "JOBS", "worker", 30);
    const event = await purge(story);
    await story.publish("JOBS", 2);
    await story.backUp();
    await recordAuditEvents(story.repository, [event]);
    await story.server.nc.request("$JS.API.STREAM.DELETE.JOBS");
    assert.equal((await relight(story, "restore", "latest", "JOBS", "--yes")).code, 0);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    await undo(story);
    assert.equal((await finishJobs(story)).length, 32);
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("ends with an undo even if no backup has the jobs", widens, async () => {
    await using story = await startQueue();
    await story.backUp();
    await story.publish("JOBS", 30);
    await recordAuditEvents(story.repository, [await purge(story)]);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    const { stdout, stderr } = await relight(story, "undo", "JOBS", "--yes");
    assert.match(stdout, /30 messages/, stdout + stderr);
    assert.deepEqual((await story.backUp()).losses, []);
  });

  it("gives the loss of an ordinary stream its evidence, and adds no second loss", widens, async () => {
    await using story = await startQueue("limits");
    await story.publish("JOBS", 30);
    await story.backUp();
    const event = await purge(story);
    assert.deepEqual(await lossCodes(story), ["messages-lost"]);
    await recordAuditEvents(story.repository, [event]);
    const { unexpected, streams } = (await story.backUp()).snapshot;
    assert.deepEqual(unexpected, []);
    assert.deepEqual(
      streams[0]?.losses?.map(({ audit }) => audit),
      [{ kind: "purge", at: event.at, messages: 30, client }],
    );
  });

  it("is undone from the log if the backup's key cannot read messages", async () => {
    await using story = await startQueue("workqueue", { encrypted: true });
    const writeOnly = await story.openWriteOnly();
    await story.publish("JOBS", 10);
    await using following = await Following.start(writeOnly, story.server.session);
    await finishJobs(story);
    await story.publish("JOBS", 20);
    await following.caughtUp("JOBS");
    await recordAuditEvents(writeOnly, [await purge(story)]);
    await following.caughtUp("JOBS");
    assert.equal((await following.snapshot()).losses.length, 1);
    await following.stop();

    assert.equal((await new UndoScene("JOBS", story.server.session, story.repository).undo()).status, "restored");
    assert.deepEqual(await finishJobs(story), range(11, 30));
    assert.deepEqual((await story.backUp()).losses, []);
  });
});
