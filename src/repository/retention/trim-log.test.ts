import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { entryOf, hourMs, hoursAgo, start } from "../../../test/support/plain-catalogue.ts";
import { changeOf, RepositoryScene, rangeLogName, smallLogName } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { marginMs } from "../log/change.ts";
import { type LogName, listLog, logExtent } from "../log/log-names.ts";
import { loadChanges, readLog, readLogIndex } from "../log/log-object.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { type ForgetOptions, forgetBackups } from "./forget.ts";
import { classifyChanges, planLogTrim } from "./plan-log-trim.ts";
import type { LogTrimResult } from "./trim-log.ts";

describe("a stream's changes in a log object", () => {
  const until = start - 5 * hourMs;
  function statusWith(
    last: StreamEntry | undefined,
    { momentsMs = hourMs, newestSnapshot = start, isMerged = false } = {},
  ) {
    const lastEntries = new Map(last ? [[keyOf(last), last]] : []);
    const limits = { now: start, momentsMsOf: () => momentsMs, lastEntries, newestSnapshot };
    return classifyChanges({ from: 0, until, isMerged } as LogName, [changeOf("A", 6)], limits)[0]?.status;
  }

  it("stay for exactly the stream's time, merged or not", () => {
    for (const isMerged of [false, true]) {
      assert.equal(statusWith(entryOf("A", 1), { isMerged, momentsMs: 5 * hourMs }), "kept");
      assert.equal(statusWith(entryOf("A", 1), { isMerged, momentsMs: 5 * hourMs - 1 }), "expired");
    }
  });

  it("stay while the latest state may build on them", () => {
    assert.equal(statusWith(entryOf("A", 6)), "kept");
    assert.equal(statusWith(entryOf("A", 5)), "recent");
    assert.equal(statusWith(entryOf("A", 1, { isSafety: true })), "recent");
    assert.equal(statusWith(entryOf("A", 5), { isMerged: true }), "expired");
  });

  it("stay if a write-only key would have to copy any message of another stream", () => {
    const object = { until, isMerged: true, bytes: 1 } as LogName;
    const momentsMsOf = ({ stream }: { stream: string }) => (stream === "A" ? 0 : Number.POSITIVE_INFINITY);
    const rewritesWith = (segments: readonly unknown[]): number => {
      const changes = [
        changeOf("A", 6),
        changeOf("B", 6),
        changeOf("C", 6),
        changeOf("C", 6, { segments: segments as never[] }),
      ];
      const streams = classifyChanges(object, changes, {
        now: start,
        momentsMsOf,
        lastEntries: new Map(),
        newestSnapshot: 0,
      });
      return planLogTrim([{ object, streams }], { maxBytes: 1, readsMessages: false, isLocked: false }).rewrites.length;
    };
    assert.deepEqual([rewritesWith([]), rewritesWith([{}])], [1, 0]);
  });

  it("stay if the stream's first backup may be newer than the listed snapshots", () => {
    assert.equal(statusWith(undefined, { newestSnapshot: until + marginMs - 1 }), "kept");
    assert.equal(statusWith(undefined, { newestSnapshot: until + marginMs }), "expired");
  });
});

const policy = { last: 9, perStream: [{ match: "APP/LOGS*", last: 9, momentsMs: hourMs }] };
const keptKeys = ["OTHER/LOGS", "APP/LOGS_RECENT", "APP/LOGS_STALE"];
const allKeys = ["APP/LOGS", ...keptKeys];
const first = smallLogName(5, 1);

