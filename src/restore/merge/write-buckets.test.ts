import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { BucketScene } from "../../../test/support/memory-jetstream/bucket-scene.ts";
import { dropReply, dropRequest, refuse } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import { errorReply, headerValue } from "../../../test/support/memory-jetstream/memory-stream.ts";
import { outcomeText } from "../../../test/support/memory-jetstream/merge-scene.ts";
import { backupToRepository } from "../../backup/repository/backup-to-repository.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { ExternalLiveCopy } from "../plan/live-copies.ts";
import type { BucketBackup } from "./keys/read-contents.ts";

class KeyValueScene extends BucketScene {
  constructor(settings: Partial<StreamConfig> = {}, version?: string) {
    super({ name: "KV_b", subjects: ["$KV.b.>"], max_msgs_per_subject: 5, discard: "new", ...settings }, version);
  }

  put(value: string, ...keys: string[]): void {
    for (const key of keys) this.stream.add(`$KV.b.${key}`, value);
  }

  delete(...keys: string[]): void {
    for (const key of keys) this.stream.add(`$KV.b.${key}`, "", { "KV-Operation": "DEL" });
  }

  /** The value of each key, or the operation of its marker. */
  get values(): Record<string, string> {
    const entries = this.stream.messages.map((message) => [
      message.subject.slice("$KV.b.".length),
      headerValue(message, "KV-Operation") ?? message.payload.toString(),
    ]);
    return Object.fromEntries(entries);
  }
}

const keyWrites = /^\$KV\./;
const manyKeys = Array.from({ length: 20 }, (_, index) => `k${index}`);

/** Each key is named after what happened to it since the backup. */
async function changedBucket() {
  const scene = new KeyValueScene();
  scene.put("old", "same", "changed", "deleted", "purged");
  const to = await scene.checkpoint();
  scene.put("new", "changed", "added");
  scene.delete("deleted");
  scene.stream.purge("$KV.b.purged");
  return { scene, to };
}

async function purgedBucket(keys = ["a"], version?: string): Promise<KeyValueScene> {
  const scene = new KeyValueScene({}, version);
  scene.put("old", ...keys);
  await scene.checkpoint();
  scene.stream.purge();
  return scene;
}

/** The backup has three revisions of each key, and the bucket only the first. */
async function rolledBackBucket(): Promise<KeyValueScene> {
  const scene = new KeyValueScene();
  for (const value of ["first", "second", "third"]) scene.put(value, ...manyKeys);
  await scene.checkpoint();
  scene.stream.remove(...Array.from({ length: 40 }, (_, index) => 21 + index));
  scene.stream.lastSequence = 20;
  return scene;
}

