import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import { RepositoryScene, sequences } from "../../../test/support/repository-scene.ts";
import { Repository } from "../../repository/repository.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { pruneRepository } from "../../repository/retention/prune.ts";
import { readLastBackups } from "../../repository/snapshots/last-backups.ts";
import type { StreamEntry } from "../../repository/snapshots/snapshot.ts";
import { verifyAndReport, verifyRepository } from "../../repository/verify/verify-repository.ts";
import { repositoryStats } from "../inspect/repository-stats.ts";
import { type CopyOptions, copySnapshots } from "./copy-snapshots.ts";

async function withTarget(context: TestContext) {
  const scene = await RepositoryScene.start(context);
  const target = await scene.at(99, () => Repository.init(new MemoryStore(), undefined));
  /** A backup whose only message has the age as its sequence, in a pack of its own. */
  const backup = async (stream: string, age: number, pins: readonly StreamEntry[] = []): Promise<StreamEntry> => {
    const segments = await scene.pack(age, [scene.segment(age, stream)]);
    const before = pins.map(({ record, packs, takenAt }) => ({ record, packs: packs.slice(0, 1), takenAt }));
    return await scene.backup(stream, age, { segments, live: sequences(age, age), before, state: { bytes: 1 } });
  };
  const run = async (age: number, streams = ["BAD", "GOOD"]) => {
    const entries = await Array.fromAsync(streams, (stream) => backup(stream, age));
    return { id: await scene.snapshot(age, entries), entries };
  };
  const copy = (options: Partial<CopyOptions> = {}) =>
    copySnapshots(scene.repository.through(scene.store), target, { tool: "", ...options });
  /** Deletes a pack of the source, and returns a function that puts it back. */
  const lose = async (pack: string | undefined) => {
    const bytes = await scene.memory.get(`packs/${pack}`);
    await scene.memory.delete(`packs/${pack}`);
    return () => scene.memory.put(`packs/${pack}`, bytes);
  };
  /** The age of each stream's latest backup in the target, which must be intact. */
  const latest = async () => {
    assert.deepEqual((await verifyRepository(target.through(target.store), { share: 1 })).damages, []);
    const { entries } = await readLastBackups(target);
    const records = await Array.fromAsync(entries.values(), ({ record }) => target.readRecord(record));
    return Object.fromEntries(records.map(({ stream, live }) => [stream, live.first]));
  };
  return { scene, target, backup, run, copy, lose, latest };
}

const statuses = ({ results }: { readonly results: readonly { readonly status: string }[] }) =>
  results.map(({ status }) => status);

