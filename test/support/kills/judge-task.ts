import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "@nats-io/nats-core";
import { Repository } from "../../../src/repository/repository.ts";
import { heldSnapshots } from "../../../src/repository/retention/holds.ts";
import { pickSite } from "../../../src/repository/sites/pick-sites.ts";
import { DiskStore } from "../../../src/repository/store/disk/disk-store.ts";
import { askLeader } from "../ask-leader.ts";
import { isBystander } from "../bystanders/bystanders.ts";
import { jsRequest } from "../js-request.ts";
import { publishOne } from "../publish.ts";
import { fetchAvailable } from "../pull.ts";
import { readConsumers } from "../read-consumers.ts";
import type { OpenConfig } from "../stream-info.ts";
import type { Stage } from "./stage.ts";
import { contentOf, type ExpectedStream, placeOf, type Task } from "./task.ts";

/** A message that a program sent while the work was unfinished. Without an answer, it may be stored or not. */
export interface Latecomer {
  readonly content: string;
  readonly isAcknowledged: boolean;
}

/** Copies look for their origin again only after 10 to 30 s, and replicas need a moment. */
const settleMs = 90_000;
const requestMs = 5_000;

/** Publishes one message to each stream, as a program does that knows nothing of the restore. */
export async function publishLatecomers(stage: Stage, { streams }: Task): Promise<readonly Latecomer[]> {
  const sent = origins(streams).map(async ({ account, subject }): Promise<readonly Latecomer[]> => {
    // A wiped site does not know the account yet.
    const nc = await stage.connect(account).catch(() => undefined);
    if (!nc) return [];
    const answer = await nc.request(subject, "late", { timeout: 2_000 }).catch(() => undefined);
    return [
      {
        content: `${subject} late`,
        isAcknowledged: answer?.json<{ error?: unknown }>().error === undefined && !!answer,
      },
    ];
  });
  return (await Promise.all(sent)).flat();
}

/**
 * Asks the servers whether the work is done, without Relight's code: each message is there once, consumers are in
 * place, streams take messages, and nothing else is left. Throws the first difference. It uses the consumers up.
 */
export async function judgeTask(stage: Stage, task: Task, latecomers: readonly Latecomer[] = []): Promise<void> {
  for (const stream of origins(task.streams)) {
    const nc = await stage.connect(stream.account);
    await settled(async () => assertConfig(nc, stream), stage.setting.size > 1 ? settleMs : 0);
    await publishOne(nc, { subject: stream.subject, payload: "last" });
  }
  for (const stream of task.streams) {
    const nc = await stage.connect(stream.account);
    const own = latecomers.filter(({ content }) => content.startsWith(`${stream.subject} `));
    const waitMs = stage.setting.size > 1 || stream.config.mirror ? settleMs : 0;
    const added = await settled(() => assertMessages(stage, nc, stream, own), waitMs);
    await settled(() => assertConsumers(nc, stream), waitMs);
    if (stream.unread) await assertUnread(nc, stream, [...stream.unread, ...added]);
  }
  for (const [account, streams] of Map.groupBy(task.streams, ({ account }) => account)) {
    const found = await jsRequest<{ streams: string[] }>(await stage.connect(account), "STREAM.NAMES");
    assert.deepEqual(
      found.streams.filter((name) => !isBystander(name)).sort(),
      streams.map(({ config }) => config.name).sort(),
      `streams of ${account}`,
    );
  }
  for (const [name, last] of Object.entries(task.replaced ?? {})) {
    const saved = task.command.includes("--safety-dir") ? savedInDirectories(stage, name) : await heldIn(stage, name);
    assert.ok(saved.includes(last), `no safety backup has the replaced ${name}`);
  }
}

/** The last sequence in each safety directory of a stream. */
const savedInDirectories = (stage: Stage, name: string): readonly number[] =>
  globSync(stage.path("safety", "**", "backup.json"))
    .map((path) => JSON.parse(readFileSync(path, "utf8")))
    .flatMap(({ config, state }) => (config.name === name ? state.last_seq : []));

/** The same for the held snapshots of the stage's repository. */
async function heldIn(stage: Stage, name: string): Promise<readonly number[]> {
  const repository = await Repository.open(new DiskStore(stage.path("repository")), {});
  const site = repository.ofSite(await pickSite(repository, {}));
  const held = await heldSnapshots(site);
  const names = (await site.snapshots()).filter(({ id }) => held.has(id));
  const snapshots = await Array.fromAsync(names, (snapshot) => site.readSnapshot(snapshot));
  return snapshots.flatMap(({ streams }) =>
    streams.flatMap((entry) => (entry.stream === name ? entry.lastSequence : [])),
  );
}

