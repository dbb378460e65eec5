import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hoursAgo, PlainCatalogue } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { TestClock } from "../../../test/support/test-clock.ts";
import { unreleasedLosses } from "../losses/unreleased-losses.ts";
import { writeReport } from "../reports/reports.ts";
import { writeRelease } from "../snapshots/releases.ts";
import type { Snapshot, StreamEntry } from "../snapshots/snapshot.ts";
import { readMergeReports, unfinishedMerges } from "./merge-notes.ts";
import { isUndone, type RestoredStream, readRestores, recordRestore, restoresSince } from "./restore-records.ts";
import { announceRestore, withdrawKilled } from "./restores-under-way.ts";

const restoredFrom = (backups: readonly string[], fields: Partial<RestoredStream> = {}): RestoredStream => ({
  account: "APP",
  stream: "A",
  action: "create",
  backups,
  returned: 1,
  after: { created: "", messages: 0, lastSequence: 0, lastTime: "" },
  ...fields,
});

describe("the record of a restore", () => {
  it("closes a loss only with that backup, in that account, on those servers", async (context) => {
    const scene = await RepositoryScene.start(context);
    const lost = { ...(await scene.backup("A", 5)), vanishedAt: hoursAgo(0) };
    await scene.snapshot(0, [lost], { site: ["production"] });
    const closes = async (restored: RestoredStream): Promise<boolean> => {
      await recordRestore(scene.repository, restored);
      const restores = await readRestores(scene.repository, { after: [lost] });
      const isClosed = unreleasedLosses([lost], restores).length === 0;
      assert.equal(isUndone(restores, lost), isClosed);
      return isClosed;
    };
    assert.equal(await closes(restoredFrom([hoursAgo(6)])), false);
    const compared = [{ backups: [lost.takenAt, hoursAgo(4)], missing: 1 }];
    assert.equal(await closes(restoredFrom([lost.takenAt], { compared })), false);
    assert.equal(await closes(restoredFrom([lost.takenAt], { account: "OTHER" })), false);
    assert.equal(await closes(restoredFrom([lost.takenAt], { site: ["staging"] })), false);
    assert.equal(await closes(restoredFrom([lost.takenAt], { site: ["production"] })), true);
    assert.equal(await closes(restoredFrom([], { action: "merge" })), true);
    assert.equal(await closes(restoredFrom([hoursAgo(6)], { action: "replace" })), false);
  });

  it("closes an audited purge with the followed state just before it", async (context) => {
    const scene = await RepositoryScene.start(context);
    const before = [{ ...(await scene.backup("A", 5)), purge: { followedAt: hoursAgo(4) } }];
    await scene.snapshot(1, [{ ...(await scene.backup("A", 1, { before })), beforeLosses: [hoursAgo(5)] }]);
    for (const age of [4.5, 4]) await recordRestore(scene.repository, restoredFrom([hoursAgo(age)]));
    assert.deepEqual(
      (await readRestores(scene.repository)).map(({ undoes }) => undoes),
      [[], [hoursAgo(5)]],
    );
  });

  it("does not close another loss, or one that a later backup has found", () => {
    const restore = { ...restoredFrom([]), at: hoursAgo(3), undoes: [hoursAgo(5)], isElsewhere: false };
    assert.equal(isUndone([restore], entryOf("A", 6)), false);
    assert.equal(isUndone([restore], entryOf("A", 5, { account: "OTHER" })), false);
    assert.deepEqual(restoresSince([restore])(entryOf("A", 5, { vanishedAt: hoursAgo(3) })), []);
  });

  it("keeps each failed comparison until its own backup is released, and is not skipped if the store fails", async () => {
    const catalogue = new PlainCatalogue();
    const compared = [5, 4].map((age) => ({ backups: [hoursAgo(age)], missing: null }));
    await writeReport(catalogue, "restore", { streams: [restoredFrom([], { compared })] });
    await writeRelease(catalogue, { account: "APP", stream: "A", until: hoursAgo(5) });
    await writeRelease(catalogue, { account: "OTHER", stream: "A", until: hoursAgo(0) });
    catalogue.fail("read", "reports/", "STORE_FAILED");
    await assert.rejects(readRestores(catalogue), { code: "STORE_FAILED" });
    catalogue.onRequest = () => {};
    assert.deepEqual((await readRestores(catalogue))[0]?.compared, compared.slice(1));
  });
});

it("a restore withdraws only the notices of its own streams, account and servers", async () => {
  const catalogue = new PlainCatalogue();
  const restore = { account: "APP", streams: ["A"], site: ["production"] };
  for (const other of [{ account: "OTHER" }, { streams: ["AB"] }, { site: ["staging"] }, { streams: ["B", "A"] }])
    await writeReport(catalogue, "restore-under-way", { ...restore, ...other });
  await writeReport(catalogue, "merge", restore);
  const names = catalogue.names();
  await withdrawKilled(catalogue, restore);
  assert.deepEqual(catalogue.names(), names.slice(0, -1));
});

it("a restore keeps its notice until a renewal has succeeded", async () => {
  const catalogue = new PlainCatalogue();
  const clock = new TestClock();
  const notice = await announceRestore(catalogue, { account: "APP", streams: ["A"], site: [] }, { clock });
  await clock.advance(60_000);
  catalogue.fail("write", "", "STORE_FAILED");
  await clock.advance(60_000);
  assert.equal(catalogue.names().length, 1);
  await notice[Symbol.asyncDispose]();
  assert.deepEqual(catalogue.names(), []);
});

it("a backup ends a merge only if it began later and saw the stream open", async () => {
  const stream = entryOf("A", 4);
  const isUnfinished = async (fields: Partial<Snapshot>, saved: StreamEntry[] = []): Promise<boolean> => {
    const catalogue = new PlainCatalogue();
    catalogue.now = Date.parse(hoursAgo(5));
    await writeReport(catalogue, "merge", { merges: [{ ...stream, since: hoursAgo(5), config: {}, saved }] });
    catalogue.addSnapshot(4, { streams: [stream], ...fields });
    catalogue.addSnapshot(3, { streams: [stream] });
    return unfinishedMerges(await readMergeReports(catalogue), []).has("APP/A");
  };
  assert.equal(await isUnfinished({ blocked: [{ account: "OTHER", stream: "A" }] }), false);
  assert.equal(await isUnfinished({}, [stream]), true);
  for (const fields of [
    { blocked: [entryOf("B", 4), stream] },
    { restoring: [stream] },
    { started: hoursAgo(5) },
    { streams: [], expired: [stream] },
  ])
    assert.equal(await isUnfinished(fields), true, JSON.stringify(fields));
});