describe("the plan for a KV bucket", () => {
  it("overwrites and deletes only for a point in time, and only the selected keys", async () => {
    const { scene, to } = await changedBucket();
    assert.deepEqual(await scene.actions(), ["bring-back purged"]);
    assert.deepEqual(await scene.actions({ to, keys: ["changed"] }), ["change-back changed"]);
    await assert.rejects(scene.execute(await scene.prepare({ to, keys: ["added", "change"] })), /matches "change"/);
    assert.deepEqual(await scene.execute(await scene.prepare({ to })), []);
    assert.deepEqual(scene.values, { same: "old", changed: "old", deleted: "old", purged: "old", added: "DEL" });
    assert.deepEqual(await scene.actions({ to }), []);
  });

  it("KY-08: deletes keys without an alarm, also from a backup that runs meanwhile", async () => {
    const scene = new KeyValueScene();
    scene.put("old", "kept");
    const to = await scene.checkpoint();
    scene.put("imported", ...manyKeys);
    let concurrent: Awaited<ReturnType<typeof backupToRepository>> | undefined;
    const backUpFirst = async (proceed: () => unknown): Promise<unknown> => {
      concurrent = await backupToRepository(scene.repository, scene.server.session, { tool: "test" });
      return proceed();
    };
    scene.server.intercept(keyWrites, backUpFirst, { skip: manyKeys.length - 1 });
    const sources = scene.backups.map(({ source }) => source);
    assert.equal(outcomeText(await scene.undo({ bucket: { to } }, { sources })), "restored");
    assert.deepEqual(concurrent?.snapshot.unexpected, []);
    const { lastSequence, beforeLosses } = await scene.lastBackup();
    assert.deepEqual([lastSequence, beforeLosses], [scene.stream.lastSequence, undefined]);
  });

  it("deletes no key if even one write before the point in time is unknown", async () => {
    const scene = await purgedBucket();
    scene.put("unsaved", "b");
    const to = await scene.now();
    scene.put("new", "b");
    assert.deepEqual(await scene.actions({ to }), ["bring-back a", "change-back b"]);
    scene.stream.remove(2);
    assert.deepEqual(await scene.execute(await scene.prepare({ to })), ["failed b"]);
    assert.deepEqual(scene.values, { a: "old", b: "new" });
  });

  it("deletes no key if the backup is incomplete, or the bucket was restored or recreated since", async () => {
    const { scene, to } = await changedBucket();
    const keys = ["added"];
    const backups = scene.backups.map((backup) => ({ ...backup, subjects: 5 }));
    assert.deepEqual(await scene.actions({ to, keys, backups, select: { lastSequence: 3 } }), ["impossible added"]);
    assert.deepEqual(await scene.actions({ to, keys, historySinceMs: Date.now() }), ["impossible added"]);
    scene.stream.created = new Date(Date.now() + 60_000).toISOString();
    assert.deepEqual(await scene.actions({ to, keys }), ["impossible added"]);
  });

  it("overwrites a rolled-back value, unless it was written since or the backup is foreign", async () => {
    const scene = new KeyValueScene();
    scene.put("first", "a", "b", "c");
    scene.put("second", "a", "b");
    scene.delete("c");
    await scene.checkpoint();
    scene.stream.remove(4, 5, 6);
    scene.stream.lastSequence = 3;
    scene.put("third", "b");
    assert.deepEqual(await scene.actions(), ["change-back a", "delete c"]);
    assert.deepEqual(await scene.actions({ isForeign: true }), []);
    const sources = [scene.source(await scene.lastBackup())];
    assert.equal(outcomeText(await scene.undo({ dryRun: true }, { sources, fromSite: "other" })), "skipped");
    assert.equal(outcomeText(await scene.undo({ dryRun: true }, { sources })), "planned");
  });

  for (const isBackedUp of [false, true]) {
    it(`KY-13: refuses a time that certainly follows an unrecorded rollback (backed up: ${isBackedUp})`, async () => {
      const scene = await rolledBackBucket();
      const undoTo = (to: Date) => scene.undo({ bucket: { to }, dryRun: true }, { request: { at: to } });
      const unclear = await scene.now();
      scene.put("new", "k0");
      const after = await scene.now();
      if (isBackedUp) {
        await scene.backUp();
        scene.stream.purge("$KV.b.k0");
      }
      const { plan } = await undoTo(after);
      assert.deepEqual(
        plan?.refusals.map(({ code }) => code),
        ["rolled-back"],
      );
      const named = new Date(/time (\S+Z)\./.exec(plan?.refusals[0]?.hint ?? "")?.[1] ?? "");
      const isWarned = async (to: Date) =>
        (await undoTo(to)).plan?.warnings.some((text) => text.includes("rolled back or recreated"));
      assert.deepEqual([await isWarned(unclear), await isWarned(named)], [true, false]);
    });
  }

  it("leaves bulk deletions after a rollback to the operator, although they reuse sequences", async () => {
    const scene = await rolledBackBucket();
    scene.delete(...manyKeys);
    const backups = [{ source: scene.source(await scene.lastBackup(), { relation: "before" }) }];
    assert.deepEqual(new Set(await scene.actions({ backups })), new Set(manyKeys.map((key) => `impossible ${key}`)));
    assert.deepEqual(await scene.execute(await scene.prepare({ backups, keys: [">"] })), []);
    assert.deepEqual(new Set(Object.values(scene.values)), new Set(["third"]));
  });

  it("keeps a loss open if no backup has seen the rollback or the deletions after it", async () => {
    const scene = await rolledBackBucket();
    scene.delete(...manyKeys.slice(5));
    await scene.undo({}, { request: { purpose: "merge" } });
    assert.equal((await scene.backUp()).beforeLosses?.length, 1);
  });

  it("prefers the newer value of an exact mirror, and of no other stream", async () => {
    const scene = await purgedBucket();
    const copies: [Partial<StreamConfig>, string][] = [
      [{ mirror: { name: "KV_b" } }, "mirrored"],
      [{ mirror: { name: "KV_b2" } }, "old"],
      [{ sources: [{ name: "KV_b" }] }, "old"],
      [
        { mirror: { name: "KV_b", subject_transforms: [{ src: "$KV.b.y" }, { src: "$KV.b.x", dest: "$KV.b.a" }] } },
        "old",
      ],
    ];
    for (const [settings, value] of copies) {
      const copy = scene.server.create({ name: "KV_copy", ...settings });
      copy.add("$KV.b.a", "mirrored");
      scene.stream.purge();
      await scene.execute(await scene.prepare({ streams: [copy.info()] }));
      assert.equal(scene.values.a, value);
    }
  });

  it("skips expired and oversized values, and refuses a bucket that takes no safe write", async () => {
    const scene = await purgedBucket();
    const { config } = scene.stream;
    scene.configure({ max_age: 1 });
    assert.deepEqual(await scene.actions(), ["expired a"]);
    scene.stream.config = { ...config, max_msg_size: 10 };
    assert.deepEqual(await scene.actions(), ["impossible a"]);
    const unsafe = [
      { sealed: true },
      { no_ack: true },
      { subject_transform: { dest: ">" } },
      { mirror: { name: "KV_x" } },
    ];
    for (const settings of unsafe) {
      scene.stream.config = { ...config, ...settings };
      await assert.rejects(scene.execute(await scene.prepare()), { code: "RESTORE_REFUSED" });
    }
  });

  it("takes no value from a bucket that was replaced before the point in time", async () => {
    const scene = await purgedBucket();
    scene.recreate();
    scene.put("new", "b");
    assert.equal(outcomeText(await scene.undo({}, { request: { at: await scene.now() } })), "skipped");
    assert.deepEqual(scene.values, { b: "new" });
  });

  it("KY-13: refuses values from before the bucket's creation, unless the backup is of this very bucket", async () => {
    for (const isBackedUpSince of [false, true]) {
      const scene = new KeyValueScene();
      scene.put("old", "a");
      const created = (await scene.now()).toISOString();
      scene.stream.created = isBackedUpSince ? created : "2020-01-01T00:00:00Z";
      await scene.checkpoint();
      scene.stream.created = created;
      scene.stream.purge();
      const result = await scene.undo({}, { request: { at: await scene.now() } });
      assert.deepEqual([result.status, scene.values], isBackedUpSince ? ["restored", { a: "old" }] : ["refused", {}]);
    }
  });

  it("KY-17: takes a missing consumer for lost only if it went with the previous bucket", async () => {
    for (const isRecreated of [true, false]) {
      const scene = new KeyValueScene();
      scene.stream.created = "2020-01-01T00:00:00Z";
      scene.put("old", "a");
      scene.stream.setConsumer("indexer", 0, { durable_name: "indexer" });
      await scene.checkpoint();
      scene.stream.consumers.clear();
      if (isRecreated) scene.recreate();
      else scene.stream.purge();
      assert.deepEqual((await scene.undo()).plan?.keys?.lostConsumers, isRecreated ? ["indexer"] : undefined);
    }
  });

  it("treats a directory as foreign unless its creation time is the bucket's", async () => {
    const scene = await purgedBucket();
    const backup = scene.backups[0]!.source;
    const directory: BucketBackup["source"] = {
      stream: backup.stream,
      location: "directory",
      describe: () => backup.describe(),
      consumers: () => backup.consumers(),
      read: (take, options) => backup.read(take, options),
      close: () => backup.close(),
    };
    const isForeign = async () =>
      (await scene.undo({ dryRun: true }, { sources: [backup, directory] })).plan?.keys?.isForeign;
    assert.equal(await isForeign(), undefined);
    scene.stream.created = "2020-01-01T00:00:00Z";
    assert.equal(await isForeign(), true);
  });

  it("fails if the bucket is recreated between its two passes", async () => {
    const { scene, to } = await changedBucket();
    const { source } = scene.backups[0]!;
    const describe = source.describe.bind(source);
    let passes = 0;
    source.describe = () => {
      if (++passes === 2) scene.recreate();
      return describe();
    };
    await assert.rejects(scene.prepare({ to }), { code: "SOURCE_CHANGED" });
  });
});

