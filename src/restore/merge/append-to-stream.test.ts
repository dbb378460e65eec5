import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { precededBy, refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { errorReply, headerValue } from "../../../test/support/memory-jetstream/memory-stream.ts";
import { MergeScene, outcomeText, type UndoOptions } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { held, isMarked } from "../../jetstream/held-consumer.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { appendedHeaders } from "./append/appended-message.ts";
import { admit } from "./append/live-capacity.ts";

type Settings = Partial<StreamConfig>;

const receipts = interimNames.receipts("ORDERS");
const publishes = /^orders\./;
const lost = ["m1", "m2", "m3", "m4"];
const dayNs = 86_400e9;

/** The stream was recreated after the backup of m1 to m4, and now has m5. */
async function afterLoss(settings: Settings = {}, beforeBackup?: (scene: MergeScene) => void): Promise<MergeScene> {
  const scene = new MergeScene(settings);
  scene.publish(4);
  beforeBackup?.(scene);
  await scene.backUp();
  scene.recreate();
  scene.publish(1);
  return scene;
}

const append = async (scene: MergeScene, options?: UndoOptions): Promise<string> =>
  outcomeText(await scene.undo({ append: true }, options));

describe("an append", () => {
  it("publishes each lost message once, resolves the loss and deletes only its receipts", async () => {
    const scene = await afterLoss({ max_age: dayNs });
    await scene.backUp();
    assert.equal(outcomeText(await scene.undo({ append: true, dryRun: true })), "planned");
    assert.equal((await scene.openLosses()).length, 1);
    assert.equal(await append(scene), "restored");
    assert.deepEqual(await scene.openLosses(), []);
    const [record] = await scene.restores();
    assert.deepEqual([record?.action, record?.returned, record?.appended?.[0]?.at], ["append", 4, [[2, 5]]]);
    assert.deepEqual(scene.stream.texts, ["m5", ...lost]);
    assert.deepEqual(scene.server.changes, [`STREAM.CREATE.${receipts}`, `STREAM.DELETE.${receipts}`]);
  });

  for (const [where, options] of Object.entries({ with: {}, without: { repository: undefined } })) {
    it(`is idempotent ${where} a repository, and restores a message that was lost again`, async () => {
      const scene = await afterLoss();
      const sources = [scene.source(await scene.lastBackup())];
      await append(scene, { ...options, sources });
      assert.ok(!scene.server.streams.has(receipts));
      assert.equal(await append(scene, { ...options, sources }), "skipped");
      scene.stream.remove(3);
      await append(scene, { ...options, sources });
      assert.deepEqual(scene.stream.texts, ["m5", "m1", "m3", "m4", "m2"]);
    });

    it(`does not repeat finished jobs ${where} a repository`, async () => {
      const scene = await afterLoss({ retention: "workqueue" });
      const sources = [scene.source(await scene.lastBackup())];
      assert.equal((await scene.undo({}, { ...options, sources })).plan?.merge?.way, "append");
      assert.equal(scene.server.streams.has(receipts), where === "without");
      scene.stream.purge();
      scene.stream.messageIds.clear();
      assert.equal(await append(scene, { ...options, sources }), "skipped");
      // The jobs went to the previous incarnation of the queue.
      scene.recreate();
      await append(scene, { ...options, sources });
      assert.deepEqual(scene.stream.texts, lost);
    });
  }

  it("does not take the jobs that a rollback has removed for those that it has appended", async () => {
    const scene = new MergeScene({ retention: "workqueue" });
    scene.publish(4);
    const beforeRollback = scene.source(await scene.backUp(), { relation: "before" });
    scene.stream.remove(3, 4);
    scene.stream.lastSequence = 2;
    scene.publish(2);
    const afterRollback = scene.source(await scene.backUp(), { relation: "before" });
    scene.recreate();
    await append(scene, { sources: [afterRollback] });
    const withCopies = scene.source(await scene.backUp(), { relation: "before" });
    await append(scene, { sources: [beforeRollback, withCopies] });
    assert.deepEqual(scene.stream.texts, ["m1", "m2", "m5", "m6", "m3", "m4"]);
  });

  it("does not take jobs for appended that lie between two appends with adjacent sequences", async () => {
    const scene = new MergeScene({ retention: "workqueue" });
    const rollBackTo = async (last: number) => {
      const source = scene.source(await scene.backUp(), { relation: "before" });
      Object.assign(scene.stream, { messages: scene.stream.messages.slice(0, last), lastSequence: last });
      scene.stream.messageIds.clear();
      return source;
    };
    scene.publish(2);
    await append(scene, { sources: [await rollBackTo(1)] });
    await rollBackTo(1);
    scene.publish(2);
    await append(scene, { sources: [await rollBackTo(2)] });
    await append(scene, { sources: [await rollBackTo(1)] });
    assert.deepEqual(scene.stream.texts, ["m1", "m3", "m4"]);
  });

  it("repeats no finished job if a later backup has the copies of the others", async () => {
    const scene = await afterLoss({ retention: "workqueue" });
    const beforeLoss = scene.source(await scene.lastBackup(), { relation: "before" });
    await append(scene);
    scene.stream.remove(2, 3);
    scene.stream.messageIds.clear();
    await append(scene, { sources: [beforeLoss, scene.source(await scene.backUp(), { relation: "before" })] });
    assert.deepEqual(scene.stream.texts, ["m5", "m3", "m4"]);
  });

  for (const isRecorded of [true, false]) {
    it(`from a directory is known to a later merge from the repository (recorded: ${isRecorded})`, async () => {
      const scene = await afterLoss({ retention: "workqueue" });
      const sources = [scene.source(await scene.lastBackup())];
      await append(scene, { sources, repository: undefined, recordIn: isRecorded ? scene.repository : undefined });
      scene.stream.purge();
      scene.stream.messageIds.clear();
      await scene.undo({ evenIfConsumed: true }, { sources });
      assert.deepEqual(scene.stream.texts, []);
    });
  }

  it("keeps its receipts until the repository has the record", async () => {
    const scene = await afterLoss();
    scene.deniedWrites = /./;
    assert.equal(await append(scene), "restored");
    assert.ok(scene.server.streams.has(receipts));
    scene.deniedWrites = undefined;
    assert.equal(await append(scene), "skipped");
    assert.equal((await scene.restores())[0]?.action, "append");
    assert.ok(!scene.server.streams.has(receipts));
  });

  it("leaves the loss open after a rejected publish, and resumes with only that job", async () => {
    const scene = await afterLoss({ retention: "workqueue" });
    await scene.backUp();
    scene.server.intercept(publishes, refuse, { skip: 2 });
    assert.match(await append(scene), /^RESTORE_FAILED.*rejected message 3/);
    assert.equal((await scene.openLosses()).length, 1);
    scene.stream.remove(2, 3, 4);
    scene.stream.messageIds.clear();
    assert.equal(await append(scene), "restored");
    assert.deepEqual(scene.stream.texts, ["m5", "m3"]);
  });

  it("is resumed as an append without being asked", async () => {
    const scene = await afterLoss();
    scene.server.intercept(publishes, refuse, { skip: 3 });
    await append(scene);
    assert.equal((await scene.undo()).plan?.merge?.way, "append");
    assert.deepEqual(scene.stream.texts, ["m5", ...lost]);
  });

  it("retries a busy server, and finds a message that was stored without an acknowledgement", async () => {
    const scene = await afterLoss();
    scene.server.intercept(publishes, () => errorReply(ApiErrorCode.tooManyRequests));
    scene.server.intercept(publishes, (store) => {
      store();
      scene.stream.messageIds.clear();
    });
    assert.equal(await append(scene), "restored");
    assert.deepEqual(scene.stream.texts, ["m5", ...lost]);
  });

  it("skips what another process has appended since the plan", async () => {
    const scene = await afterLoss();
    scene.server.intercept(/STREAM\.CREATE/, async (create) => {
      const lock = { take: async () => {} } as never;
      assert.equal(await append(scene, { shared: { lock } }), "restored");
      scene.stream.messageIds.clear();
      return create();
    });
    assert.equal(await append(scene), "restored");
    assert.deepEqual(scene.stream.texts, ["m5", ...lost]);
  });

  it("is fenced off when another process takes over", async () => {
    const scene = await afterLoss();
    const takeOver = () => scene.server.streams.get(receipts)?.add("_RELIGHT.APPEND.ORDERS.step", "{}");
    scene.server.intercept(publishes, precededBy(takeOver));
    assert.match(await append(scene), /^LOCKED/);
    assert.deepEqual(scene.stream.texts, ["m5", "m1"]);
  });

  it("publishes nothing unless its progress is stored", async () => {
    const scene = await afterLoss();
    for (const reply of [refuse, () => ({})]) {
      scene.server.intercept(/\.step$/, reply);
      assert.match(await append(scene), /failed to record the progress/);
    }
    assert.deepEqual(scene.stream.texts, ["m5"]);
  });

  it("stops at the first message that a subject mapping diverts", async () => {
    const scene = await afterLoss();
    scene.server.intercept(publishes, () => ({ stream: "ORDERS_2", seq: 1 }));
    assert.match(await append(scene), /subject mapping.*"ORDERS_2"/);
    scene.server.intercept(publishes, () => scene.stream.store("orders.ab", Buffer.from("m1"), Buffer.alloc(0)));
    assert.match(await append(scene), /subject mapping.*message 1 .*orders\.ab/);
    assert.deepEqual(scene.stream.texts, ["m5", "m1"]);
  });

  it("strips the headers that would delete live messages or drop its own", async () => {
    const scene = await afterLoss({ allow_rollup_hdrs: true }, ({ stream }) =>
      stream.add("orders.a", "total", { "Nats-Rollup": "all", "Nats-Msg-Id": "7", Trace: "t" }),
    );
    scene.stream.add("orders.a", "new", { "Nats-Msg-Id": "7" });
    await append(scene);
    assert.deepEqual(scene.stream.texts, ["m5", "new", "total"]);
    assert.equal(headerValue(scene.stream.last("orders.a")!, "Trace"), "t");
  });

  it("gives each message an id that only concurrent runs of the same append share", () => {
    const empty = Buffer.alloc(0);
    const idOf = (sequence: number, time: bigint, token: string, now = 0n) => {
      const message = { sequence, time, subject: "a", headers: empty, payload: empty };
      return headerValue(
        { headers: Buffer.from(appendedHeaders(message, { token, now, allowsTtl: false })) },
        "Nats-Msg-Id",
      );
    };
    assert.equal(idOf(1, 1n, "a"), idOf(1, 1n, "a", 9n));
    assert.equal(new Set([idOf(1, 1n, "a"), idOf(2, 1n, "a"), idOf(1, 2n, "a"), idOf(1, 1n, "b")]).size, 4);
  });

  it("tells apart lost messages that share a timestamp when it resumes", async () => {
    const scene = await afterLoss({}, ({ stream }) => {
      stream.messages = stream.messages.map((message) => ({ ...message, time: stream.lastTime }));
    });
    scene.server.intercept(publishes, refuse, { skip: 2 });
    await append(scene);
    scene.stream.messageIds.clear();
    await append(scene);
    assert.deepEqual(scene.stream.texts.sort(), [...lost, "m5"]);
  });

  it("lifts max_age without reverting a concurrent update", async () => {
    const scene = await afterLoss({ max_age: dayNs });
    await scene.undo({ append: true, liftMaxAge: true }, { afterPlan: () => scene.configure({ description: "new" }) });
    assert.deepEqual([scene.stream.config.max_age, scene.stream.config.description], [0, "new"]);
  });

  it("publishes nothing if the stream has changed since the plan", async () => {
    const scene = await afterLoss();
    const { config } = scene.stream;
    const updates: Settings[] = [
      { subjects: ["orders.a"] },
      { subject_transform: { dest: "x.>" } },
      { republish: { dest: "x.>" } },
      { retention: "interest" },
      { no_ack: true },
    ];
    const changes = [
      ...updates.map((update) => () => scene.configure(update)),
      () => scene.server.create({ name: "COPY", mirror: { name: "ORDERS" } }),
      () => scene.recreate(),
    ];
    for (const afterPlan of changes) {
      assert.match(await append(scene, { afterPlan }), /^PLAN_OUTDATED/);
      scene.stream.config = config;
    }
    assert.deepEqual(scene.server.changes, []);
  });
});

describe("an append to a stream with limits", () => {
  for (const limit of ["max_msgs", "max_msgs_per_subject"]) {
    it(`evicts no live message under ${limit}, and records nothing if the stream fills up`, async () => {
      const scene = await afterLoss({ [limit]: 6 });
      assert.match(await append(scene, { afterPlan: () => scene.publish(2) }), /^NO_ROOM_LEFT.* 1 lost message /);
      assert.deepEqual(scene.stream.texts, ["m5", "m6", "m7", "m1", "m2", "m3"]);
      assert.deepEqual(await scene.restores(), []);
      const { isSafety, lastSequence } = await scene.lastBackup();
      assert.deepEqual([isSafety, lastSequence], [true, 3]);
      scene.configure({ [limit]: 100 });
      assert.equal((await scene.undo({ dryRun: true })).plan?.merge?.way, "append");
    });
  }

  it("admits half of the free room at a time, and a single message that just fits", () => {
    const stored = { messages: 10, bytes: 100, bySubject: new Map([["a", 10]]) };
    const waiting = Array.from({ length: 8 }, () => ({ subject: "a" }));
    for (const [limit, unit] of Object.entries({ max_msgs: 1, max_bytes: 10, max_msgs_per_subject: 1 })) {
      const admitted = (free: number, reserve = 0): number =>
        admit({ name: "S", [limit]: (10 + free) * unit }, stored, waiting, { sizeOf: () => 10, reserve }).now.length;
      assert.deepEqual(
        [0, 1, 3, 4, 5, 6].map((free) => admitted(free)),
        [0, 1, 1, 2, 2, 3],
        limit,
      );
      assert.deepEqual([admitted(1, 1), admitted(2, 1)], [0, 1], limit);
    }
  });

  it("leaves room for active publishers", async () => {
    const scene = await afterLoss({ max_msgs: 5 });
    scene.server.intercept(
      publishes,
      precededBy(() => scene.publish(1)),
      { times: 4 },
    );
    assert.match(await append(scene), /^NO_ROOM_LEFT/);
    assert.deepEqual(scene.stream.texts, ["m5", "m6", "m1"]);
  });

  it("counts its own headers against max_bytes, and drops the oldest lost messages", async () => {
    const scene = await afterLoss({ max_bytes: 500 });
    await scene.backUp();
    assert.equal(await append(scene), "restored");
    assert.deepEqual(scene.stream.texts, ["m5", "m3", "m4"]);
    assert.equal((await scene.openLosses()).length, 1);
  });

  it("keeps a rollback open until the stream has room for all lost messages", async () => {
    const scene = new MergeScene({ max_msgs: 6 });
    scene.publish(6);
    await scene.backUp();
    scene.stream.remove(3, 4, 5, 6);
    scene.stream.lastSequence = 2;
    scene.publish(2);
    await scene.backUp();
    assert.equal(await append(scene), "restored");
    assert.deepEqual(scene.stream.texts, ["m1", "m2", "m7", "m8", "m5", "m6"]);
    assert.equal((await scene.openLosses()).length, 1);
    scene.configure({ max_msgs: 100 });
    assert.equal(await append(scene), "restored");
    assert.deepEqual([scene.stream.texts.slice(6), await scene.openLosses()], [["m3", "m4"], []]);
  });

  for (const append of [true, false]) {
    it(`keeps a queue's loss open for jobs without room, and repeats no finished job (append: ${append})`, async () => {
      const scene = await afterLoss({ max_msgs: 3, retention: "workqueue" });
      await scene.backUp();
      await scene.undo({ append });
      assert.deepEqual(scene.stream.texts.toSorted(), ["m3", "m4", "m5"]);
      assert.equal((await scene.openLosses()).length, 1);
      scene.stream.remove(...scene.stream.messages.map(({ seq }) => seq));
      await scene.undo({ append });
      assert.deepEqual([scene.stream.texts, await scene.openLosses()], [["m2"], []]);
    });
  }

  it("does not start if the stream cannot be read for its safety backup", async () => {
    const scene = await afterLoss({ max_msgs: 100 });
    const afterPlan = () => scene.server.intercept(/STREAM\.INFO\.ORDERS$/, refuse);
    assert.match(await append(scene, { afterPlan }), /^API_ERROR/);
    assert.deepEqual(scene.stream.texts, ["m5"]);
  });

  it("backs up a queue afterwards, so that the safety backup is not its last", async () => {
    const scene = await afterLoss({ max_msgs: 100, retention: "workqueue" });
    await append(scene);
    assert.equal((await scene.lastBackup()).lastSequence, 5);
  });
});

describe("the consumers of an append", () => {
  it("are recreated only if they are missing and need no position", async () => {
    const scene = await afterLoss({}, ({ stream }) => {
      stream.setConsumer("all", 2, held({ durable_name: "all" }, 0));
      stream.setConsumer("tail", 2, { deliver_policy: "new" });
      stream.setConsumer("live", 0);
    });
    const live = scene.stream.setConsumer("live", 1);
    assert.equal(await append(scene), "restored");
    assert.deepEqual([...scene.stream.consumers.keys()], ["live", "all"]);
    assert.equal(scene.stream.consumers.get("live"), live);
    assert.ok(!isMarked(scene.stream.consumers.get("all")!.config));
  });

  it("are not recreated in a work queue that has a successor", async () => {
    const scene = await afterLoss({ retention: "workqueue" }, ({ stream }) => {
      stream.setConsumer("old", 0, { filter_subjects: ["orders.a", "orders.c"] });
      stream.setConsumer("other", 0, { filter_subject: "orders.b" });
    });
    scene.stream.setConsumer("new", 0, { filter_subjects: ["orders.a", "orders.d"] });
    await append(scene);
    assert.deepEqual([...scene.stream.consumers.keys()], ["new", "other"]);
  });

  it("must cover every message of an interest stream, until the last publish", async () => {
    const scene = await afterLoss({ retention: "interest" }, ({ stream }) => stream.add("orders.b", "b"));
    scene.stream.setConsumer("a", 0, { filter_subject: "orders.a" });
    assert.match(await append(scene), /would discard 1 message with no matching consumer/);
    scene.stream.setConsumer("b", 0, { filter_subjects: ["orders.b", "orders.c"] });
    scene.server.intercept(
      publishes,
      precededBy(() => scene.stream.consumers.delete("b")),
    );
    assert.match(await append(scene), /is missing consumer "b"/);
    assert.deepEqual(scene.stream.texts, ["m5", "m1"]);
  });
});

describe("an append is refused", () => {
  it("if the stream would mishandle the messages", async () => {
    const scene = await afterLoss();
    const { config } = scene.stream;
    const cases: [Settings, RegExp][] = [
      [{ sealed: true }, /sealed/],
      [{ subjects: [] }, /no subjects/],
      [{ no_ack: true }, /no_ack/],
      [{ allow_msg_counter: true }, /incremented twice/],
      [{ subjects: ["orders.b"] }, /does not match/],
      [{ subject_transform: { dest: "x.>" } }, /would rewrite/],
      [{ max_msg_size: 50 }, /would exceed/],
      [setAside(config, "blocked"), /already started/],
    ];
    for (const [settings, reason] of cases) {
      scene.stream.config = { ...config, ...settings };
      assert.match(await append(scene), reason);
    }
    assert.deepEqual(scene.stream.texts, ["m5"]);
  });

  it("if any message is a schedule", async () => {
    const scene = await afterLoss({}, ({ stream }) => {
      stream.add("orders.s", "", { "Nats-Schedule": "@hourly" });
      stream.add("orders.a", "");
    });
    assert.match(await append(scene), /message 5 is a message schedule/);
  });

  it("if a downstream stream would lose or reject data", async () => {
    const scene = await afterLoss();
    const cases: [Settings, RegExp][] = [
      [{ max_msgs_per_subject: 1 }, /overwrite current values/],
      [{ name: "KV_c", subjects: ["$KV.c.>"], max_msgs_per_subject: 5 }, /overwrite current values/],
      [{ max_msgs: 4, discard: "new" }, /exceed its limits/],
      [{ max_bytes: 500, retention: "workqueue" }, /exceed its limits/],
      [{ max_msg_size: 50 }, /too large for downstream/],
      [{ max_msgs: 5, discard: "new" }, /^planned/],
      [{ max_msgs_per_subject: 1, sources: [{ name: "ORDERS", filter_subject: "orders.b" }] }, /^planned/],
    ];
    for (const [settings, outcome] of cases) {
      const copy = scene.server.create({ name: "COPY", sources: [{ name: "ORDERS" }], ...settings });
      copy.add("orders.a", "current");
      assert.match(outcomeText(await scene.undo({ append: true, dryRun: true })), outcome);
      scene.server.streams.delete(copy.config.name);
    }
  });

  it("if a consumer is ahead of the stream", async () => {
    const scene = await afterLoss();
    scene.stream.setConsumer("ship", 4);
    assert.match(await append(scene), /cannot rewind consumers/);
  });
});