/** Each object has a message of four streams. Only that of APP/LOGS may be removed. */
async function withLog(context: TestContext, count = 1) {
  const scene = await RepositoryScene.start(context);
  const entries = [
    entryOf("LOGS", 1),
    entryOf("LOGS", 1, { account: "OTHER" }),
    entryOf("LOGS_RECENT", 5),
    entryOf("LOGS_STALE", 9),
  ];
  await scene.snapshot(1, entries);
  const changes = entries.map(({ account, stream }) => changeOf(stream, 6, { account, segments: [scene.segment(1)] }));
  for (let number = 1; number <= count; number++) await scene.log(smallLogName(5, number), changes);
  const trim = async (options?: ForgetOptions) => (await forgetBackups(scene.repository, policy, options)).log;
  const messageKeys = async () =>
    Array.fromAsync((await listLog(scene.memory)).objects, async (object) => {
      const loaded = await loadChanges(scene.repository, await readLog(scene.repository, object));
      return loaded.flatMap((change) => change.segments.map(() => keyOf(change)));
    });
  return { scene, trim, messageKeys, changes };
}

const leftovers = ({ left }: LogTrimResult) =>
  left.map(({ reason, objects, streams }) => `${reason} ${objects} ${streams}`);

describe("trimming the log", () => {
  it("replaces only the expired changes with a tombstone, and changes nothing in a dry run", async (context) => {
    const { scene, trim, messageKeys } = await withLog(context);
    const planned = await trim({ dryRun: true });
    assert.deepEqual(await scene.names("logs/"), [first]);
    assert.equal(planned.rewritten, 1);
    assert.deepEqual(leftovers(await trim()), ["recent 1 APP/LOGS_RECENT"]);
    assert.deepEqual(await messageKeys(), [keptKeys]);
    assert.deepEqual(scene.deleted(), [first]);
    const { expired } = await readLogIndex(scene.repository, (await scene.memory.list("logs/"))[0] ?? assert.fail());
    assert.deepEqual(expired, [{ account: "APP", stream: "LOGS", from: hoursAgo(6), until: hoursAgo(6) }]);
  });

  it("touches only the named streams, and writes the format marker first", async (context) => {
    const { scene, messageKeys } = await withLog(context);
    scene.mutations.length = 0;
    await forgetBackups(scene.repository, { last: 9, momentsMs: 0, streams: ["APP/LOGS"] });
    assert.deepEqual(await messageKeys(), [keptKeys]);
    assert.equal(scene.mutations[0]?.name, perStreamMarker);
  });

  it("keeps the changes of a stream that is newer than the last snapshot", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(9);
    await scene.log(first, [changeOf("LOGS", 5)]);
    await forgetBackups(scene.repository, policy);
    assert.deepEqual(await scene.names("logs/"), [first]);
    // A later snapshot without the stream shows that it was released.
    for (const age of [8, 1]) await scene.snapshot(age);
    assert.deepEqual(leftovers((await forgetBackups(scene.repository, policy)).log), []);
    assert.deepEqual(scene.deleted(), [first]);
  });

  it("rewrites all objects in one run, but none under a policy for whole snapshots", async (context) => {
    const { scene, trim } = await withLog(context, 5);
    await forgetBackups(scene.repository, { last: 9, momentsMs: 0 });
    assert.deepEqual(scene.deleted(), []);
    const { bytes } = (await logExtent(scene.memory)) ?? assert.fail();
    const { rewritten, rewrittenBytes } = await trim();
    assert.deepEqual([rewritten, rewrittenBytes], [5, bytes]);
  });

  it("does not mistake a store error for damage, at any read", async (context) => {
    const { scene, trim, changes } = await withLog(context, 0);
    const merged = await scene.log(rangeLogName(first, 2, 4), changes);
    for (const failingRead of [1, 2]) {
      let reads = 0;
      scene.onRequest = ({ name }) => {
        if (name === merged && ++reads === failingRead) throw new RelightError("STORE_FAILED", name);
      };
      await assert.rejects(trim(), { code: "STORE_FAILED" });
    }
  });

  it("keeps a generation that was unreadable only once", async (context) => {
    const { scene, trim, changes } = await withLog(context, 0);
    await scene.log(rangeLogName(first, 2, 4), changes);
    const generation = await scene.log(rangeLogName(first, 2, 4, "000100000000"), []);
    await scene.log(rangeLogName(smallLogName(4, 3), 4, 3), []);
    scene.onRequest = ({ name }) => {
      if (name !== generation) return;
      scene.heal();
      throw new RelightError("REPOSITORY_DAMAGED", name);
    };
    await trim();
    assert.deepEqual(scene.deleted(), []);
    await trim();
    assert.deepEqual(scene.deleted(), [rangeLogName(first, 2, 4)]);
  });

  it("deletes nothing if the object cannot be read, or its replacement cannot be written", async (context) => {
    const { scene, trim } = await withLog(context);
    for (const kind of ["get", "put"] as const) {
      scene.fail(kind, "logs/", "STORE_FAILED");
      await assert.rejects(trim(), { code: "STORE_FAILED" });
      scene.heal();
    }
    await scene.damage(first, (bytes) => Buffer.from(bytes).fill(0, 0, 8));
    assert.deepEqual(leftovers(await trim()), ["unreadable 1 "]);
    assert.deepEqual(await scene.names("logs/"), [first]);
  });

  it("stops at its size limit, and where a write-only key would have to copy messages", async (context) => {
    const { scene, trim, messageKeys } = await withLog(context, 2);
    assert.equal(leftovers(await trim({ maxRewriteBytes: 64 * 1024 }))[1], "limit 1 APP/LOGS");
    Object.defineProperty(scene.repository, "readsMessages", { value: false });
    assert.equal(leftovers(await trim())[1], "write-only key 1 APP/LOGS");
    assert.deepEqual(await messageKeys(), [keptKeys, allKeys]);
  });

  it("adds one object to a locked bucket, and finishes once the lock has ended", async (context) => {
    const { scene, trim, messageKeys } = await withLog(context, 2);
    scene.fail("delete", "logs/", "DELETION_REFUSED");
    assert.equal(leftovers(await trim())[0], "locked 2 APP/LOGS");
    assert.equal((await scene.names("logs/")).length, 3);
    scene.heal();
    await trim();
    assert.deepEqual(scene.deleted(), [first, smallLogName(5, 2)]);
    assert.deepEqual(await messageKeys(), [keptKeys, keptKeys]);
  });

  it("deletes a merged object only after the small ones that it covers", async (context) => {
    const { scene, trim, changes } = await withLog(context, 2);
    const merged = await scene.log(rangeLogName(first, 2, 4), changes);
    scene.fail("delete", smallLogName(5, 2), "DELETION_REFUSED");
    await trim();
    assert.ok((await scene.names()).includes(merged));
  });

  it("discards a truncated generation in favor of the original", async (context) => {
    const { scene, trim, messageKeys } = await withLog(context);
    const truncated = await scene.log(rangeLogName(first, 1, 5, "000100000000"), []);
    await scene.damage(truncated);
    await trim();
    assert.deepEqual(scene.deleted(), [truncated, first]);
    assert.deepEqual(await messageKeys(), [keptKeys]);
  });

  it("keeps both generations if access to the newer one is denied", async (context) => {
    const { scene, trim, changes } = await withLog(context, 0);
    await scene.log(rangeLogName(first, 2, 4), changes);
    scene.fail("get", await scene.log(rangeLogName(first, 2, 4, "000100000000"), []), "STORE_DENIED");
    await trim();
    assert.deepEqual(scene.deleted(), []);
  });

  it("keeps a damaged generation whose original is gone, and the objects under a fresh merge", async (context) => {
    const { scene, trim } = await withLog(context, 4);
    await scene.put(rangeLogName(first, 2, 5, "000100000000"));
    await scene.put(rangeLogName(smallLogName(5, 3), 3, 4, "000100000000"));
    await scene.log(rangeLogName(smallLogName(5, 4), 4, 4), []);
    await trim();
    assert.deepEqual(scene.deleted(), []);
  });
});
