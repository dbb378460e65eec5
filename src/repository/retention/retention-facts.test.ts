import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { damaged, entryOf, hourMs, hoursAgo, PlainCatalogue, start } from "../../../test/support/plain-catalogue.ts";
import { changeOf, RepositoryScene, smallLogName } from "../../../test/support/repository-scene.ts";
import { holdSnapshots, releaseSnapshots } from "../../maintenance/release/hold-snapshots.ts";
import { dayMs } from "../../time/duration.ts";
import { writeReport } from "../reports/reports.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { expiryNotePrefix, perStreamMarker } from "../snapshots/expiry-notes.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { readReleases, writeRelease } from "../snapshots/releases.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { forgetBackups } from "./forget.ts";
import {
  deleteExpiredHolds,
  heldSnapshots,
  holdSnapshot,
  placeSafetyHold,
  readHolds,
  releaseSnapshot,
} from "./holds.ts";

const holdHours = 30 * 24;
const heldIds = async (catalogue: Catalogue) => [...(await heldSnapshots(catalogue))];

describe("a hold", () => {
  it("of a restore ends after exactly 30 days, and takes no other hold with it", async () => {
    const catalogue = new PlainCatalogue();
    const manual = await holdSnapshot(catalogue, catalogue.addSnapshot(holdHours + 1).id);
    const due = await placeSafetyHold(catalogue, catalogue.addSnapshot(holdHours).id, [entryOf("A", 0)]);
    const recent = await placeSafetyHold(catalogue, catalogue.addSnapshot(1).id, [entryOf("A", 0)]);
    catalogue.now--;
    await forgetBackups(catalogue, { last: 9 });
    assert.deepEqual(await heldIds(catalogue), [manual, due, recent]);
    catalogue.now++;
    await forgetBackups(catalogue, { last: 9 }, { dryRun: true });
    assert.equal(catalogue.names("snapshots/hold-").length, 3);
    await forgetBackups(catalogue, { last: 9 });
    assert.deepEqual(
      catalogue.names("snapshots/hold-"),
      [manual, recent].map((id) => `snapshots/hold-${id}`),
    );
  });

  it("is permanent if its note is incomplete, and stops retention if the holds cannot be listed", async () => {
    const catalogue = new PlainCatalogue();
    const { id } = catalogue.addSnapshot(999);
    for (const note of [
      { until: hoursAgo(1) },
      { streams: [] },
      { streams: [], until: "soon" },
      { streams: [], until: 1 },
    ]) {
      catalogue.put(`snapshots/hold-${id}`, note);
      assert.deepEqual(await readHolds(catalogue), [{ snapshot: id }]);
    }
    catalogue.fail("list", "snapshots/hold-", "STORE_DENIED");
    await assert.rejects(forgetBackups(catalogue, { last: 1 }, { dryRun: true }), { code: "STORE_DENIED" });
  });

  it("survives if it is placed while expired holds are deleted", async () => {
    const catalogue = new PlainCatalogue();
    await placeSafetyHold(catalogue, catalogue.addSnapshot(999).id, []);
    const { id } = catalogue.addSnapshot(1);
    catalogue.onRequest = (verb) => void (verb === "read" && catalogue.put(`snapshots/hold-${id}`));
    await deleteExpiredHolds(catalogue, new Date(start));
    assert.deepEqual(catalogue.names("snapshots/hold-"), [`snapshots/hold-${id}`]);
  });

  it("fails if it cannot be written, or if its snapshot is deleted at the same time", async () => {
    for (const place of [holdSnapshot, (catalogue: Catalogue, id: string) => placeSafetyHold(catalogue, id, [])]) {
      const catalogue = new PlainCatalogue();
      const { id, name } = catalogue.addSnapshot(1);
      catalogue.fail("write", "", "STORE_DENIED");
      await assert.rejects(place(catalogue, id), { code: "STORE_DENIED" });
      catalogue.onRequest = (verb) => void (verb === "write" && catalogue.objects.delete(name));
      await assert.rejects(place(catalogue, id), { code: "SNAPSHOT_NOT_FOUND" });
    }
  });

  it("becomes manual even if the safety hold cannot be read at that time", async () => {
    const catalogue = new PlainCatalogue();
    const id = await placeSafetyHold(catalogue, catalogue.addSnapshot(999).id, []);
    await holdSnapshot(catalogue, id, { dryRun: true });
    assert.deepEqual(await heldIds(catalogue), []);
    catalogue.fail("read", "snapshots/hold-", "STORE_DENIED");
    await holdSnapshot(catalogue, id);
    catalogue.onRequest = () => {};
    assert.deepEqual(await heldIds(catalogue), [id]);
    catalogue.fail("delete", `snapshots/hold-${id}-manual`, "DELETION_REFUSED");
    await assert.rejects(releaseSnapshot(catalogue, id), /failed to release the hold/);
    assert.equal(catalogue.names("snapshots/hold-").length, 2, "the object that earlier releases read goes last");
  });

  it("becomes manual if a restore places its safety hold at the same time", async (context) => {
    const scene = await RepositoryScene.start(context);
    const id = await scene.snapshot(999);
    scene.onRequest = async ({ kind }) => {
      if (kind !== "put") return;
      scene.heal();
      await placeSafetyHold(scene.repository, id, []);
    };
    await holdSnapshots(scene.repository, id, { dryRun: false });
    assert.deepEqual(await readHolds(scene.repository), [{ snapshot: id }]);
    scene.mutations.length = 0;
    await holdSnapshot(scene.repository, id);
    assert.deepEqual(scene.mutations, []);
  });

  it("of latest covers every shard, and is idempotent", async (context) => {
    const scene = await RepositoryScene.start(context);
    const ids = await Array.fromAsync([0, 1], (index) => scene.snapshot(2 - index, [], { shard: { index, count: 2 } }));
    for (let call = 0; call < 2; call++) await holdSnapshots(scene.repository, "latest", { dryRun: false });
    assert.deepEqual(
      await scene.names("snapshots/hold-"),
      ids.map((id) => `snapshots/hold-${id}`),
    );
    await assert.rejects(releaseSnapshot(scene.repository, "x"), { hint: `Snapshots on hold: ${ids.join(", ")}` });
  });

  it("is released only by an unambiguous name, and not in a dry run", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    const older = await holdSnapshot(repository, await scene.snapshot(2));
    const newer = await scene.snapshot(1);
    await assert.rejects(releaseSnapshots(repository, "latest", { dryRun: false }), /no snapshot on hold/);
    await holdSnapshots(repository, "latest", { dryRun: false });
    await assert.rejects(
      releaseSnapshots(repository, newer.slice(0, 8), { dryRun: false }),
      /2 snapshots on hold match/,
    );
    await releaseSnapshots(repository, older, { dryRun: true });
    assert.equal(await releaseSnapshot(repository, "latest"), newer);
    assert.deepEqual(await heldIds(repository), [older]);
  });
});

