import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { hourMs, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { dayOf } from "../../repository/daily/daily-record.ts";
import { addToDailyRecord } from "../../repository/daily/update-daily-records.ts";
import { actAs, currentOperation, noteOperation, recordOperation } from "../../repository/history/operation.ts";
import { writeReport } from "../../repository/reports/reports.ts";
import { Repository } from "../../repository/repository.ts";
import { forgetBackups } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { verifyRepository } from "../../repository/verify/verify-repository.ts";
import { copyHistory } from "../copy/copy-history.ts";
import { holdSnapshots, releaseSnapshots } from "../release/hold-snapshots.ts";
import { entryText } from "./history-entries.ts";
import { HistoryReader, type Period } from "./read-history.ts";

const linesOf = async (repository: Repository, period: Period = {}): Promise<readonly string[]> =>
  (await new HistoryReader(repository).read(period)).entries.map(
    (entry) => `${entry.kind} ${entry.result} ${entry.by?.via}: ${entryText(entry)}`,
  );
const orders = { account: "APP", stream: "ORDERS" };
const merged = { ...orders, action: "merge", returned: 5, after: { messages: 7 } };

describe("the audit log", () => {
  it("has each change with its actor, and no dry run or idle run", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    const [first, second] = [await scene.snapshot(9), await scene.snapshot(8)];
    await holdSnapshots(repository, first, { dryRun: true });
    await forgetBackups(repository, { last: 1 }, { dryRun: true });
    await forgetBackups(repository, { last: 2 });
    await pruneRepository(repository);
    assert.deepEqual(await scene.names("history/"), []);
    await scene.at(3, () =>
      actAs({ via: "web", user: "ann" }, () => holdSnapshots(repository, second, { dryRun: false })),
    );
    await scene.at(2, () => releaseSnapshots(repository, second, { dryRun: false }));
    await scene.at(1, () => actAs({ via: "agent" }, () => forgetBackups(repository, { last: 1 })));
    assert.deepEqual(await linesOf(repository), [
      `hold ok web: Placed a hold. Snapshot ${second}`,
      `release ok library: Removed a hold. Snapshot ${second}`,
      `forget ok agent: Deleted 1 snapshot. APP/ORDERS: 1 backup deleted. Snapshot ${first}`,
    ]);
    const [held] = (await new HistoryReader(repository).read({})).entries;
    assert.deepEqual([held?.by?.user, held?.by?.key?.id], ["ann", repository.keyRing.id]);
    assert.equal(
      (await linesOf(repository, { since: new Date(start - 2.5 * hourMs), until: new Date(start - 1.5 * hourMs) }))
        .length,
      1,
    );
  });

  it("does not claim a deletion that the store has refused", async (context) => {
    const scene = await RepositoryScene.start(context);
    for (const age of [9, 8]) await scene.snapshot(age);
    scene.fail("delete", "snapshots/2", "DELETION_REFUSED");
    await forgetBackups(scene.repository, { last: 1 });
    assert.deepEqual(await linesOf(scene.repository), ["forget ok library: Deleted 0 snapshots"]);
  });

  it("shows what an unfinished operation has done, and stores only the code of its error", async (context) => {
    const { repository } = await RepositoryScene.start(context);
    const failure = new RelightError("STREAM_NOT_FOUND", "key alice@example.com not found");
    const undo = recordOperation({ kind: "undo" }, async () => {
      await recordOperation({ kind: "restore", repository }, async (operation) => {
        operation.begin({ streams: [orders] });
        await operation.whenBegun();
        await writeReport(repository, "restore", { streams: [merged], ...currentOperation()?.stamp });
      });
      assert.deepEqual(await linesOf(repository), [
        "undo started library: APP/ORDERS: 5 messages merged (7 in the stream afterwards)",
      ]);
      throw failure;
    });
    await assert.rejects(undo, failure);
    const { entries } = await new HistoryReader(repository).read({});
    assert.deepEqual(
      entries.map(({ result, error }) => [result, error]),
      [["failed", "STREAM_NOT_FOUND"]],
    );
    assert.doesNotMatch(JSON.stringify(entries), /alice/);
  });

  it("neither delays nor fails an operation if the store hangs or refuses", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    const hanging = Promise.withResolvers<void>();
    scene.onRequest = () => hanging.promise;
    const warnings: string[] = [];
    let hasWorked = false;
    const restoring = actAs({ via: "cli", onUnrecorded: ({ code }) => warnings.push(code) }, () =>
      recordOperation({ kind: "restore", repository }, async (operation) => {
        operation.begin();
        hasWorked = true;
        return "restored";
      }),
    );
    await turn();
    assert.ok(hasWorked);
    hanging.reject(new RelightError("STORE_DENIED", "denied"));
    assert.deepEqual([await restoring, warnings], ["restored", ["STORE_DENIED"]]);
  });

  it("names a damaged record instead of skipping it", async (context) => {
    const scene = await RepositoryScene.start(context);
    await noteOperation({ repository: scene.repository, kind: "key" }, { summary: "Added a key" });
    const names = await scene.names("history/");
    await scene.damage(names[0] ?? "");
    assert.deepEqual(await new HistoryReader(scene.repository).read({}), { entries: [], unreadable: names });
    assert.deepEqual(
      (await verifyRepository(scene.repository)).damages,
      [],
      "a crash may truncate one, which must page nobody",
    );
  });

  it("reaches a copy once, without changing the copy's reports, and expires after 400 days", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    for (const days of [402, 399]) {
      await scene.at(24 * days, async () => {
        await noteOperation({ repository, kind: "key" }, { summary: `${days} days old` });
        await addToDailyRecord(repository, { day: dayOf(Date.now()), record: {} });
      });
    }
    await writeReport(repository, "restore", { streams: [merged] });
    const store = new MemoryStore();
    const copy = await Repository.init(store, undefined);
    for (const _ of [1, 2]) await copyHistory(repository, copy, {});
    await pruneRepository(repository);
    const expected = [
      "key ok library: 399 days old",
      "restore ok undefined: APP/ORDERS: 5 messages merged (7 in the stream afterwards)",
    ];
    assert.deepEqual([await linesOf(repository), await linesOf(copy)], [expected, expected]);
    assert.deepEqual(await store.list("reports/"), []);
    const daily = await scene.names("daily/");
    assert.deepEqual([daily.length, (await store.list("daily/")).map(({ name }) => name)], [2, daily]);
  });
});