describe("writing keys", () => {
  it("never overwrites or deletes a revision that is newer than the plan", async () => {
    const { scene, to } = await changedBucket();
    const prepared = await scene.prepare({ to });
    const keys = ["added", "changed", "deleted", "purged"];
    scene.put("racing", ...keys);
    assert.deepEqual(
      await scene.execute(prepared),
      keys.map((key) => `changed ${key}`),
    );
    for (const key of keys) assert.equal(scene.values[key], "racing");
  });

  it("writes nothing into a recreated bucket, or one that would now evict keys", async () => {
    const scene = await purgedBucket();
    const prepared = await scene.prepare();
    scene.put("new", "b");
    scene.configure({ discard: "old", max_bytes: 200 });
    await assert.rejects(scene.execute(prepared), /exceed max_bytes/);
    scene.configure({ max_bytes: -1, max_msgs: 1 });
    await assert.rejects(scene.execute(prepared), /exceed max_msgs/);
    scene.configure({ max_msgs: 2 });
    assert.deepEqual(await scene.execute(prepared), []);
    scene.recreate();
    await assert.rejects(scene.execute(prepared), { code: "PLAN_OUTDATED" });
  });

  it("writes no value that has changed in the history or left it", async () => {
    const scene = await purgedBucket([]);
    scene.put("old", "a", "b");
    const to = await scene.now();
    scene.put("new", "a", "b");
    const prepared = await scene.prepare({ to });
    scene.stream.messages[0]!.payload.fill("x");
    scene.stream.remove(2);
    assert.deepEqual(await scene.execute(prepared), ["failed a", "changed b"]);
  });

  for (const version of ["2.15.0", "2.10.29"]) {
    it(`tells its own unacknowledged write from a client's, with a mirror on ${version}`, async () => {
      const scene = await purgedBucket(["a"], version);
      scene.server.create({ name: "KV_copy", mirror: { name: "KV_b" } });
      const prepared = await scene.prepare();
      const loseRace = (proceed: () => unknown) => {
        scene.put("racing", "a");
        return dropRequest(proceed);
      };
      const cases = [
        [dropReply, [], ["old"]],
        [dropRequest, [], ["old"]],
        [() => ({ stream: "KV_b2", seq: 1 }), [], ["old"]],
        [() => errorReply(ApiErrorCode.subjectInFlight), [], ["old"]],
        [loseRace, ["changed a"], ["racing"]],
        [refuse, ["failed a"], []],
      ] as const;
      for (const [fault, left, stored] of cases) {
        scene.stream.purge();
        scene.server.intercept(keyWrites, fault);
        assert.deepEqual([await scene.execute(prepared), scene.stream.texts], [left, stored]);
      }
    });
  }

  it("omits the revision check only for a missing key whose own mirror would stall", async () => {
    const scene = await purgedBucket(["a"], "2.10.29");
    const to = await scene.now();
    const condition = () => headerValue(scene.stream.last("$KV.b.a")!, "Nats-Expected-Last-Subject-Sequence");
    const mirrors = [
      [{ name: "KV_b2" }, "0"],
      [{ name: "KV_b", external: { api: "X" } }, "0"],
      [{ name: "KV_b" }, undefined],
    ] as const;
    for (const [mirror, expected] of mirrors) {
      scene.stream.purge();
      scene.server.create({ name: "KV_copy", mirror });
      await scene.execute(await scene.prepare());
      assert.equal(condition(), expected);
    }
    scene.put("new", "a");
    await scene.execute(await scene.prepare({ to }));
    assert.equal(condition(), "5");
  });
});

