// What applications see of an undo. Tests play some of these stories, and `npm run soak -- applications` plays all.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { ConsumerInfo } from "../../src/jetstream/api-types.ts";
import { Publisher } from "./accidents/publisher.ts";
import { RawBucket } from "./bucket-clients.ts";
import { type ClientKind, clientKinds, consumerOf, RealClient } from "./clients/real-client.ts";
import { eventually } from "./eventually.ts";
import { jsRequest } from "./js-request.ts";
import { publishAll, publishOne } from "./publish.ts";
import { SmallDisk } from "./small-disk.ts";
import { createConsumer, createStream, purgeStream } from "./stream-setup.ts";
import { TcpProxy } from "./tcp-proxy.ts";
import { UndoStage } from "./undo-stage.ts";

export interface Setting {
  readonly version: string;
  readonly size: 1 | 3;
  readonly way: "swap" | "append";
}

/** Throws what is wrong. Returns false if the setting or the machine does not allow the story. */
export type Story = (setting: Setting) => Promise<boolean>;

const undo = ({ way }: Setting, stream: string): string[] => [
  "undo",
  stream,
  "--yes",
  way === "append" ? "--append" : "--no-append",
];
const minorOf = ({ version }: Setting): number => Number(version.split(".")[1]);
const acknowledged = ({ sent }: Publisher): string[] => sent.flatMap(({ seq, text }) => (seq > 0 ? text : []));

/** An ordered consumer of nats.js is silent for over a minute. */
async function expectAll(client: RealClient, texts: readonly string[]): Promise<void> {
  const lacking = (): string[] => texts.filter((text) => !client.got.includes(text));
  for (const end = Date.now() + 180_000; lacking().length > 0 && Date.now() < end;) await sleep(100);
  assert.deepEqual(lacking().slice(0, 5), [], `${client.kind} lacks ${lacking().length} messages\n${client.said}`);
}

/** Programs read a stream while its purge is undone. Each gets every message, and nobody restarts it. */
export async function workersGoOn(setting: Setting, kinds: readonly ClientKind[] = clientKinds): Promise<boolean> {
  await using stage = await UndoStage.start(setting);
  using running = new DisposableStack();
  await stage.create("ORDERS");
  const pulling = kinds.filter((kind) => !/ordered|push/.test(kind));
  for (const kind of pulling) await createConsumer(stage.nc, "ORDERS", { durable_name: consumerOf(kind) });
  const old = await stage.publish("ORDERS.old", "old", 50);
  await stage.expect(0, "backup");
  await purgeStream(stage.nc, "ORDERS");
  const clients = await Promise.all(
    kinds.map(async (kind) => running.use(await RealClient.start(kind, stage.url, "ORDERS"))),
  );
  const publisher = new Publisher(stage.nc, { name: "new", subjectOf: () => "ORDERS.new", retries: true });
  publisher.pauseMs = 100;
  running.defer(() => void publisher.stop());
  await publisher.start().acknowledged(5);
  const said = await stage.expect(0, ...undo(setting, "ORDERS"));
  await publisher.acknowledged(5);
  await publisher.stop();
  for (const client of clients) {
    // An ordered reader goes on after the last sequence that it has seen.
    const isPast = client.kind.includes("ordered") && setting.way === "swap";
    await expectAll(client, [...(isPast ? [] : old), ...acknowledged(publisher)]);
  }
  // The plan cannot tell which client libraries are in use, so it warns once. The result must not ask for a restart.
  const planWarning = "restart workers of";
  assert.equal(said.includes(planWarning), setting.way === "swap", said);
  assert.doesNotMatch(said.replace(planWarning, ""), /restart(?! servers)|interrupted|reset consumer/i);
  assert.equal(said.match(/upload complete/g)?.length ?? 0, setting.way === "swap" ? 1 : 0, said);
  for (const kind of pulling) {
    const { config } = await jsRequest<ConsumerInfo>(stage.nc, `CONSUMER.INFO.ORDERS.${consumerOf(kind)}`);
    assert.deepEqual([config.max_expires, config.description], [undefined, undefined]);
  }
  return true;
}

