/** Consumers whose position no archive carries: in-memory consumers, and those of memory streams before 2.15. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { answer, type Delivery, delivery } from "../../../test/support/pull.ts";
import { StoryCluster } from "../../../test/support/story-cluster.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer, createStream, deleteMessage } from "../../../test/support/stream-setup.ts";
import { testedCases } from "../../../test/support/tested-versions.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import type { ConsumerConfig, ConsumerInfo } from "../../jetstream/api-types.ts";
import { directorySources } from "../../source/directory-source.ts";

const tool = "relight test";

const fetchable: Record<string, ConsumerConfig> = {
  all: { max_ack_pending: 7, max_batch: 50, description: "billing" },
  sequence: { deliver_policy: "by_start_sequence", opt_start_seq: 1, ack_policy: "all" },
  time: { deliver_policy: "by_start_time", opt_start_time: "2020-01-01T00:00:00Z" },
  filtered: { filter_subject: "S.1", inactive_threshold: 600e9 },
  unacked: { ack_policy: "none" },
};
const startingAtEnd: Record<string, ConsumerConfig> = {
  new: { deliver_policy: "new" },
  newFiltered: { deliver_policy: "new", filter_subjects: ["S.0", "S.2"] },
  last: { deliver_policy: "last", filter_subject: ">" },
  subjects: { deliver_policy: "last_per_subject", filter_subject: "S.>" },
};
const push: Record<string, ConsumerConfig> = { push: { deliver_subject: "jobs", deliver_group: "workers" } };
const every = { ...fetchable, ...startingAtEnd, ...push };

interface Case {
  readonly version: string;
  readonly storage: "file" | "memory";
  readonly consumers: Record<string, ConsumerConfig>;
  readonly route: string;
  readonly replicas?: number;
  /** The consumers whose position the server can keep only with another configuration. */
  readonly changed?: readonly string[];
}

const cases = testedCases<Case>(
  [
    { version: "2.12", storage: "file", consumers: every, route: "as-v1" },
    { version: "2.14", storage: "file", consumers: every, route: "as-v1", changed: Object.keys(startingAtEnd) },
    { version: "2.10", storage: "memory", consumers: every, route: "by-message" },
    { version: "2.12", storage: "memory", consumers: fetchable, route: "through-mirror" },
  ],
  { version: "2.10", storage: "file", consumers: every, route: "as-v1" },
  { version: "2.11", storage: "file", consumers: every, route: "as-v1" },
  { version: "2.15", storage: "file", consumers: every, route: "as-is" },
  { version: "2.11", storage: "memory", consumers: every, route: "by-message" },
  { version: "2.12", storage: "memory", consumers: every, route: "by-message" },
  { version: "2.14", storage: "memory", consumers: every, route: "by-message" },
  { version: "2.14", storage: "memory", consumers: { ...fetchable, ...push }, route: "through-mirror" },
  { version: "2.15", storage: "memory", consumers: every, route: "as-is" },
  { version: "2.10", storage: "file", consumers: every, route: "as-v1", replicas: 3, changed: ["subjects"] },
  { version: "2.12", storage: "file", consumers: every, route: "as-v1", replicas: 3 },
  { version: "2.15", storage: "file", consumers: every, route: "as-is", replicas: 3 },
  { version: "2.10", storage: "memory", consumers: every, route: "by-message", replicas: 3 },
  { version: "2.12", storage: "memory", consumers: fetchable, route: "through-mirror", replicas: 3 },
  { version: "2.14", storage: "memory", consumers: every, route: "by-message", replicas: 3 },
);

const consumerInfo = (nc: NatsConnection, name: string): Promise<ConsumerInfo> =>
  jsRequest(nc, `CONSUMER.INFO.S.${name}`);

/** Receives and acknowledges `count` messages, and returns their sequences. */
async function work(nc: NatsConnection, name: string, count: number): Promise<number[]> {
  const { config } = await consumerInfo(nc, name);
  const deliveries: Delivery[] = [];
  if (config.deliver_subject) {
    const callback = (_: unknown, message: Parameters<typeof delivery>[0]): void =>
      void deliveries.push(delivery(message));
    const subscription = nc.subscribe(String(config.deliver_subject), { queue: "workers", callback });
    await eventually(async () => assert.equal(deliveries.length, count));
    subscription.unsubscribe();
    await answer(nc, deliveries);
    await eventually(async () => assert.ok(!(await consumerInfo(nc, name)).push_bound));
  }
  while (deliveries.length < count) {
    // With `last_per_subject`, the server undercounts pending messages, and so refuses pulls that do not wait.
    const pull = JSON.stringify({ batch: 1, expires: 10e9 });
    const message = await nc.request(`$JS.API.CONSUMER.MSG.NEXT.S.${name}`, pull, { timeout: 11_000, noMux: true });
    if (config.ack_policy !== "none") await answer(nc, [delivery(message)]);
    deliveries.push(delivery(message));
  }
  return deliveries.map(({ sequence }) => sequence);
}