const origins = (streams: readonly ExpectedStream[]): readonly ExpectedStream[] =>
  streams.filter(({ config }) => !config.mirror);

const inOrder = ({ isUnordered }: ExpectedStream, contents: readonly string[]): readonly string[] =>
  isUnordered ? contents.toSorted() : contents;

async function settled<Value>(attempt: () => Promise<Value>, waitMs: number): Promise<Value> {
  for (const until = Date.now() + waitMs; ; await sleep(500)) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() >= until) throw error;
    }
  }
}

async function assertConfig(nc: NatsConnection, { config }: ExpectedStream): Promise<void> {
  const options = { timeout: requestMs };
  const found = await jsRequest<{ config: OpenConfig }>(nc, `STREAM.INFO.${config.name}`, undefined, options);
  assert.deepEqual(chosenIn(found.config), chosenIn(config), `the configuration of ${config.name}`);
}

/** Leaves out the metadata that servers set themselves. */
function chosenIn({ metadata = {}, ...rest }: OpenConfig): object {
  return { ...rest, metadata: Object.entries(metadata as object).filter(([key]) => !key.startsWith("_nats.")) };
}

/** Returns the messages that were published after the task was set. */
async function assertMessages(
  stage: Stage,
  nc: NatsConnection,
  stream: ExpectedStream,
  latecomers: readonly Latecomer[],
): Promise<readonly string[]> {
  const { name, num_replicas: replicas } = stream.config;
  await assertConfig(nc, stream);
  const { info, messages } = await askLeader(nc, name, requestMs);
  const found = messages.map(contentOf);
  const late = latecomers.filter(({ content, isAcknowledged }) => isAcknowledged || found.includes(content));
  const added = [...late.map(({ content }) => content), `${stream.subject} last`];
  assert.deepEqual(
    inOrder(stream, found),
    inOrder(stream, [...stream.messages, ...added]),
    `the messages of ${name}, up to ${info.state.last_seq}`,
  );
  assert.deepEqual(
    messages.slice(0, stream.places.length).map(placeOf),
    stream.places,
    `sequences and times of ${name}`,
  );
  const counters = `${info.state.messages} up to ${info.state.last_seq}`;
  assert.deepEqual(await countersOnServers(stage, name), Array(replicas).fill(counters), `the replicas of ${name}`);
  return added;
}

interface Monitored {
  readonly account_details?: readonly {
    readonly stream_detail?: readonly { name: string; state: { messages: number; last_seq: number } }[];
  }[];
}

/** What each server that has the stream counts in its own replica. */
async function countersOnServers({ servers }: Stage, stream: string): Promise<readonly string[]> {
  const pages = servers.map(
    async ({ monitorUrl }) => (await (await fetch(`${monitorUrl}/jsz?accounts=1&streams=1`)).json()) as Monitored,
  );
  return (await Promise.all(pages))
    .flatMap(({ account_details = [] }) => account_details.flatMap(({ stream_detail = [] }) => stream_detail))
    .filter(({ name }) => name === stream)
    .map(({ state }) => `${state.messages} up to ${state.last_seq}`);
}

async function assertConsumers(nc: NatsConnection, { config, unread }: ExpectedStream): Promise<void> {
  const names = (await readConsumers(nc, config.name)).flatMap(({ name }) => (isBystander(name) ? [] : name));
  assert.deepEqual(names, unread ? ["reader"] : [], `the consumers of ${config.name}`);
  if (!unread) return;
  const { cluster } = await jsRequest<{ cluster?: { replicas?: unknown[] } }>(
    nc,
    `CONSUMER.INFO.${config.name}.reader`,
  );
  assert.equal(1 + (cluster?.replicas?.length ?? 0), config.num_replicas, `the replicas of ${config.name}'s consumer`);
}

async function assertUnread(nc: NatsConnection, wanted: ExpectedStream, expected: readonly string[]): Promise<void> {
  const stream = wanted.config.name;
  const found: string[] = [];
  // A consumer hears of the last message a moment after the stream has stored it.
  await settled(async () => {
    const deliveries = await fetchAvailable(nc, stream, "reader", 1_000);
    found.push(...deliveries.map(({ subject, payload }) => `${subject} ${Buffer.from(payload)}`));
    assert.equal(found.at(-1), expected.at(-1), `the last message that the consumer of ${stream} delivers`);
  }, settleMs);
  assert.deepEqual(inOrder(wanted, found), inOrder(wanted, expected), `what the consumer of ${stream} delivers`);
}