describe("the undo of a bucket", () => {
  it("saves the bucket before the first write, and backs it up after the last", async () => {
    const { scene, to } = await changedBucket();
    const before = scene.values;
    assert.equal(outcomeText(await scene.undo({ dryRun: true }, { request: { at: to } })), "planned");
    scene.deniedWrites = /./;
    await assert.rejects(scene.undo({}, { request: { at: to } }), { code: "STORE_DENIED" });
    assert.deepEqual(scene.values, before);
    scene.deniedWrites = undefined;
    const result = await scene.undo({}, { request: { at: to }, afterPlan: () => scene.put("racing", "changed") });
    assert.match(outcomeText(result), /^KEYS_LEFT/);
    assert.ok((await scene.restores())[0]?.safety);
    assert.equal((await scene.lastBackup()).lastSequence, scene.stream.lastSequence);
    assert.deepEqual(scene.server.changes, []);
  });

  it("resolves the loss only once every key is restored", async () => {
    const scene = await purgedBucket(manyKeys);
    // With room in its history, the old value of the key that is written meanwhile would keep the loss open.
    scene.configure({ max_msgs_per_subject: 1 });
    await scene.backUp();
    const missing = async () => (await scene.restores()).at(-1)?.compared?.[0]?.missing;
    await scene.undo({}, { request: { keys: ["k1"] } });
    assert.equal(await missing(), 19);
    scene.server.intercept(keyWrites, refuse, { skip: 3 });
    assert.match(outcomeText(await scene.undo({}, { afterPlan: () => scene.put("racing", "k0") })), /^KEYS_LEFT/);
    assert.equal(await missing(), 1);
    scene.configure({ max_msg_size: 10 });
    assert.match(outcomeText(await scene.undo()), /^KEYS_LEFT/);
    assert.deepEqual(
      (await scene.restores()).flatMap(({ backups }) => backups),
      [],
    );
    assert.equal((await scene.openLosses()).length, 1);
    scene.configure({ max_msg_size: -1 });
    assert.equal(outcomeText(await scene.undo()), "restored");
    assert.deepEqual(await scene.openLosses(), []);
  });

  it("restores only the selected keys of a deleted bucket, and does not record the backup as restored", async () => {
    const scene = await purgedBucket(["a", "ab"]);
    scene.server.streams.clear();
    await scene.undo({}, { request: { keys: ["a"] } });
    assert.deepEqual(scene.values, { a: "old" });
    assert.deepEqual((await scene.restores())[0]?.backups, []);
    assert.equal((await scene.openLosses()).length, 1);
  });

  it("resolves a loss whose keys were all rewritten, but not in a dry run or while its history lacks them", async () => {
    const scene = await purgedBucket(manyKeys);
    await scene.backUp();
    scene.put("new", ...manyKeys);
    const revisions = (await scene.undo()).lossReport?.onlyInBackup.find(({ reason }) => reason === "revisions");
    assert.deepEqual([revisions?.count, revisions?.isWanted, (await scene.openLosses()).length], [20, true, 1]);
    scene.configure({ max_msgs_per_subject: 1 });
    for (const dryRun of [true, false]) {
      assert.equal(outcomeText(await scene.undo({ dryRun })), "skipped");
      assert.equal((await scene.openLosses()).length, dryRun ? 1 : 0);
    }
  });

  it("KY-14: gives each key of a slow deletion its last value, whichever backup has it", async () => {
    const scene = new KeyValueScene({ max_msgs_per_subject: 1 });
    scene.put("old", "a", "b", "c");
    const first = await scene.backUp();
    for (const key of ["a", "b", "c", "added"]) {
      scene.put("last", key);
      await scene.backUp();
      scene.delete(key);
    }
    const { lastSequence: upTo } = await scene.backUp();
    const backups = [{ source: scene.source(first, { relation: "before", deletedUpTo: upTo }) }];
    const prepared = await scene.prepare({ backups, deletions: [{ after: first.lastSequence, upTo }] });
    assert.deepEqual(await scene.execute(prepared), []);
    assert.deepEqual(scene.values, { a: "last", b: "last", c: "last", added: "last" });
  });

  it("reverts a mass deletion, but no later write, and a doubtful deletion only on request", async () => {
    const scene = new KeyValueScene();
    scene.put("old", ...manyKeys, "doubtful", "unrelated");
    await scene.checkpoint();
    scene.put("last", "k1");
    scene.put("held", "lock");
    scene.delete("lock", ...manyKeys);
    const deletions = [{ after: 22, upTo: scene.stream.lastSequence }];
    scene.put("new", "k0");
    for (const [key, minutes] of [
      ["doubtful", 2n],
      ["unrelated", 600n],
    ] as const) {
      scene.delete(key);
      const marker = scene.stream.messages.pop()!;
      scene.stream.messages.push({ ...marker, time: marker.time + minutes * 60_000_000_000n });
    }
    assert.match((await scene.prepare({ deletions })).warnings.join("\n"), /skipping 1 key \(lock\)/);
    assert.deepEqual(await scene.actions({ deletions, keys: ["doubtful"] }), ["bring-back doubtful"]);
    assert.deepEqual(await scene.execute(await scene.prepare({ deletions })), ["failed doubtful"]);
    const { k0, k1, k19, lock, doubtful, unrelated } = scene.values;
    assert.deepEqual([k0, k1, k19, lock, doubtful, unrelated], ["new", "last", "old", "DEL", "DEL", "DEL"]);
  });
});