describe("an overdue safety hold is extended", () => {
  const saved = entryOf("A", 999, { isSafety: true });
  async function isExtended(last: StreamEntry, reports: Record<string, object> = {}): Promise<boolean> {
    const catalogue = new PlainCatalogue();
    await placeSafetyHold(catalogue, catalogue.addSnapshot(999, { streams: [saved] }).id, [entryOf("B", 999), saved]);
    catalogue.addSnapshot(1, { streams: [last] });
    catalogue.now = Date.parse(hoursAgo(998));
    for (const [kind, content] of Object.entries(reports)) await writeReport(catalogue, kind, content);
    await deleteExpiredHolds(catalogue, new Date(start));
    return catalogue.names("snapshots/hold-").length === 1;
  }
  const restoreOf = (account: string, age: number) => ({
    restore: { streams: [{ account, stream: "A", at: hoursAgo(age) }] },
  });
  const mergeOf = (...entries: StreamEntry[]) => ({
    merge: { merges: [{ ...saved, since: hoursAgo(999), config: {}, saved: entries }] },
  });

  it("while any of its streams has been neither restored nor backed up since", async () => {
    assert.equal(await isExtended(saved), true);
    assert.equal(await isExtended(saved, restoreOf("OTHER", 998)), true);
    assert.equal(await isExtended(saved, restoreOf("APP", 1000)), true);
    assert.equal(await isExtended(saved, restoreOf("APP", 998)), false);
    assert.equal(await isExtended(entryOf("A", 1, { isSafety: true })), false);
    assert.equal(await isExtended(entryOf("A", 999)), false);
  });

  it("while a merge that has saved the stream is unfinished, or has ended with a loss", async () => {
    assert.equal(await isExtended(entryOf("A", 999), mergeOf(saved, entryOf("A", 998))), true);
    assert.equal(await isExtended(entryOf("A", 999), mergeOf(entryOf("A", 998))), false);
    assert.equal(await isExtended(entryOf("A", 1), mergeOf(saved)), false);
    assert.equal(await isExtended(entryOf("A", 1, { beforeLosses: [saved.takenAt] }), mergeOf(saved)), true);
  });
});