const sequences = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, index) => first + index);

const subjectNumbers: Record<string, number[]> = { filtered: [1], newFiltered: [0, 2] };
const matching = (name: string, all: number[]): number[] =>
  all.filter((sequence) => subjectNumbers[name]?.includes(sequence % 3) ?? true);

const publish = (nc: NatsConnection, first: number, last: number): Promise<unknown> =>
  publishAll(
    nc,
    sequences(first, last).map((sequence) => ({ subject: `S.${sequence % 3}`, payload: `${sequence}` })),
  );

for (const { version, storage, consumers, route, replicas = 1, changed = [] } of cases) {
  const outcome =
    changed.length > 0 ? "keeps positions, and reports changed configurations" : "keeps positions and configurations";
  it(`${outcome}: ${storage} stream, ${route}, R${replicas}, nats-server ${version}`, async () => {
    await using story = replicas > 1 ? await StoryCluster.start(version) : await StoryServer.start(version);
    const { session } = story;
    const nc = session.api.connection;
    const directory = join(story.directory, "backup");
    const names = Object.keys(consumers);
    const unchanged = names.filter((name) => !changed.includes(name));
    const declare = async (only = names): Promise<void> => {
      for (const [durable_name, config] of Object.entries(consumers).filter(([name]) => only.includes(name)))
        await createConsumer(nc, "S", { durable_name, mem_storage: storage === "file", ...config });
    };
    const configs = (): Promise<unknown[]> =>
      Array.fromAsync(unchanged, async (name) => (await consumerInfo(nc, name)).config);
    await createStream(nc, { name: "S", subjects: ["S.*"], storage }, { replicas });
    await declare();
    await publish(nc, 1, 30);
    await eventually(async () => assert.equal((await consumerInfo(nc, "all")).num_pending, 30));
    for (const name of names) await work(nc, name, matching(name, sequences(1, 30)).length);
    await publish(nc, 31, 45);
    const deleted = [10, 30, 40];
    for (const sequence of deleted) await deleteMessage(nc, "S", sequence, false);
    const original = await configs();
    await backupStream(session, { stream: "S", directory, tool });
    await session.api.deleteStream("S");

    const sources = directorySources(await readBackup(directory));
    const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
    assert.ok(result?.status === "restored", JSON.stringify(result));
    const { plan, outcome } = result.done;
    const faulty = (outcome.faults ?? []).map(({ text }) => /^consumer "(\w+)" was restored with/.exec(text)?.[1]);
    assert.deepEqual([plan.route, faulty.sort()], [route, changed.toSorted()]);
    assert.deepEqual(await configs(), original);
    await declare(unchanged);
    const backlog = sequences(31, 45).filter((sequence) => !deleted.includes(sequence));
    for (const name of names) {
      const expected = matching(name, backlog);
      assert.deepEqual(await work(nc, name, expected.length), expected, name);
      assert.equal(outcome.consumers.find((consumer) => consumer.name === name)?.outcome, "exact", name);
    }
  });
}

const lateStartCases = testedCases<{ version: string; replicas?: number; last: number; worked: number }>(
  [
    { version: "2.10", last: 0, worked: 0 },
    { version: "2.10", last: 12, worked: 3 },
  ],
  { version: "2.10", last: 12, worked: 0 },
  { version: "2.10", last: 5, worked: 5 },
  { version: "2.10", last: 12, worked: 3, replicas: 3 },
);

for (const { version, replicas = 1, last, worked } of lateStartCases) {
  it(`keeps a start sequence of 10 at position ${worked} of ${last}: R${replicas}, nats-server ${version}`, async () => {
    await using story = replicas > 1 ? await StoryCluster.start(version) : await StoryServer.start(version);
    const { session } = story;
    const nc = session.api.connection;
    const directory = join(story.directory, "backup");
    const declare = (): Promise<void> =>
      createConsumer(nc, "S", { durable_name: "late", deliver_policy: "by_start_sequence", opt_start_seq: 10 });
    await createStream(nc, { name: "S", subjects: ["S.*"], storage: "memory" }, { replicas });
    await declare();
    await publish(nc, 1, last);
    await work(nc, "late", worked);
    await eventually(async () => assert.equal((await consumerInfo(nc, "late")).ack_floor.stream_seq, worked));
    await backupStream(session, { stream: "S", directory, tool });
    await session.api.deleteStream("S");

    const sources = directorySources(await readBackup(directory));
    const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
    assert.ok(result?.status === "restored", JSON.stringify(result));
    assert.deepEqual(result.done.outcome.faults ?? [], []);
    await declare();
    await publish(nc, last + 1, 13);
    assert.deepEqual(await work(nc, "late", 13 - worked), sequences(worked + 1, 13));
  });
}

interface UnstartedCase {
  readonly version: string;
  readonly storage: "file" | "memory";
  readonly replicas?: number;
  readonly mem_storage?: boolean;
}