describe("KY-15: a copy with a later value of a purged key", () => {
  async function withLaterValue(origin: string): Promise<KeyValueScene> {
    const scene = await purgedBucket();
    await scene.now();
    scene.server.create({ name: "COPY", sources: [{ name: origin }], max_msgs_per_subject: 1 }).add("$KV.b.a", "later");
    return scene;
  }

  it("stops the undo before any write if its backup fails", async () => {
    const scene = await withLaterValue("KV_b");
    const afterPlan = () => scene.server.intercept(/^\$JS\.API\.(?!STREAM\.INFO).*\.COPY/, refuse, { times: Infinity });
    await assert.rejects(scene.undo({}, { afterPlan }));
    assert.deepEqual(scene.values, {});
  });

  it("is saved also behind another copy", async () => {
    const scene = await withLaterValue("BETWEEN");
    scene.server.create({ name: "BETWEEN", sources: [{ name: "KV_b" }] });
    const { endangeredCopies } = await scene.prepare(await scene.server.session.api.streams());
    assert.deepEqual(
      endangeredCopies.map(({ info }) => info.config.name),
      ["COPY"],
    );
  });

  it("is refused in another account that the run cannot back up, unless it ends with the backup", async () => {
    const scene = await withLaterValue("KV_b");
    const { api } = scene.server.session;
    const copy = { info: await api.streamInfo("COPY"), home: { account: "AUDIT", api }, isExact: true };
    const plan = (seen: number) => scene.prepare({ externalCopies: [{ ...copy, seen } as ExternalLiveCopy] });
    assert.match(String((await plan(2)).refusals[0]?.text), /only downstream stream "AUDIT\/COPY" has/);
    const { refusals, warnings } = await plan(1);
    assert.deepEqual(refusals, []);
    assert.match(String(warnings), /reach 1 stream in other accounts or domains: "AUDIT\/COPY"/);
  });

  for (const [accident, key] of [
    ["a rollback", "k0"],
    ["a purge", "added"],
  ] as const) {
    it(`is read from another account after ${accident} that has left every backed-up key an entry`, async () => {
      const scene = await (key === "k0" ? rolledBackBucket() : purgedBucket());
      await scene.now();
      const mirror = scene.server.create({ name: "COPY", mirror: { name: "KV_b", external: { api: "X" } } });
      if (key === "k0") mirror.lastSequence = 60;
      mirror.add(`$KV.b.${key}`, "later");
      for (let count = 0; count < 50; count++) scene.put("new", "a");
      const { api } = scene.server.session;
      const copy = { info: await api.streamInfo("COPY"), home: { account: "AUDIT", api }, kind: "mirror", seen: 0 };
      assert.deepEqual(await scene.execute(await scene.prepare({ externalCopies: [copy as ExternalLiveCopy] })), []);
      assert.equal(scene.values[key], "later");
    });
  }
});
