import assert from "node:assert/strict";
import { it } from "node:test";
import { BackupScene } from "../../../test/support/backup-scene.ts";
import { entryV2, type TestEntryV2 } from "../../../test/support/natsarc-writer.ts";
import { apiFailure } from "../../../test/support/readable-server.ts";
import { sequences } from "../../../test/support/repository-scene.ts";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { ChainEnd } from "../../repository/log/change.ts";
import { logName } from "../../repository/log/log-names.ts";
import { sealLog } from "../../repository/log/log-object.ts";
import { announceRestore } from "../../repository/restores/restores-under-way.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { FollowedLosses } from "./followed-losses.ts";

/** Publishes a message to S, and stores it only in the log of a continuous backup. */
async function publishFollowed(scene: BackupScene, end?: ChainEnd): Promise<void> {
  scene.server.publish("S", 1);
  await logMessages(
    scene,
    "S",
    [{ name: "S", sequence: scene.server.stream("S").lastSequence, payload: "payload" }],
    end,
  );
}

/** Logs consecutive messages, together with the state that the server has now. */
async function logMessages(
  scene: BackupScene,
  stream: string,
  messages: readonly (TestEntryV2 & { readonly sequence: number })[],
  end?: ChainEnd,
): Promise<void> {
  const { server, repository } = scene;
  const { created, state } = server.streamInfo(stream);
  const first = messages[0]!.sequence;
  const last = messages.at(-1)!.sequence;
  const now = Date.now();
  const content = Buffer.concat(messages.map((message) => entryV2({ ...message, time: BigInt(now) * 1_000_000n })));
  const extent = { first, last, firstTime: now, messages: messages.length, bytes: content.length };
  const number = first - scene.entry(stream).lastSequence - 1;
  const change = {
    account: "APP",
    stream,
    created,
    chain: "chain",
    number,
    previous: scene.entry(stream).takenAt,
    after: first - 1,
    came: sequences(first, last),
    segments: [{ ...extent, content, name: repository.hash.ofSegment(content) }],
    marks: [],
    seen: { at: new Date().toISOString(), from: now, to: now, state, through: last, gone: new SequenceRanges() },
    end,
  };
  const name = logName(now, "0000000a", number);
  await scene.store.put(name, await sealLog(repository.keyRing, name, [change]));
  scene.wait();
}

/** Resets S to the ten messages of its backup. */
function rollBack({ server }: BackupScene): void {
  const stream = server.stream("S");
  stream.messages.length = 10;
  stream.lastSequence = 10;
  stream.lastTime = stream.messages[9]!.time;
}

/** Deletes the log, as retention eventually does, and counts the messages that packs have of a backup. */
async function countWithoutLog(scene: BackupScene, place: StreamEntry["record"]): Promise<number> {
  for (const { name } of await scene.store.list("log/")) await scene.store.delete(name);
  const { segments } = await scene.repository.through(scene.store).readRecord(place);
  for (const { pack } of segments) await scene.store.get(`packs/${pack}`);
  return segments.reduce((sum, { messages }) => sum + messages, 0);
}

async function countPinned(scene: BackupScene): Promise<number> {
  const [pin] = (await scene.record()).before;
  return await countWithoutLog(scene, pin?.record ?? assert.fail("no backup is pinned"));
}

it("reports no loss while the server has the followed messages", async () => {
  using scene = await BackupScene.start();
  await publishFollowed(scene);
  assert.deepEqual(await scene.backUp(), []);
  assert.deepEqual(await scene.pins(), []);
});

const losses: Record<string, (scene: BackupScene) => void> = {
  "a rollback to the last backup": rollBack,
  "a purge": ({ server }) => server.purge("S"),
  "a recreation": ({ server }) => server.create("S"),
};
for (const [name, lose] of Object.entries(losses)) {
  it(`pins the followed messages after ${name}`, async () => {
    using scene = await BackupScene.start({ S: { num_replicas: 3 } });
    await publishFollowed(scene);
    lose(scene);
    assert.equal((await scene.backUp()).length, 1);
    assert.equal(await countPinned(scene), 11);
  });
}

it("keeps the followed messages of a deleted stream, including those logged during the run", async () => {
  using scene = await BackupScene.start({ S: {}, OTHER: {} });
  await publishFollowed(scene);
  scene.duringBackup(async () => {
    await publishFollowed(scene);
    scene.server.streams.delete("S");
  });
  assert.deepEqual(await scene.backUp(), ["APP/S vanished"]);
  assert.equal(await countWithoutLog(scene, scene.entry().record), 12);
});