const unstartedCases = testedCases<UnstartedCase>(
  [{ version: "2.12", storage: "memory" }],
  { version: "2.10", storage: "memory" },
  { version: "2.10", storage: "memory", replicas: 3 },
  { version: "2.12", storage: "file", mem_storage: true },
  { version: "2.12", storage: "file", mem_storage: true, replicas: 3 },
  { version: "2.14", storage: "memory" },
  { version: "2.14", storage: "file", replicas: 3 },
  { version: "2.15", storage: "memory" },
  { version: "2.15", storage: "file", mem_storage: true, replicas: 3 },
);

for (const { version, storage, replicas = 1, mem_storage = false } of unstartedCases) {
  const kind = mem_storage ? "in-memory consumers" : "consumers";
  it(`keeps the backlog of ${kind} without a delivery: ${storage} stream, R${replicas}, nats-server ${version}`, async () => {
    await using story = replicas > 1 ? await StoryCluster.start(version) : await StoryServer.start(version);
    const { session } = story;
    const nc = session.api.connection;
    const directory = join(story.directory, "backup");
    const declare = async (): Promise<void> => {
      for (const [durable_name, config] of Object.entries(startingAtEnd))
        await createConsumer(nc, "S", { durable_name, mem_storage, ...config });
    };
    await createStream(nc, { name: "S", subjects: ["S.*"], storage }, { replicas });
    await declare();
    await publish(nc, 1, 17);
    await eventually(async () => assert.equal((await consumerInfo(nc, "new")).num_pending, 17));
    await backupStream(session, { stream: "S", directory, tool });
    await session.api.deleteStream("S");

    const sources = directorySources(await readBackup(directory));
    const [result] = await restoreStreams(session, { sources, ifExists: "fail", tool });
    assert.ok(result?.status === "restored", JSON.stringify(result));
    await declare();
    assert.deepEqual(result.done.outcome.faults ?? [], []);
    for (const name of Object.keys(startingAtEnd)) {
      const expected = matching(name, sequences(1, 17));
      assert.deepEqual(await work(nc, name, 3), expected.slice(0, 3), name);
    }
  });
}

interface BeforeStartCase extends UnstartedCase {
  readonly worked: number;
  /** The first message stays unacknowledged, so the server reports no ack floor. */
  readonly isStuck?: true;
  readonly changesStart?: true;
}

const beforeStartCases = testedCases<BeforeStartCase>(
  [
    { version: "2.15", storage: "memory", worked: 3, changesStart: true },
    { version: "2.10", storage: "memory", worked: 0, isStuck: true },
  ],
  { version: "2.15", storage: "memory", worked: 0, changesStart: true },
  { version: "2.15", storage: "memory", worked: 0, isStuck: true, changesStart: true },
  { version: "2.15", storage: "memory", worked: 10 },
  { version: "2.15", storage: "file", worked: 3 },
  { version: "2.15", storage: "file", worked: 3, replicas: 3 },
  { version: "2.14", storage: "file", worked: 0 },
  { version: "2.10", storage: "file", worked: 0, replicas: 3 },
  { version: "2.12", storage: "file", worked: 0, replicas: 3 },
  { version: "2.14", storage: "file", worked: 0, replicas: 3 },
);

for (const { version, storage, worked, replicas = 1, isStuck, changesStart } of beforeStartCases) {
  const position = isStuck ? "a pending first message" : `position ${worked}`;
  it(`skips nothing at ${position} with a start of 10: ${storage} stream, R${replicas}, nats-server ${version}`, async () => {
    await using origin = await StoryServer.start("2.10");
    const directory = join(origin.directory, "backup");
    const old = origin.session.api.connection;
    await createStream(old, { name: "S", subjects: ["S.*"], storage });
    await createConsumer(old, "S", { durable_name: "late", deliver_policy: "by_start_sequence", opt_start_seq: 10 });
    await publish(old, 1, 12);
    if (isStuck) await old.request("$JS.API.CONSUMER.MSG.NEXT.S.late", "1", { timeout: 11_000, noMux: true });
    await work(old, "late", isStuck ? 10 : worked);
    await eventually(async () => assert.equal((await consumerInfo(old, "late")).ack_floor.stream_seq, worked));
    await backupStream(origin.session, { stream: "S", directory, tool });

    await using target = replicas > 1 ? await StoryCluster.start(version) : await StoryServer.start(version);
    const sources = directorySources(await readBackup(directory));
    const [result] = await restoreStreams(target.session, { sources, ifExists: "fail", replicas, tool });
    assert.ok(result?.status === "restored", JSON.stringify(result));
    const faults = (result.done.outcome.faults ?? []).map(({ text }) => /opt_start_seq: (\d+)/.exec(text)?.[1]);
    assert.deepEqual(faults, changesStart ? [`${worked + 1}`] : []);
    assert.equal(/start sequence/.test(result.plan.warnings.join()), Boolean(changesStart));
    assert.deepEqual(await work(target.session.api.connection, "late", 12 - worked), sequences(worked + 1, 12));
  });
}
