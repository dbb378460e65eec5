import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { damaged, entryOf, hoursAgo, PlainCatalogue } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { writeCheckpoint } from "../../repository/runs/checkpoint.ts";
import type { Catalogue } from "../../repository/snapshots/catalogue.ts";
import { keyOf, latestEntries } from "../../repository/snapshots/latest-entries.ts";
import { readReleases, writeRelease } from "../../repository/snapshots/releases.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { withdrawalOf } from "../../repository/store/deletions.ts";
import { copyReleases } from "../copy/copy-releases.ts";
import { readPolicy } from "../retention/read-policy.ts";
import { findGoneStreams, planRelease, releaseStream, releaseStreams } from "./release-stream.ts";

const tool = { tool: "test" };
const vanished = (entry: StreamEntry): StreamEntry => ({ ...entry, vanishedAt: hoursAgo(2) });
const released = async (catalogue: Catalogue) =>
  (await readReleases(catalogue)).map((release) => [keyOf(release), release.until]);
const latestKeys = async (catalogue: Catalogue) => [...(await latestEntries(catalogue)).keys()];

describe("a release", () => {
  it("needs one exact name, and affects no other stream", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    const entries = [
      await scene.backup("ONE", 5),
      await scene.backup("ON", 5, { account: "OTHER" }),
      await scene.backup("ON", 5),
    ];
    await scene.snapshot(2, entries.map(vanished));
    await assert.rejects(releaseStream(repository, "ON", tool), { code: "USAGE" });
    for (const name of ["APP/O", "ONE*", "THIRD/ONE"])
      await assert.rejects(releaseStreams(repository, ["ONE", name], tool), { code: "STREAM_NOT_FOUND" });
    for (let attempt = 0; attempt < 2; attempt++) await releaseStream(repository, "APP/ON", tool);
    assert.deepEqual(await released(repository), [["APP/ON", hoursAgo(5)]]);
    assert.deepEqual(await latestKeys(repository), ["APP/ONE", "OTHER/ON"]);
    assert.equal((await repository.snapshots()).length, 2);
  });

  it("of a live stream covers the backups before its losses, but not its last backup", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    const before = [await scene.backup("A", 7), await scene.backup("A", 9)];
    const entry = { ...(await scene.backup("A", 2, { before })), beforeLosses: [hoursAgo(6), hoursAgo(9)] };
    await scene.snapshot(2, [entry, await scene.backup("HEALTHY", 2)]);
    await releaseStream(repository, "HEALTHY", tool);
    assert.equal((await repository.snapshots()).length, 1);
    const { kept } = await releaseStream(repository, "A", tool);
    assert.deepEqual(
      kept.map(({ takenAt }) => takenAt),
      [hoursAgo(7), hoursAgo(9)],
    );
    assert.deepEqual(await released(repository), [["APP/A", hoursAgo(6)]]);
    assert.deepEqual(await latestKeys(repository), ["APP/A", "APP/HEALTHY"]);
    assert.deepEqual((await planRelease(repository, "A")).kept, []);
  });

  it("accepts a partial restore, and keeps the stream listed", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(2, [await scene.backup("A", 2)]);
    const restore = {
      account: "APP",
      stream: "A",
      at: hoursAgo(0),
      undoes: [],
      compared: [{ backups: [hoursAgo(2)], missing: 1 }],
    };
    await writeReport(scene.repository, "restore", { streams: [restore] });
    await releaseStream(scene.repository, "A", tool);
    assert.deepEqual(await released(scene.repository), [["APP/A", hoursAgo(2)]]);
    assert.deepEqual(await latestKeys(scene.repository), ["APP/A"]);
  });

  it("keeps the former position of a consumer that is still ahead of its stream", async (context) => {
    const scene = await RepositoryScene.start(context);
    const consumers = Object.entries({ ahead: 6, caughtUp: 5, recreated: 6 }).map(([name, stream_seq]) => ({
      name,
      config: { durable_name: name },
      delivered: { stream_seq },
    }));
    const former = consumers.map(({ name }) => ({ name, cause: name === "recreated" ? "deleted" : "ahead" }));
    await scene.snapshot(2, [await scene.backup("A", 2, { consumers, former, state: { last_seq: 5 } })]);
    assert.deepEqual((await releaseStream(scene.repository, "A", tool)).consumers, ["caughtUp", "recreated"]);
    const { entry } = await planRelease(scene.repository, "A");
    assert.deepEqual((await scene.repository.readRecord(entry.record)).former, former.slice(0, 1));
    assert.deepEqual(await released(scene.repository), []);
  });

  it("leaves a newer backup that a concurrent run has checkpointed", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(2, [await scene.backup("A", 5), await scene.backup("B", 5)].map(vanished));
    await writeCheckpoint(
      scene.repository,
      undefined,
      { since: hoursAgo(1) },
      { entries: [await scene.backup("A", 1)], parts: [] },
    );
    await releaseStreams(scene.repository, ["A", "B"], tool);
    assert.deepEqual(await latestKeys(scene.repository), ["APP/A"]);
  });

  it("covers the last backup only of a stream that is deleted, unlisted, or excluded since that backup", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { record } = await scene.backup("A", 5);
    const entry = (stream: string, age: number) => entryOf(stream, age, { record });
    const entries = [
      entry("UNLISTED", 5),
      vanished(entry("DELETED", 5)),
      entry("X_OLD", 5),
      entry("X_NEW", 3),
      entry("LIVE", 5),
    ];
    await scene.snapshot(5, entries.slice(0, 1));
    await scene.snapshot(2, entries.slice(1));
    await scene.at(3, () => writeReport(scene.repository, "targets", { exclude: ["X_*"] }));
    assert.deepEqual([...(await findGoneStreams(scene.repository, entries))], entries.slice(0, 3).map(keyOf));
    const plans = await releaseStreams(scene.repository, entries.map(keyOf), tool);
    assert.deepEqual(
      plans.map(({ kept }) => kept.length),
      [1, 1, 1, 0, 0],
    );
    assert.deepEqual(
      plans.map(({ isGone }) => isGone),
      [true, true, true, false, false],
    );
    assert.deepEqual(plans[1]?.kept, [{ takenAt: hoursAgo(5), messages: 1, reason: "the stream no longer exists" }]);
    assert.deepEqual(await latestKeys(scene.repository), ["APP/X_NEW", "APP/LIVE"]);
  });

  it("closes no later loss, and none if it is damaged or withdrawn", async () => {
    const catalogue = new PlainCatalogue();
    const beforeLosses = [hoursAgo(4), hoursAgo(5)];
    catalogue.addSnapshot(1, {
      streams: [
        vanished(entryOf("A", 3, { beforeLosses })),
        entryOf("B", 3, { beforeLosses }),
        vanished(entryOf("C", 3)),
      ],
    });
    for (const [stream, age] of Object.entries({ A: 5, B: 3, C: 3, AB: 0 }))
      await writeRelease(catalogue, { account: "APP", stream, until: hoursAgo(age) });
    catalogue.put(
      withdrawalOf(
        catalogue.put(`snapshots/release-${"1".repeat(16)}`, { account: "APP", stream: "A", until: hoursAgo(0) }),
      ),
    );
    catalogue.put(`snapshots/release-${"2".repeat(16)}`, damaged);
    assert.deepEqual(
      [...(await latestEntries(catalogue))].map(([key, entry]) => [key, entry.beforeLosses]),
      [
        ["APP/A", [hoursAgo(4)]],
        ["APP/B", undefined],
      ],
    );
  });

  it("from a clock that was ahead covers no loss after the corrected time", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    await scene.snapshot(-99);
    await writeRelease(repository, { account: "APP", stream: "ORDERS", until: hoursAgo(-99) });
    await repository.timeline.correct(
      (await repository.snapshots()).map((name) => ({ name, time: new Date(hoursAgo(5)) })),
    );
    assert.deepEqual(await released(repository), [["APP/ORDERS", hoursAgo(5)]]);
  });

  it("reaches a copy only if the deletion was expected", async (context) => {
    const source = await RepositoryScene.start(context);
    const target = await RepositoryScene.start(context);
    await source.snapshot(1);
    for (const stream of ["ORDERS", "MANUAL", "TENANT"])
      await writeRelease(source.repository, {
        account: "APP",
        stream,
        until: hoursAgo(2),
        isExpectedDeletion: stream === "TENANT" || undefined,
      });
    assert.deepEqual((await copyReleases(source.repository, target.repository)).map(keyOf).sort(), [
      "APP/MANUAL",
      "APP/TENANT",
    ]);
    assert.deepEqual(await released(target.repository), [["APP/TENANT", hoursAgo(2)]]);
  });
});

it("a stream name for forget must match exactly one stream, unless it is a pattern", async (context) => {
  const scene = await RepositoryScene.start(context);
  await scene.snapshot(1, [entryOf("ONE", 1), entryOf("ON", 1), entryOf("ON", 1, { account: "OTHER" })]);
  const resolve = async (...streams: string[]) =>
    (await readPolicy(scene.repository, { last: 1, streams }))?.policy.streams;
  assert.deepEqual(await resolve("APP/ON", "ONE", "OTHER/*"), ["APP/ON", "APP/ONE", "OTHER/*"]);
  await assert.rejects(resolve("ON"), { code: "USAGE" });
  await assert.rejects(resolve("APP/O"), { code: "STREAM_NOT_FOUND" });
});