/** A watcher has seen writes that no backup has. After its bucket is back, it sees the next write. */
async function watcherGoesOn(setting: Setting): Promise<boolean> {
  await using stage = await UndoStage.start(setting);
  const bucket = await RawBucket.create(stage.nc, "conf", { num_replicas: setting.size });
  await bucket.put("a", "backed up");
  await stage.expect(0, "backup");
  using watcher = await RealClient.start("go watch", stage.url, "conf");
  for (let count = 1; count <= 20; count++) await bucket.put("a", `lost-${count}`);
  await expectAll(watcher, ["lost-20"]);
  // It gives up if it looks for its bucket before that is back.
  const said = await watcher.frozenDuring(async () => {
    await jsRequest(stage.nc, "STREAM.DELETE.KV_conf");
    return await stage.expect(0, ...undo(setting, "conf"));
  });
  assert.match(said, /restart the bucket's watchers/);
  assert.match(said, /revisions resume after a large gap/);
  await eventually(() => bucket.put("b", "afterwards"));
  await expectAll(watcher, ["afterwards"]);
  return true;
}

/** Fills "S" with `old` messages of 10 KB that do not compress, backs it up, purges it, and gives it `fresh` more. */
async function purged(stage: UndoStage, old: number, fresh: number): Promise<void> {
  const fill = (count: number): Promise<unknown> =>
    publishAll(
      stage.nc,
      Array.from({ length: count }, () => ({ subject: "S.a", payload: randomBytes(10_000) })),
    );
  await stage.create("S");
  await fill(old);
  await stage.expect(0, "backup", "S");
  await purgeStream(stage.nc, "S");
  await fill(fresh);
}

/** The undo is refused, and the stream is the one that it was and takes messages. */
async function expectRefusal(stage: UndoStage, setting: Setting, reason: RegExp): Promise<void> {
  const before = await stage.info("S");
  const names = await stage.streamNames();
  assert.match(await stage.expect(1, ...undo(setting, "S")), reason);
  await publishOne(stage.nc, { subject: "S.a", payload: "afterwards" });
  const after = await stage.info("S");
  assert.deepEqual([after.created, after.state.messages], [before.created, before.state.messages + 1]);
  assert.deepEqual(await stage.streamNames(), names);
}

/** Another account has used the room that the old messages had. */
async function fullServer(setting: Setting): Promise<boolean> {
  const accounts = ["APP", "OTHER"].map((name) => ({
    name,
    jetstream: true,
    users: [{ user: name, password: "secret" }],
  }));
  await using stage = await UndoStage.start({ ...setting, maxFileStore: 10_000_000, accounts, noAuthUser: "APP" });
  await purged(stage, 400, 100);
  await using other = await stage.connectAs("OTHER", "secret");
  await createStream(other, { name: "T", subjects: ["T"] }, { replicas: setting.size });
  await publishAll(
    other,
    Array.from({ length: 700 }, () => ({ subject: "T", payload: randomBytes(10_000) })),
  );
  // The servers of a cluster tell each other their usage now and then.
  const isKnown = (): Promise<unknown> =>
    jsRequest(other, "STREAM.CREATE.PROBE", { name: "PROBE", max_bytes: 3_000_000 });
  if (setting.size === 3) {
    await eventually(
      () =>
        assert.rejects(
          isKnown().then(() => jsRequest(other, "STREAM.DELETE.PROBE")),
          /insufficient/,
        ),
      500,
    );
  }
  await expectRefusal(stage, setting, /not enough storage: .*max_file_store/);
  await publishOne(other, { subject: "T", payload: "afterwards" });
  return true;
}

/** The limit promises more than the disk has. In a cluster no request can test a disk, and the plan says so. */
async function fullDisk(setting: Setting): Promise<boolean> {
  if (setting.size === 3) {
    await using stage = await UndoStage.start(setting);
    await purged(stage, 100, 1);
    assert.match(
      await stage.expect(0, ...undo(setting, "S"), "--verbose"),
      /Cannot check free disk space, only JetStream limits/,
    );
    return true;
  }
  using disk = SmallDisk.mount(20);
  if (!disk) return false;
  await using stage = await UndoStage.start({ ...setting, storeDirectory: disk.path, maxFileStore: 1e9 });
  // An older server needs the room twice for a swap.
  const isStaged = minorOf(setting) < 12 && setting.way === "swap";
  await purged(stage, isStaged ? 100 : 1_000, 1_200);
  await expectRefusal(
    stage,
    setting,
    /not enough disk space: .*other streams may have stopped.*restart the affected nats-server/s,
  );
  return true;
}

/** "ALL" copies an interest stream that has no other consumer. */
async function interestOrigin(setting: Setting): Promise<boolean> {
  // Earlier servers drop such messages now and then without any undo.
  if (minorOf(setting) < 14) return false;
  await using stage = await UndoStage.start(setting);
  await stage.create("EDGE", { retention: "interest" });
  await stage.create("ALL", { sources: [{ name: "EDGE" }] });
  await eventually(async () => assert.equal((await stage.info("EDGE")).state.consumer_count, 1));
  const old = await stage.publish("ALL.own", "old", 20);
  await stage.expect(0, "backup", "ALL");
  await purgeStream(stage.nc, "ALL");
  const publisher = new Publisher(stage.nc, { name: "new", subjectOf: () => "EDGE.new", retries: true });
  try {
    await publisher.start().acknowledged(5);
    await stage.expect(0, ...undo(setting, "ALL"));
    await publisher.acknowledged(5);
  } finally {
    await publisher.stop();
  }
  const all = [...old, ...acknowledged(publisher)];
  for (const end = Date.now() + 60_000; (await stage.info("ALL")).state.messages < all.length && Date.now() < end;)
    await sleep(100);
  assert.deepEqual((await stage.texts("ALL")).sort(), all.sort());
  assert.equal((await stage.info("EDGE")).state.consumer_count, 1);
  return true;
}

/** "ALL" mirrors a work queue. Over a slow link, it would take messages between its safety backup and its deletion. */
async function queueOrigin(setting: Setting): Promise<boolean> {
  if (setting.way === "append") return false;
  await using stage = await UndoStage.start(setting);
  await stage.create("EDGE", { retention: "workqueue" });
  await createStream(stage.nc, { name: "ALL", mirror: { name: "EDGE" } }, { replicas: setting.size });
  const expectCount = (count: number): Promise<void> =>
    eventually(async () => assert.equal((await stage.info("ALL")).state.messages, count));
  const old = await stage.publish("EDGE.old", "old", 20);
  await expectCount(old.length);
  await stage.expect(0, "backup", "ALL");
  await purgeStream(stage.nc, "ALL");
  await using link = await TcpProxy.start({ targetPort: stage.servers[0]?.port ?? 0, delayMs: 150 });
  // The link shares its event loop with the publisher below, so on a busy machine it stalls for seconds.
  const words = [...undo(setting, "ALL"), "--server", link.url, "--timeout", "60s"];
  const canPause = minorOf(setting) >= 14;
  let sent = old.length;
  let isOver = false;
  const undoing = stage.expect(canPause ? 0 : 1, ...words).finally(() => {
    isOver = true;
  });
  // A mirror acknowledges after each thousand messages.
  const publish = async (): Promise<void> => {
    for (; !isOver; await sleep(700)) sent += (await stage.publish("EDGE.new", "new", 1_000)).length;
  };
  const [said] = await Promise.all([undoing, publish()]);
  if (!canPause) {
    assert.match(said, /work queue "EDGE" would be lost while the mirror is rebuilt.*nothing was changed/);
    return true;
  }
  // A mirror notices a gap only when a message follows it.
  sent += (await stage.publish("EDGE.new", "last", 1)).length;
  await eventually(async () => assert.equal((await stage.info("ALL")).state.last_seq, sent));
  assert.equal((await stage.info("ALL")).state.messages, sent);
  return true;
}

/** A one-time schedule fires after the backup. It must not come back with the purged messages. */
async function firedSchedule(setting: Setting): Promise<boolean> {
  if (minorOf(setting) < 12) return false;
  await using stage = await UndoStage.start(setting);
  await stage.create("JOBS", { allow_msg_schedules: true });
  const old = await stage.publish("JOBS.old", "old", 20);
  const countOf = async (text: string): Promise<number> =>
    (await stage.texts("JOBS")).filter((one) => one === text).length;
  // The backup has to come before it fires, however slow the machine is.
  for (let aheadMs = 3_000, isWaiting = false; !isWaiting; aheadMs *= 2) {
    const at = Date.now() + aheadMs;
    const headers = [
      ["Nats-Schedule", `@at ${new Date(at).toISOString()}`],
      ["Nats-Schedule-Target", "JOBS.due"],
    ] as const;
    await purgeStream(stage.nc, "JOBS", { filter: "JOBS.due" });
    await publishOne(stage.nc, { subject: "JOBS.once", payload: "pay", headers });
    await stage.run("backup");
    isWaiting = Date.now() < at;
    await eventually(async () =>
      assert.match((await stage.stored("JOBS")).map(({ headers }) => headers).join(), /^[^@]*Nats-Scheduler[^@]*$/),
    );
  }
  await purgeStream(stage.nc, "JOBS", { filter: "JOBS.old" });
  assert.match(await stage.expect(0, ...undo(setting, "JOBS")), /warning: skipping 1 one-time schedule/);
  // A schedule that is due fires within a second.
  await sleep(2_000);
  assert.deepEqual([await countOf("pay"), (await stage.info("JOBS")).state.messages], [1, old.length + 1]);
  return true;
}

export const applicationStories = {
  workers: workersGoOn,
  watcher: watcherGoesOn,
  "full server": fullServer,
  "full disk": fullDisk,
  "interest origin": interestOrigin,
  "queue origin": queueOrigin,
  schedule: firedSchedule,
} as const satisfies Record<string, Story>;
