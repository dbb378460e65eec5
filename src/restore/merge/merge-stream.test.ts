import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { precededBy, refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { errorReply } from "../../../test/support/memory-jetstream/memory-stream.ts";
import {
  letTimePass,
  MergeScene,
  outcomeText,
  type UndoOptions,
} from "../../../test/support/memory-jetstream/merge-scene.ts";
import { RelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { held, isMarked } from "../../jetstream/held-consumer.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { type AsideStage, setAside } from "../../jetstream/set-aside-config.ts";
import { openHistory } from "../../source/merge/history.ts";
import { drain } from "../../source/read-edited.ts";
import type { StreamRestoreResult } from "../job/restore-result.ts";
import { RepositoryJournal } from "../journal/repository-journal.ts";
import { cancelUndo } from "./cancel-undo.ts";
import { withLatecomers } from "./latecomers.ts";

const all = ["m1", "m2", "m3", "m4", "m5"];
const restoreId = "a".repeat(22);

/** The stream was purged after the backup of m1 to m4, and now has m5. */
async function afterPurge(settings: Partial<StreamConfig> = {}): Promise<MergeScene> {
  const scene = new MergeScene(settings);
  scene.publish(4);
  scene.stream.setConsumer("ship", 0);
  await scene.backUp();
  scene.stream.purge();
  scene.publish(1);
  return scene;
}

const swap = async (scene: MergeScene, options?: UndoOptions): Promise<string> =>
  outcomeText(await scene.undo({ append: false }, options));

const openJournal = ({ repository, server }: MergeScene) => RepositoryJournal.open(repository, server.session);
const journalEntry = async (scene: MergeScene) => (await openJournal(scene)).unfinished(scene.name);
const positionOf = ({ stream }: MergeScene, name = "ship") => stream.consumers.get(name)?.delivered.stream_seq;

/** Leaves the stream saved and deleted, as a crash in the middle of the swap would. */
async function interruptAfterDeletion(scene: MergeScene, options?: UndoOptions): Promise<void> {
  let isFailing = true;
  scene.server.intercept(
    /STREAM\.RESTORE\.ORDERS$/,
    (proceed) => (isFailing && !scene.server.streams.has("ORDERS") ? refuse(proceed) : proceed()),
    { times: 1_000 },
  );
  assert.notEqual(await swap(scene, options), "restored");
  assert.ok(!scene.server.streams.has("ORDERS"));
  isFailing = false;
}

describe("the swap of a merge", () => {
  it("keeps the messages, consumers and settings that are newer than the backup or the plan", async () => {
    const scene = await afterPurge();
    scene.configure({ description: "new" });
    const afterPlan = () => {
      scene.publish(1);
      scene.stream.setConsumer("late", 0);
    };
    assert.equal(await swap(scene, { afterPlan }), "restored");
    assert.deepEqual(scene.stream.texts, [...all, "m6"]);
    assert.deepEqual([...scene.stream.consumers.keys()].sort(), ["late", "ship"]);
    assert.deepEqual([scene.stream.config.description, scene.stream.config.subjects], ["new", ["orders.>"]]);
    assert.equal(await journalEntry(scene), undefined);
    assert.equal((await scene.restores())[0]?.action, "merge");
    assert.equal(await swap(scene), "skipped");
  });

  it("plans again if new messages take the room of lost ones", async () => {
    const scene = await afterPurge({ max_msgs: 5, discard: "new" });
    assert.equal(await swap(scene, { afterPlan: () => scene.publish(1) }), "restored");
    assert.deepEqual(scene.stream.texts, [...all.slice(1), "m6"]);
  });

  for (const [rollup, expected] of Object.entries({ sub: ["m2", "new", "m3"], all: ["new", "m3"] })) {
    it(`leaves out a message that the backup before a later loss rolls up (${rollup})`, async () => {
      const scene = new MergeScene({ allow_rollup_hdrs: true });
      scene.publish(1);
      scene.publish(1, "orders.b");
      const first = scene.source(await scene.backUp());
      scene.recreate();
      scene.stream.add("orders.a", "new", { "Nats-Rollup": rollup });
      scene.publish(1);
      const sources = [first, scene.source(await scene.backUp())];
      scene.server.streams.clear();
      assert.equal(await swap(scene, { sources }), "restored");
      assert.deepEqual(scene.stream.texts, expected);
    });
  }

  for (const source of ["repository", "recorded directory", "directory"]) {
    it(`reports the messages that a killed merge has saved as lost after a restore from a ${source}`, async () => {
      const scene = await afterPurge();
      const { repository } = scene;
      const sources = [scene.source(await scene.lastBackup())];
      await interruptAfterDeletion(scene);
      const saved = await scene.lastBackup();
      const recordIn = source === "recorded directory" ? repository : undefined;
      const options = source === "repository" ? { sources } : { sources, repository: undefined, recordIn };
      assert.equal(outcomeText(await scene.undo({ ifExists: "replace" }, options)), "restored");
      await scene.backUp();
      assert.deepEqual([scene.stream.texts, (await scene.openLosses())[0]], [all.slice(0, 4), saved.takenAt]);
      assert.equal(await swap(scene), "restored");
      assert.deepEqual(scene.stream.texts, all);
    });
  }

  it("merges a stream that a client creates during the transfer, with its consumers", async () => {
    for (const consumers of [["ship"], ["late", "ship"]]) {
      const scene = await afterPurge();
      const { config } = scene.stream;
      let isCreated = false;
      const createAfterAccepting = async (proceed: () => unknown) => {
        const reply = proceed();
        if (isCreated || scene.server.streams.has("ORDERS")) return reply;
        isCreated = true;
        await letTimePass();
        scene.server.create(config).add("orders.a", "late");
        for (const name of consumers) scene.stream.setConsumer(name, 0);
        return reply;
      };
      scene.server.intercept(/STREAM\.RESTORE\.ORDERS$/, createAfterAccepting, { times: 100 });
      assert.equal(await swap(scene), "restored");
      assert.deepEqual(scene.stream.texts, [...all, "late"]);
      assert.deepEqual([...scene.stream.consumers.keys()].sort(), consumers);
    }
  });

  it("deletes such a stream only after sending its messages, and only if it changes nothing that was sent", async () => {
    const scene = new MergeScene();
    scene.publish(2);
    scene.stream.setConsumer("ship", 0);
    const sent = await openHistory(scene.source(await scene.backUp()), undefined);
    scene.publish(1);
    const grown = await openHistory(scene.source(await scene.backUp()), undefined);
    const transfer = async (merged: typeof grown): Promise<string[]> => {
      const events: string[] = [];
      const remove = async () => void events.push("delete");
      const source = withLatecomers(sent, async () => ({ merged, remove }));
      await drain(source.read(({ rows, count }) => events.push(`up to ${rows.sequence[count - 1]}`), {}));
      return events;
    };
    assert.deepEqual((await transfer(grown)).slice(-2), ["up to 3", "delete"]);
    const consumers = [...grown.consumers, { name: "late", config: {} }];
    for (const change of [{ consumers }, { sequences: grown.sequences.above(1) }]) {
      await assert.rejects(transfer({ ...grown, ...change }), { code: "STREAM_EXISTS" });
    }
  });

  it("resumes from the saved stream, and allows no other operation until then", async () => {
    const scene = await afterPurge();
    const sources = [scene.source(await scene.lastBackup())];
    scene.configure({ description: "new" });
    const { config } = scene.stream;
    await interruptAfterDeletion(scene);
    assert.deepEqual(await scene.restores(), []);
    scene.server.create(config).add("orders.a", "late");
    await assert.rejects(cancel(scene), /can no longer be cancelled/);
    assert.match(outcomeText(await scene.undo({ append: true }, { sources })), /already started/);
    const consumer = { name: "ship", former: [] };
    assert.match(outcomeText(await scene.undo({ consumer }, { sources })), /has not finished/);
    assert.equal(await swap(scene, { sources }), "restored");
    assert.deepEqual(scene.stream.texts, [...all, "late"]);
    assert.ok(scene.stream.consumers.has("ship"));
  });

  it("resumes if the server discards the stream of the interrupted restore after the plan", async () => {
    for (let skip = 0; skip < 10; skip++) {
      const scene = await afterPurge();
      const { config, messages } = scene.stream;
      await interruptAfterDeletion(scene);
      const partial = scene.server.create(setAside(config, "restored"));
      Object.assign(partial, { messages, lastSequence: 5, lastTime: messages.at(-1)?.time });
      const discard = precededBy(() => assert.ok(scene.server.streams.delete("ORDERS")));
      const afterPlan = () => scene.server.intercept(/^\$JS\.API\..*ORDERS/, discard, { skip });
      assert.equal(await swap(scene, { afterPlan }), "restored", `before request ${skip}`);
      assert.deepEqual(scene.stream.texts, all);
    }
  });

  it("applies a filter only to the backup when it resumes, and keeps the live configuration", async () => {
    const scene = await afterPurge();
    const sources = [scene.source(await scene.lastBackup())];
    scene.configure({ description: "new" });
    await interruptAfterDeletion(scene);
    await scene.undo({ cut: { select: { lastSequence: 2 } } }, { sources });
    assert.deepEqual(scene.stream.texts, ["m1", "m2", "m5"]);
    assert.equal(scene.stream.config.description, "new");
  });

  const obstacles: Record<string, [(scene: MergeScene) => unknown, RegExp]> = {
    "the stream was recreated": [(scene) => scene.recreate(), /^PLAN_OUTDATED/],
    "a mirror was added": [
      ({ server }) => server.create({ name: "COPY", mirror: { name: "ORDERS" } }),
      /^PLAN_OUTDATED/,
    ],
    "the server would reject the restore": [
      ({ server }) =>
        server.intercept(/STREAM\.RESTORE/, () => errorReply(ApiErrorCode.invalidStreamConfig), { times: 2 }),
      /rejected the stream configuration/,
    ],
  };
  for (const [title, [change, outcome]] of Object.entries(obstacles)) {
    it(`changes nothing if ${title} after the plan`, async () => {
      const scene = await afterPurge();
      assert.match(await swap(scene, { afterPlan: () => change(scene) }), outcome);
      assert.deepEqual(scene.server.changes, []);
      assert.equal(await journalEntry(scene), undefined);
    });
  }

  it("changes nothing if the backup is damaged", async () => {
    const scene = await afterPurge();
    const source = scene.source(await scene.lastBackup());
    const afterPlan = () => {
      source.read = () => {
        throw new RelightError("ARCHIVE_DAMAGED", "damaged");
      };
    };
    assert.match(await swap(scene, { sources: [source], afterPlan }), /^ARCHIVE_DAMAGED/);
    assert.deepEqual(scene.server.changes, []);
  });

  it("changes nothing if the repository is read-only, which a dry run predicts", async () => {
    const scene = await afterPurge();
    scene.deniedWrites = /./;
    for (const dryRun of [true, false]) await assert.rejects(scene.undo({ dryRun }), { code: "STORE_DENIED" });
    assert.deepEqual(scene.server.changes, []);
  });

  it("changes nothing if asked to rename, or if another restore is filling the stream", async () => {
    const scene = await afterPurge();
    const sources = [scene.source(await scene.lastBackup())];
    await assert.rejects(scene.undo({ as: "OTHER" }), { code: "USAGE" });
    scene.configure({ description: interimNames.description(restoreId) });
    assert.match(await swap(scene, { sources }), /^RESTORE_REFUSED/);
    assert.deepEqual(scene.server.changes, []);
  });

  it("is refused for a work queue that only a source reads", async () => {
    const scene = await afterPurge({ retention: "workqueue" });
    scene.server.create({ name: "COPY", sources: [{ name: "ORDERS" }] });
    assert.equal(outcomeText(await scene.undo({ evenIfConsumed: true, dryRun: true })), "planned");
    scene.stream.consumers.clear();
    assert.match(outcomeText(await scene.undo({ evenIfConsumed: true })), /only consumed by "COPY"/);
    assert.deepEqual(scene.server.changes, []);
  });

  it("does not restore jobs that a worker may have finished, unless the operator asks", async () => {
    const scene = await afterPurge({ retention: "workqueue" });
    scene.stream.setConsumer("ship", 4);
    assert.equal(await swap(scene), "skipped");
    assert.deepEqual(await scene.restores(), []);
    await scene.undo({ evenIfConsumed: true });
    assert.deepEqual(scene.stream.texts, all);
  });

  it("restores the jobs of a recorded loss, but none that were finished since", async () => {
    const scene = await afterPurge({ retention: "workqueue" });
    const beforeLoss = scene.source(await scene.lastBackup(), { relation: "before" });
    const sources = [beforeLoss, scene.source(await scene.backUp())];
    scene.stream.remove(5);
    scene.stream.setConsumer("ship", 5);
    assert.equal(await swap(scene, { sources }), "restored");
    assert.deepEqual(scene.stream.texts, all.slice(0, 4));
  });

  it("does not restore a one-time schedule that has fired", async () => {
    const scene = new MergeScene({ allow_msg_schedules: true });
    for (const [name, year] of Object.entries({ fired: 2020, overdue: 2020, future: 2200 })) {
      const schedule = { "Nats-Schedule": `@at ${year}-01-01T00:00:00Z`, "Nats-Schedule-Target": `orders.${name}` };
      scene.stream.add(`orders.schedule.${name}`, name, schedule);
    }
    await scene.backUp();
    scene.stream.purge();
    scene.publish(1, "orders.fired");
    const restorable = async () => (await scene.undo({ dryRun: true })).plan?.merge?.returning.firstSequence;
    assert.equal(await restorable(), 2);
    // Any message that is gone may have come from the overdue schedule.
    scene.stream.purge();
    assert.equal(await restorable(), 3);
  });

  it("MG-64: deletes nothing if the merged stream would lack a message that was removed after the plan", async () => {
    const scene = new MergeScene();
    scene.publish(4);
    await scene.backUp();
    scene.stream.remove(1, 2);
    const outcome = await swap(scene, { afterPlan: () => scene.stream.remove(3, 3) });
    assert.match(outcome, /^RESTORE_REFUSED: .*would leave out 1 backed-up message/);
    assert.deepEqual([scene.stream.texts, scene.stream.config.subjects], [["m4"], ["orders.>"]]);
    assert.equal(scene.server.changes.includes("STREAM.DELETE.ORDERS"), false);
  });

  it("restores the messages that a lowered limit evicts while the plan is shown", async () => {
    const scene = new MergeScene();
    scene.publish(4);
    await scene.backUp();
    scene.configure({ max_msgs: 2 });
    scene.stream.remove(1, 2);
    await scene.undo({ limits: { max_msgs: -1 } }, { afterPlan: () => scene.publish(1) });
    assert.deepEqual(scene.stream.texts, all);
  });

  it("rebuilds a stream that an interrupted restore left incomplete, and only opens a complete one", async () => {
    for (const [count, hasConsumer] of [
      [4, true],
      [5, false],
      [5, true],
    ] as const) {
      const scene = new MergeScene();
      scene.publish(5);
      scene.stream.setConsumer("ship", 0);
      const sources = [scene.source(await scene.backUp())];
      scene.configure(setAside(scene.stream.config, "restored"));
      const messages = scene.stream.messages.slice(0, count);
      Object.assign(scene.stream, { messages, lastSequence: count, lastTime: messages.at(-1)?.time });
      if (!hasConsumer) scene.stream.consumers.clear();
      assert.equal(await swap(scene, { sources }), "restored");
      assert.deepEqual([scene.stream.texts, positionOf(scene), scene.stream.config.subjects], [all, 0, ["orders.>"]]);
      assert.equal(scene.server.changes.includes("STREAM.DELETE.ORDERS"), count < 5 || !hasConsumer);
    }
  });

  it("deletes only the temporary streams of the merged stream, and none in a dry run", async () => {
    const scene = await afterPurge();
    const subjects = [interimNames.originSubject(restoreId)];
    const others = [interimNames.origin("ORDERS_2", restoreId), interimNames.origin("ORDERS", "b".repeat(22))];
    for (const name of [interimNames.origin("ORDERS", restoreId), ...others]) scene.server.create({ name, subjects });
    await scene.undo({ dryRun: true });
    assert.deepEqual(scene.server.changes, []);
    assert.equal(await swap(scene), "restored");
    assert.deepEqual([...scene.server.streams.keys()].sort(), ["ORDERS", ...others]);
  });

  it("releases the consumers that an interrupted swap left on hold, but not in a dry run", async () => {
    const scene = new MergeScene();
    scene.publish(1);
    scene.stream.setConsumer("other", 0);
    const { config } = scene.stream.setConsumer("ship", 0);
    await scene.backUp();
    scene.stream.setConsumer("ship", 0, held(config, 0));
    for (const dryRun of [true, false]) {
      assert.equal(outcomeText(await scene.undo({ dryRun })), "skipped");
      assert.equal(isMarked(scene.stream.consumers.get("ship")!.config), dryRun);
    }
  });
});

describe("the merge of a recreated stream together with its mirror", () => {
  const request = { purpose: "merge", streams: ["ORDERS", "COPY"] } as const;

  async function withMirror(): Promise<MergeScene> {
    const scene = new MergeScene();
    const replicate = (): void => {
      const { messages, lastSequence, lastTime } = scene.stream;
      const mirror = scene.server.create({ name: "COPY", mirror: { name: "ORDERS" } });
      Object.assign(mirror, { messages: [...messages], lastSequence, lastTime });
    };
    scene.publish(4);
    replicate();
    await scene.backUp();
    scene.recreate();
    scene.publish(1);
    replicate();
    return scene;
  }

  it("deletes the mirror first, and restores it only after the origin", async () => {
    const scene = await withMirror();
    const { server } = scene;
    await interruptAfterDeletion(scene, { request });
    const deletions = server.changes.filter((change) => /STREAM\.DELETE\.[A-Z]+$/.test(change));
    assert.deepEqual(deletions.slice(0, 2), ["STREAM.DELETE.COPY", "STREAM.DELETE.ORDERS"]);
    assert.ok(!server.streams.has("COPY"));
    assert.equal(await swap(scene, { request }), "restored");
    assert.deepEqual(scene.stream.texts, all);
    assert.deepEqual(server.streams.get("COPY")?.messages, scene.stream.messages);
    assert.equal(await journalEntry(scene), undefined);
  });

  it("neither suspects deleted messages in the mirror, nor fails to check its consumers", async () => {
    const scene = await withMirror();
    await scene.backUp();
    scene.server.streams.get("COPY")?.setConsumer("audit", 0);
    const results: StreamRestoreResult[] = [];
    await scene.undo({}, { request, onResult: (result) => results.push(result) });
    const [origin, mirror] = results as Extract<StreamRestoreResult, { status: "restored" }>[];
    assert.deepEqual(
      [origin?.status, mirror?.status, mirror?.plan.merge?.deletedSingly.messages],
      ["restored", "restored", 0],
    );
    assert.doesNotMatch(JSON.stringify(mirror?.done), /cannot check for missing consumers/);
  });

  it("puts the mirror back if what it has copied since the plan makes its merge impossible", async () => {
    const scene = await withMirror();
    const { server } = scene;
    const results = new Map<string, string>();
    await scene.undo(
      {},
      {
        request,
        afterPlan: () => server.streams.get("COPY")?.add("orders.a", "only here"),
        onResult: (result) => results.set(result.stream, outcomeText(result)),
      },
    );
    assert.equal(results.get("ORDERS"), "restored");
    assert.match(
      results.get("COPY") ?? "",
      /^RESTORE_REFUSED: .*renumbered on its own.*rolled back to its original state/,
    );
    assert.deepEqual(server.streams.get("COPY")?.texts, ["m5", "only here"]);
    const journal = await openJournal(scene);
    assert.deepEqual([await journal.unfinished("ORDERS"), await journal.unfinished("COPY")], [undefined, undefined]);
  });

  it("puts the mirror back if the origin's merge is refused after the mirror was deleted", async () => {
    const scene = await withMirror();
    const { server } = scene;
    const results = new Map<string, string>();
    server.intercept(
      /STREAM\.DELETE\.COPY$/,
      precededBy(() => server.intercept(/STREAM\.UPDATE\.ORDERS$/, refuse)),
    );
    await scene.undo({}, { request, onResult: (result) => results.set(result.stream, result.status) });
    assert.deepEqual([...results.values()], ["failed", "failed"]);
    assert.deepEqual([scene.stream.texts, server.streams.get("COPY")?.texts], [["m5"], ["m5"]]);
    assert.equal(await (await openJournal(scene)).unfinished("COPY"), undefined);
    assert.equal(await swap(scene, { request }), "restored");
    assert.deepEqual(server.streams.get("COPY")?.texts, all);
  });

  it("keeps the origin's journal entry until the mirror is restored", async () => {
    const scene = await withMirror();
    scene.server.intercept(/STREAM\.RESTORE\.COPY$/, refuse, { times: 1_000 });
    assert.equal(await swap(scene, { request }), "restored");
    assert.ok(await journalEntry(scene));
  });

  for (const rejected of request.streams) {
    it(`does not delete the mirror if ${rejected} could not be restored`, async () => {
      const scene = await withMirror();
      const reject = () => errorReply(ApiErrorCode.invalidJson);
      scene.server.intercept(new RegExp(`STREAM.RESTORE.${rejected}$`), reject, { times: 2 });
      await swap(scene, { request });
      assert.ok(!scene.server.changes.includes("STREAM.DELETE.COPY"));
    });
  }
});

const cancel = (scene: MergeScene, dryRun = false) =>
  cancelUndo({}, scene.server.session, scene.name, {
    openJournal: () => openJournal(scene),
    log: { announce: async () => {} },
    dryRun,
  });

describe("cancelling an undo", () => {
  async function interrupted(stage: AsideStage, hasEntry = true): Promise<MergeScene> {
    const scene = await afterPurge();
    const { config } = scene.stream;
    if (hasEntry)
      await (await openJournal(scene)).begin([{ config, backups: [scene.source(await scene.lastBackup())] }]);
    scene.configure(setAside(config, stage));
    return scene;
  }

  it("reopens a blocked stream and ends its journal entry, but not in a dry run", async () => {
    const scene = await interrupted("blocked");
    assert.equal((await cancel(scene, true)).wasBegun, true);
    assert.deepEqual(scene.server.changes, []);
    await cancel(scene);
    assert.deepEqual(scene.stream.config.subjects, ["orders.>"]);
    assert.equal((await cancel(scene)).wasBegun, false);
  });

  it("is refused unless the live stream is certainly the original", async () => {
    const deleted = await interrupted("blocked");
    deleted.server.streams.clear();
    for (const scene of [deleted, await interrupted("restored"), await interrupted("blocked", false)]) {
      await assert.rejects(cancel(scene), /can no longer be cancelled/);
    }
  });
});

it("a merge that is planned again after new messages still lists its changes of settings", async () => {
  const scene = await afterPurge({ max_age: 86_400e9 });
  const result = await scene.undo({ append: false, liftMaxAge: true }, { afterPlan: () => scene.publish(1) });
  assert.deepEqual([result.status, scene.stream.config.max_age ?? 0], ["restored", 0]);
  assert.deepEqual(result.plan?.changes, ["max_age: removed"]);
});

it("counts the purged messages that a mirror has missed as unrecoverable, also before those that it has", async () => {
  for (const [mirrored, unrecoverable] of [
    [[3, 4, 5, 6], 0],
    [[3], 3],
    [[6], 3],
    [[3, 6], 2],
  ] as const) {
    const scene = new MergeScene();
    scene.publish(2);
    await scene.backUp();
    scene.publish(4);
    const mirror = scene.server.create({ name: "COPY", mirror: { name: "ORDERS" } });
    mirror.messages = scene.stream.messages.filter(({ seq }) => seq <= 2 || mirrored.some((kept) => kept === seq));
    mirror.lastSequence = Math.max(...mirrored);
    scene.stream.purge();
    const { plan } = await scene.undo({ dryRun: true });
    assert.deepEqual([plan?.merge?.returning.messages, plan?.merge?.inNoBackup], [2 + mirrored.length, unrecoverable]);
  }
});