describe("RP-62: a copy of a snapshot with a damaged stream", () => {
  for (const part of ["messages", "record"]) {
    it(`takes the other streams, and the snapshot itself once its ${part} can be read again`, async (context) => {
      const { target, run, copy, lose, latest } = await withTarget(context);
      await run(9);
      const { id, entries } = await run(8);
      const repair = await lose(part === "record" ? entries[0]?.record.pack : entries[0]?.packs[0]);
      const [first, second] = (await copy({ noteAfterBytes: 1 })).results;
      assert.equal(first?.status, "copied");
      assert.ok(second?.status === "failed" && second.id === id);
      assert.match(second.error.message, new RegExp(`APP/BAD: .* as snapshot ${second.partialId}$`));
      assert.deepEqual(await latest(), { BAD: 9, GOOD: 8 });

      const objects = async () => [(await target.snapshots()).length, (await target.packs()).length];
      const before = await objects();
      assert.partialDeepStrictEqual((await copy()).results, [{ id, status: "failed", partialId: second.partialId }]);
      assert.deepEqual(await objects(), before);

      await repair();
      assert.deepEqual(statuses(await copy()), ["copied"]);
      assert.deepEqual(await latest(), { BAD: 8, GOOD: 8 });
      await forgetSnapshots(target, { last: 1 });
      assert.deepEqual(
        (await target.snapshots()).map((name) => name.id),
        [id],
      );
    });
  }

  it("keeps the stream's earlier backup through retention, until a new backup replaces it", async (context) => {
    const { target, run, copy, lose, latest } = await withTarget(context);
    await run(9);
    await copy();
    for (const age of [8, 7]) await lose((await run(age)).entries[0]?.packs[0]);
    assert.deepEqual(statuses(await copy()), ["failed", "failed"]);
    await forgetSnapshots(target, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(target, { graceMs: 0 });
    assert.deepEqual(await latest(), { BAD: 9, GOOD: 7 });
    await run(6);
    assert.deepEqual(statuses(await copy()), ["failed", "failed", "copied"]);
    assert.deepEqual(await latest(), { BAD: 6, GOOD: 6 });
  });

  it("writes nothing if no stream is intact, and then takes each stream that is repaired", async (context) => {
    const { target, run, copy, lose, latest } = await withTarget(context);
    const { entries } = await run(8, ["A", "B", "C"]);
    const [repairA, repairB] = await Array.fromAsync(entries, ({ record }) => lose(record.pack));
    assert.deepEqual(statuses(await copy({ dryRun: true })), ["failed"]);
    assert.deepEqual([statuses(await copy()), await target.snapshots()], [["failed"], []]);
    await repairA?.();
    await copy();
    assert.deepEqual(await latest(), { A: 8 });
    await repairB?.();
    await copy();
    assert.deepEqual(await latest(), { A: 8, B: 8 });
  });

  it("takes the other streams also if the damage is accepted, which is no failure", async (context) => {
    const { scene, target, run, copy, lose } = await withTarget(context);
    await lose((await run(9)).entries[0]?.packs[0]);
    await run(8);
    for (const accepts of [false, true]) await verifyAndReport(scene.repository, { accepts });
    for (const expected of [["copied"], []]) {
      const result = await copy();
      assert.deepEqual([statuses(result), result.leftOut, (await target.snapshots()).length], [expected, 1, 2]);
    }
  });
});

describe("RT-29: after two restarts", () => {
  async function withChain(context: TestContext) {
    const fixture = await withTarget(context);
    const { scene, backup } = fixture;
    const first = await backup("S", 9);
    const second = await backup("S", 8, [first]);
    const third = await backup("S", 7, [second]);
    for (const [index, entry] of [first, second, third].entries()) await scene.snapshot(9 - index, [entry]);
    return { ...fixture, first, second };
  }

  it("verify, stats and copy do not miss the backup that a prune has deleted, but do miss a pinned one", async (context) => {
    const { scene, first, second, copy, lose, latest } = await withChain(context);
    await forgetSnapshots(scene.repository, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(scene.repository, { graceMs: 0 });
    assert.deepEqual(await scene.names(`packs/${first.record.pack}`), []);
    const reopened = () => scene.repository.through(scene.store);
    assert.deepEqual((await verifyRepository(reopened(), { share: 1 })).damages, []);
    assert.equal((await repositoryStats(reopened())).streams.length, 1);

    const repair = await lose(second.packs[0]);
    assert.partialDeepStrictEqual((await verifyRepository(reopened())).damages, [{ streams: ["APP/S"] }]);
    assert.deepEqual(statuses(await copy()), ["failed"]);
    await repair();
    assert.deepEqual(statuses(await copy()), ["copied"]);
    assert.deepEqual(await latest(), { S: 7 });
  });

  it("a backup that was copied as a pin gets its own pins when its snapshot is copied", async (context) => {
    const { scene, target, copy, latest } = await withChain(context);
    const [, second] = await scene.repository.snapshots();
    for (const name of ["latest", second?.id ?? ""]) await copy({ snapshots: [name] });
    assert.deepEqual(await latest(), { S: 7 });
    assert.equal((await verifyRepository(target, { share: 1 })).messages, 3);
  });

  it("a copy's prune frees the backup that only a pinned record pins", async (context) => {
    const { target, copy, latest } = await withChain(context);
    await copy();
    await forgetSnapshots(target, { last: 1 });
    for (let step = 0; step < 2; step++) await pruneRepository(target, { graceMs: 0 });
    assert.deepEqual([await latest(), (await target.packs()).length], [{ S: 7 }, 4]);
  });
});
