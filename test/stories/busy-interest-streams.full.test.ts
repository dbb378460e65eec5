import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { readBackup, type StoredStream } from "../../src/archive/read-backup.ts";
import { backupStream } from "../../src/backup/stream/backup-stream.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { consumersAhead } from "../../src/restore/plan/consumers-ahead.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { fillStream } from "../support/fill.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { openTestSession } from "../support/open-test-session.ts";
import { publishOne } from "../support/publish.ts";
import { answer, fetchAvailable, fetchMessages } from "../support/pull.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { StoryServer } from "../support/story-server.ts";
import { awaitConsumers, createConsumer, createStream } from "../support/stream-setup.ts";
import { TcpProxy } from "../support/tcp-proxy.ts";

const tool = "relight test";
const name = "BUSY";
const ackWait = 3_600_000_000_000;
/** What the slow consumer has acknowledged. */
const taken = 30;

/** Publishes and consumes until it is stopped. */
class Traffic {
  #stopped = false;
  readonly #done: Promise<unknown>;

  constructor(nc: NatsConnection) {
    this.#done = Promise.all([this.#publish(nc), this.#take(nc)]);
  }

  async #publish(nc: NatsConnection): Promise<void> {
    while (!this.#stopped) await publishOne(nc, { subject: `${name}.b`, payload: "new" });
  }

  async #take(nc: NatsConnection): Promise<void> {
    while (!this.#stopped) await answer(nc, await fetchAvailable(nc, name, "quick", 20));
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }
}

/** Backs up over a slow link, so that much changes between the copy of the last messages and that of the consumers. */
async function backUpBusy(session: Session, port: number, directory: string): Promise<StoredStream> {
  const { connection: nc } = session.api;
  await createStream(nc, { name, subjects: [`${name}.>`], retention: "interest" });
  await createConsumer(nc, name, { durable_name: "quick", ack_wait: ackWait });
  await createConsumer(nc, name, { durable_name: "slow", ack_wait: ackWait });
  await awaitConsumers(nc, name, 2);
  await fillStream(nc, name, { messages: 900, size: 16 * 1024, kind: "random", subjects: [`${name}.a`] });
  await answer(nc, await fetchMessages(nc, name, "slow", taken));
  await answer(nc, await fetchMessages(nc, name, "quick", 900));
  await using proxy = await TcpProxy.start({ targetPort: port, bytesPerSecond: 16 * 2 ** 20 });
  await using slowly = await openTestSession(proxy.url, "20s");
  for (let attempt = 1; ; attempt++) {
    const traffic = new Traffic(nc);
    const path = join(directory, `backup-${attempt}`);
    await backupStream(slowly, { stream: name, directory: path, tool });
    await traffic.stop();
    const [stored] = await readBackup(path);
    const facts = stored?.manifest?.content;
    assert.ok(stored && facts);
    if (consumersAhead(facts).some((consumer) => consumer.name === "quick")) return stored;
    assert.ok(attempt < 10, "the consumer was never copied long after the messages");
  }
}

/** Restores the stream, and reads the unacknowledged and new messages with both consumers. */
async function restoreAndTake(session: Session, stored: StoredStream, replicas: number): Promise<void> {
  const { connection: nc } = session.api;
  const facts = stored.manifest?.content;
  assert.ok(facts);
  const [result] = await restoreStreams(session, {
    sources: directorySources([stored]),
    ifExists: "fail",
    replicas,
    tool,
  });
  assert.equal(result?.status, "restored", JSON.stringify(result));
  assert.equal(result.plan.expected.atLeast, facts.streamLastSequence - taken);
  assert.ok(result.plan.warnings.some((text) => text.startsWith('consumer "quick" was ahead of the backup')));
  await publishOne(nc, { subject: `${name}.c`, payload: "after the restore" });
  const last = facts.streamLastSequence + 1;
  const sequences: number[] = [];
  while (sequences.length < last - taken) {
    const some = await fetchMessages(nc, name, "slow", Math.min(200, last - taken - sequences.length));
    await answer(nc, some);
    sequences.push(...some.map(({ sequence }) => sequence));
  }
  assert.deepEqual(
    sequences,
    Array.from({ length: last - taken }, (_, index) => taken + index + 1),
  );
  const [first] = await fetchMessages(nc, name, "quick", 1);
  assert.equal(first?.sequence, last);
  await session.api.deleteStream(name);
}

for (const version of process.env.RELIGHT_LONG === "1" ? ["2.10", "2.12", "2.14"] : ["2.14"]) {
  describe(`an interest stream that changes while nats-server ${version} makes its snapshot`, () => {
    it("V1-80: restores all unacknowledged messages, and the consumers receive new ones", async () => {
      await using story = await StoryServer.start(version);
      const stored = await backUpBusy(story.session, story.server.port, story.directory);
      await story.session.api.deleteStream(name);
      await restoreAndTake(story.session, stored, 1);
      await using cluster = await StoryCluster.start(version);
      for (const replicas of [3, 1]) await restoreAndTake(cluster.session, stored, replicas);
    });
  });
}