describe("daily records", () => {
  const point = (at: number) => ({
    day: dayOf(start),
    record: { copies: [{ repository: "a", address: "a", at, newest: 0 }] },
  });

  it("lose nothing if writers overlap, or if the store keeps replaced ones for a while", async (context) => {
    const scene = await RepositoryScene.start(context);
    const { repository } = scene;
    await Promise.all([1, 2].map((offset) => addToDailyRecord(repository, point(start - offset))));
    scene.fail("delete", "daily/", "DELETION_REFUSED");
    await addToDailyRecord(repository, point(start));
    assert.equal((await scene.names("daily/")).length, 3);
    scene.heal();
    await pruneRepository(repository);
    const [name = "", ...others] = await scene.names("daily/");
    const { copies } = (await repository.readNote(name)) as { copies: unknown[] };
    assert.deepEqual([copies.length, others], [3, []]);
  });

  it("do not stop a forget on a full disk", async (context) => {
    const scene = await RepositoryScene.start(context);
    for (const age of [9, 8]) await scene.snapshot(age);
    for (const prefix of ["daily/", "history/"]) scene.fail("put", prefix, "FILE_SYSTEM");
    await forgetBackups(scene.repository, { last: 1 });
    assert.equal((await scene.repository.snapshots()).length, 1);
  });
});