it("the release of an expected deletion stays for a day, and while a damaged snapshot may have the stream", async () => {
  const catalogue = new PlainCatalogue();
  catalogue.addSnapshot(1, { expired: [entryOf("ORDERS", 2, { account: "OTHER" })] });
  await writeRelease(catalogue, { account: "OTHER", stream: "ORDERS", until: hoursAgo(2), isExpectedDeletion: true });
  const releasesAfter = async (ms: number) => {
    catalogue.now = start + ms;
    await forgetBackups(catalogue, { last: 1 });
    return (await readReleases(catalogue)).length;
  };
  assert.equal(await releasesAfter(dayMs - 1), 1);
  const unreadable = catalogue.put(catalogue.addSnapshot(2).name, damaged);
  assert.equal(await releasesAfter(dayMs), 1);
  catalogue.objects.delete(unreadable);
  assert.equal(await releasesAfter(dayMs), 0);
});

describe("per-stream retention", () => {
  const perStream = { last: 1, momentsMs: 0, perStream: [{ match: "LONG", last: 9 }] };
  /** The ages of the snapshots that still have a backup of the stream. */
  async function agesOf({ repository }: RepositoryScene, key: string) {
    const snapshots = await Array.fromAsync(await repository.snapshots(), (name) => repository.readSnapshot(name));
    return snapshots
      .filter(({ streams }) => streams.map(keyOf).includes(key))
      .map(({ finished }) => (start - Date.parse(finished)) / hourMs);
  }
  async function withSnapshots(context: TestContext) {
    const scene = await RepositoryScene.start(context);
    const ids = await Array.fromAsync([8, 6, 4, 2], (age) =>
      scene.snapshot(age, [entryOf("A", age), entryOf("LONG", age), entryOf("A", age, { account: "OTHER" })]),
    );
    return { scene, ids };
  }

  it("keeps losses, safety holds and releases apart for streams of the same name", async (context) => {
    const { scene, ids } = await withSnapshots(context);
    await scene.snapshot(1, [entryOf("A", 1, { account: "OTHER", beforeLosses: [hoursAgo(4), hoursAgo(8)] })]);
    await placeSafetyHold(scene.repository, ids[1] ?? "", [entryOf("A", 6)]);
    await writeRelease(scene.repository, { account: "THIRD", stream: "A", until: hoursAgo(0) });
    await forgetBackups(scene.repository, perStream);
    assert.deepEqual(await agesOf(scene, "APP/A"), [6, 2]);
    assert.deepEqual(await agesOf(scene, "OTHER/A"), [8, 4, 1]);
  });

  it("keeps the newest backup if a slow run commits an older one, and the backup before a safety snapshot", async (context) => {
    const { scene } = await withSnapshots(context);
    await scene.snapshot(1, [entryOf("A", 3), entryOf("A", 1, { account: "OTHER", isSafety: true })]);
    await forgetBackups(scene.repository, perStream);
    assert.deepEqual(await agesOf(scene, "APP/A"), [2, 1]);
    assert.deepEqual(await agesOf(scene, "OTHER/A"), [2, 1]);
  });

  it("keeps the last backup before an expected deletion for its day, but not one that was released", async (context) => {
    const { scene } = await withSnapshots(context);
    await scene.snapshot(1, [entryOf("LONG", 1)]);
    const release = { stream: "A", until: hoursAgo(2) };
    await writeRelease(scene.repository, { ...release, account: "APP", isExpectedDeletion: true });
    await writeRelease(scene.repository, { ...release, account: "OTHER" });
    await forgetBackups(scene.repository, { ...perStream, daily: 1 });
    assert.deepEqual([await agesOf(scene, "APP/A"), await agesOf(scene, "OTHER/A")], [[2], []]);
  });

  it("keeps the last readable snapshot of displaced servers that claim the site", async (context) => {
    const { scene, ids } = await withSnapshots(context);
    await scene.damage(`snapshots/${ids[1]}`);
    const site = await scene.site(1);
    await scene.site(2, { question: { kind: "claim", since: hoursAgo(1), site: site.id, displacedAt: hoursAgo(5) } });
    await forgetBackups(scene.repository.ofSite(site), { last: 1, streams: ["*"] });
    assert.deepEqual(scene.deleted(), [`snapshots/${ids[2]}`]);
  });

  it("refuses a stream rule with a misspelled key, without a pattern, or beside named snapshots", async () => {
    const rule = { match: "A", last: 1 };
    const invalidRules = [{ ...rule, dayly: 30 }, { last: 1 } as typeof rule];
    const policies = invalidRules.flatMap((invalid) => [
      { last: 1, perStream: [rule, invalid] },
      { last: 1, atLeast: [rule, invalid] },
    ]);
    for (const policy of [...policies, { only: [], perStream: [rule] }])
      await assert.rejects(forgetBackups(new PlainCatalogue(), policy), { code: "USAGE" });
  });

  it("keeps the log for the longest time of any stream, with that stream's backups", async (context) => {
    const { scene } = await withSnapshots(context);
    await scene.log(smallLogName(5, 1), [changeOf("LONG", 5)]);
    await forgetBackups(scene.repository, { ...perStream, perStream: [{ match: "LONG", last: 1, momentsMs: dayMs }] });
    assert.deepEqual(scene.deleted("logs/"), []);
    assert.deepEqual(await agesOf(scene, "APP/LONG"), [6, 4, 2]);
    assert.deepEqual(await agesOf(scene, "APP/A"), [2]);
  });

  it("keeps the backups that a locked log still builds on", async (context) => {
    const { scene } = await withSnapshots(context);
    scene.fail("delete", await scene.log(smallLogName(5, 1), [changeOf("A", 5)]), "DELETION_REFUSED");
    await forgetBackups(scene.repository, {
      last: 9,
      momentsMs: 0,
      perStream: [{ match: "A", last: 1, momentsMs: 0 }],
    });
    assert.deepEqual(await agesOf(scene, "APP/A"), [6, 4, 2]);
  });

  it("removes a named snapshot's backup of only the named stream, and leaves the log", async (context) => {
    const { scene, ids } = await withSnapshots(context);
    await scene.log(smallLogName(99, 1), [changeOf("A", 99)]);
    await forgetBackups(scene.repository, { only: ids.slice(0, 1), streams: ["APP/A"] });
    assert.deepEqual(await agesOf(scene, "APP/A"), [6, 4, 2]);
    assert.deepEqual(await agesOf(scene, "OTHER/A"), [8, 6, 4, 2]);
    assert.deepEqual(scene.deleted(), []);
  });

  it("expires nothing before the format marker is stored, and deletes no expiry note before its successor", async (context) => {
    const { scene } = await withSnapshots(context);
    scene.fail("put", perStreamMarker, "STORE_FAILED");
    await assert.rejects(forgetBackups(scene.repository, perStream), { code: "STORE_FAILED" });
    assert.deepEqual(await agesOf(scene, "APP/A"), [8, 6, 4, 2]);
    scene.heal();
    await forgetBackups(scene.repository, { last: 2, streams: ["A"] });
    scene.fail("put", expiryNotePrefix, "STORE_FAILED");
    await assert.rejects(forgetBackups(scene.repository, perStream), { code: "STORE_FAILED" });
    assert.deepEqual(scene.deleted(), []);
  });

  it("remembers what has expired from a snapshot that is locked or set aside", async (context) => {
    const { scene, ids } = await withSnapshots(context);
    await forgetBackups(scene.repository, { last: 1, streams: ["APP/A"] });
    const site = await scene.site(1, { setAside: [{ from: hoursAgo(7), until: hoursAgo(5), writers: [] }] });
    scene.fail("delete", `snapshots/${ids[0]}`, "DELETION_REFUSED");
    await forgetBackups(scene.repository.ofSite(site), { last: 1, perStream: [{ match: "LONG", last: 2 }] });
    assert.deepEqual(await agesOf(scene, "APP/A"), [2]);
    assert.deepEqual(await agesOf(scene, "OTHER/A"), [6, 2]);
  });
});