for (const [added, expected] of [
  [0, ["APP/KV_B messages-lost", "APP/KV_B vanished"]],
  [20, ["APP/KV_B vanished"]],
] as const) {
  it(`counts ${added} new keys against 20 deleted ones, although the logged state is older than both`, async (test) => {
    using scene = await BackupScene.start();
    const { server } = scene;
    server.create("KV_B", { subjects: ["$KV.B.>"] });
    server.publish("KV_B", 10);
    const bucket = server.stream("KV_B");
    bucket.messages.splice(
      0,
      20,
      ...bucket.messages.map((message) => ({ ...message, subject: `$KV.B.${message.seq}` })),
    );
    const streamInfo = server.streamInfo.bind(server);
    test.mock.method(server, "streamInfo", (name: string) => {
      const info = streamInfo(name);
      return { ...info, state: { ...info.state, num_subjects: info.state.messages } };
    });
    await scene.backUp();

    const headers = "NATS/1.0\r\nKV-Operation: DEL\r\n\r\n";
    const changes = Array.from({ length: 20 + added }, (_, index) => ({
      name: `$KV.B.${index + 1}`,
      sequence: 21 + index,
      ...(index < 20 ? { headers } : { payload: "value" }),
    }));
    await logMessages(scene, "KV_B", changes);
    server.streams.delete("KV_B");
    assert.deepEqual(await scene.backUp(), expected);
  });
}

for (const wentBack of [true, undefined] as const) {
  it(`${wentBack ? "reports a rollback" : "ignores an interruption"} that only the follower saw`, async () => {
    using scene = await BackupScene.start({ S: { max_msgs: 11 } });
    await publishFollowed(scene, { reason: "ended", wentBack });
    scene.server.publish("S", 11);
    scene.server.purge("S", 11);
    assert.equal((await scene.backUp()).length, wentBack ? 1 : 0);
  });
}

for (const replicas of [1, 3]) {
  it(`${replicas === 1 ? "trusts" : "ignores"} a rollback that only the listing of an R${replicas} stream shows`, async () => {
    using scene = await BackupScene.start({ S: { num_replicas: replicas } });
    const listing = { total: 1, streams: [scene.server.streamInfo("S")] };
    await publishFollowed(scene);
    scene.server.onRequest = (subject) => (subject === "STREAM.LIST" ? listing : undefined);
    assert.equal((await scene.backUp()).length, replicas === 1 ? 1 : 0);
  });
}

it("does not take a failed comparison for an intact stream", async () => {
  using scene = await BackupScene.start({ S: {}, OTHER: {} });
  await publishFollowed(scene);
  rollBack(scene);
  let failures = 1;
  scene.server.onRequest = (subject) =>
    subject === "STREAM.INFO.S" && failures-- > 0 ? apiFailure(400, 10003) : undefined;
  await scene.backUp();
  await scene.backUp();
  assert.equal(await countPinned(scene), 11);
});

it("keeps the last backup while a restore is changing the stream", async () => {
  using scene = await BackupScene.start();
  const { takenAt } = scene.entry();
  await publishFollowed(scene);
  await using _notice = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["n1"] });
  scene.server.purge("S");
  assert.deepEqual(await scene.backUp(), []);
  assert.equal(scene.entry().takenAt, takenAt);
});

for (const isRecreated of [true, false]) {
  it(`${isRecreated ? "stores the followed state of a recreated" : "keeps the baseline of an intact"} stream that has all messages`, async (context) => {
    using scene = await BackupScene.start();
    await publishFollowed(scene);
    if (isRecreated) scene.server.stream("S").created = new Date().toISOString();
    const lastBackup = context.mock.method(FollowedLosses.prototype, "lastBackup");
    await scene.backUp();
    const { entry, loss } = (await lastBackup.mock.calls[0]!.result)!;
    assert.deepEqual(loss, isRecreated ? { followed: { chain: "chain", number: 0 }, lost: undefined } : undefined);
    assert.equal(await countWithoutLog(scene, entry.record), isRecreated ? 11 : 10);
  });
}

for (const restored of ["S", "OTHER"]) {
  it(`reports a rollback of S to its last backup ${restored === "S" ? "after" : "during"} a restore of ${restored}`, async () => {
    using scene = await BackupScene.start();
    await publishFollowed(scene);
    const notice = await announceRestore(scene.repository, { account: "APP", streams: [restored], site: ["n1"] });
    rollBack(scene);
    const during = await scene.backUp();
    await notice[Symbol.asyncDispose]();
    const after = await scene.backUp();
    assert.deepEqual([during.length, after.length], restored === "S" ? [0, 1] : [1, 0]);
    assert.equal(await countPinned(scene), 11);
  });
}

it("reports no loss after a restore that overlapped a backup has returned the stream to its last backup", async () => {
  using scene = await BackupScene.start();
  await publishFollowed(scene);
  const notice = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["n1"] });
  rollBack(scene);
  assert.deepEqual(await scene.backUp(), []);
  await scene.recordRestore();
  await notice[Symbol.asyncDispose]();
  assert.deepEqual(await scene.backUp(), []);
});

it("backs up a stream during its restore if the stream has its followed state", async () => {
  using scene = await BackupScene.start();
  await publishFollowed(scene);
  await using _notice = await announceRestore(scene.repository, { account: "APP", streams: ["S"], site: ["n1"] });
  scene.server.publish("S", 1);
  assert.deepEqual([await scene.backUp(), scene.entry().lastSequence], [[], 12]);
});
