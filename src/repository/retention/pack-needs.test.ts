import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { entryOf, hourMs, hoursAgo, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { RelightError } from "../../errors.ts";
import { dayMs } from "../../time/duration.ts";
import { trimmedPrefix } from "../packs/trimmed-pack.ts";
import { pendingName, pendingPrefix } from "../runs/prune-notes.ts";
import { Run } from "../runs/run.ts";
import { perStreamMarker } from "../snapshots/expiry-notes.ts";
import type { Segment } from "../snapshots/stream-record.ts";
import { changedStore } from "../store/guarded-store.ts";
import { RefusedWrites } from "../store/refused-writes.ts";
import type { Store } from "../store/store.ts";
import { readPackNeeds } from "./pack-needs.ts";
import { type PruneOptions, pruneRepository } from "./prune.ts";
import { startTrim } from "./trim-packs.ts";

/** One pack with three segments, of which the only backup needs the middle one. */
async function withSharedPack(context: TestContext) {
  const scene = await RepositoryScene.start(context);
  const [unused, used, last] = (await scene.pack(
    9,
    [1, 2, 3].map((sequence) => scene.segment(sequence)),
  )) as [Segment, Segment, Segment];
  const entry = await scene.backup("A", 5, { segments: [used] });
  await scene.snapshot(5, [entry]);
  await scene.repository.enablePerStreamRetention();
  const prune = async (options: PruneOptions = { graceMs: 0 }) =>
    (await pruneRepository(scene.repository, options)).trimmed;
  const generations = () => scene.names(trimmedPrefix);
  const readable = () => {
    const reopened = scene.repository.through(scene.memory);
    return Promise.all(
      [unused, used, last].map((segment) =>
        reopened.readPiece(segment).then(
          () => true,
          () => false,
        ),
      ),
    );
  };
  return { scene, entry, unused, used, last, original: `packs/${used.pack}`, prune, generations, readable };
}

describe("trimming a pack", () => {
  it("deletes the original a grace period after the rewrite, and never in a dry run", async (context) => {
    const { scene, original, prune, generations, readable } = await withSharedPack(context);
    await prune({ dryRun: true });
    assert.equal((await prune({ maxRewriteBytes: 0 }))?.deferred.packs, 1);
    assert.deepEqual(await generations(), []);
    await prune({});
    scene.advance(dayMs - 1);
    assert.equal((await prune({}))?.pending.packs, 1);
    scene.advance(1);
    assert.equal((await prune({ dryRun: true }))?.freed.packs, 1);
    assert.deepEqual(scene.deleted(), []);
    await prune({});
    assert.deepEqual(scene.deleted(), [original]);
    assert.deepEqual(await readable(), [false, true, false]);
  });

  it("stops renewing an object's lock only once a generation has replaced it", async (context) => {
    const { scene, original, unused, last } = await withSharedPack(context);
    const trim = async (graceMs: number) => {
      const options = { now: new Date(), graceMs, maxRewriteBytes: 1, dryRun: false, writes: new RefusedWrites() };
      const { superseded, repack } = await startTrim(scene.repository, options);
      return { result: await repack(), superseded };
    };
    const unusedPart = { packs: 1, bytes: unused.length + last.length };
    for (const [kind, code] of [
      ["put", "STORE_FAILED"],
      ["put", "FILE_SYSTEM"],
      ["get", "OBJECT_ARCHIVED"],
    ] as const) {
      scene.heal();
      scene.fail(kind, kind === "put" ? trimmedPrefix : original, code);
      const { result, superseded } = await trim(1);
      assert.deepEqual([result.deferred, result.writtenBytes, superseded], [unusedPart, 0, []]);
    }
    scene.heal();
    const { result, superseded } = await trim(1);
    assert.deepEqual([result.pending, superseded], [unusedPart, []]);
    assert.deepEqual((await trim(1)).superseded, [original]);
    const freedBytes = (await scene.memory.get(original)).length - result.writtenBytes;
    const { freed, pending } = (await trim(0)).result;
    assert.deepEqual([freed.bytes, pending.packs], [freedBytes, 0]);
  });

  it("trims a generation again, but never fills in a piece that it lacks", async (context) => {
    const { scene, unused, last, prune, generations, readable } = await withSharedPack(context);
    const needs = async (segment: Segment) =>
      `snapshots/${await scene.snapshot(6, [await scene.backup("B", 6, { segments: [segment] })])}`;
    const forgotten = await needs(last);
    await prune();
    await scene.memory.delete(forgotten);
    assert.equal((await prune())?.pending.packs, 1);
    await needs(unused);
    assert.equal((await prune())?.deferred.packs, 1);
    assert.equal((await generations()).length, 2);
    assert.deepEqual((await readable()).slice(0, 2), [false, true]);
  });

  it("begins with the emptiest pack, deletes the oldest first, and gives up after eight refusals", async (context) => {
    const { scene, prune, generations } = await withSharedPack(context);
    await prune();
    await prune();
    const emptiestFirst = await Array.fromAsync([10, 9, 8, 7, 6, 5, 4, 3, 2], async (count) => {
      const [used] = await scene.pack(9, Array(count).fill(scene.segment(1)));
      return used ?? assert.fail();
    });
    await scene.snapshot(4, [await scene.backup("B", 4, { segments: emptiestFirst })]);
    await prune({ maxRewriteBytes: 1 });
    assert.equal((await generations()).length, 2);
    scene.onRequest = () => scene.advance(1);
    await prune({});
    const refused: string[] = [];
    scene.onRequest = ({ kind, name }) => {
      if (kind !== "delete") return;
      refused.push(name);
      throw new RelightError("DELETION_REFUSED", name);
    };
    assert.equal((await prune())?.locked.packs, 9);
    assert.deepEqual(
      refused,
      emptiestFirst.slice(0, 8).map(({ pack }) => `packs/${pack}`),
    );
  });

  it("needs the format marker, because earlier releases cannot read generations", async (context) => {
    const { scene, prune, generations } = await withSharedPack(context);
    await scene.memory.delete(perStreamMarker);
    await prune();
    assert.deepEqual(await generations(), []);
  });

  it("keeps a piece that is needed again, and deletes the newer objects first", async (context) => {
    const { scene, last, original, prune, generations, readable } = await withSharedPack(context);
    await prune();
    const [outdated = ""] = await generations();
    await scene.snapshot(6, [await scene.backup("B", 6, { segments: [last] })]);
    await prune();
    scene.fail("delete", outdated, "DELETION_REFUSED");
    assert.equal((await prune())?.locked.packs, 1);
    assert.deepEqual(scene.deleted(), []);
    scene.heal();
    await prune();
    assert.deepEqual(scene.deleted(), [outdated, original]);
    assert.deepEqual(await readable(), [false, true, true]);
  });

  it("keeps the original while the generation's table or content is damaged or cannot be fetched", async (context) => {
    const { scene, prune, generations } = await withSharedPack(context);
    await prune();
    for (const offset of [0, -9]) {
      await scene.damage((await generations()).at(-1) ?? "", (bytes) =>
        Uint8Array.from(bytes).with(offset, ~(bytes.at(offset) ?? 0)),
      );
      await prune();
    }
    assert.equal((await generations()).length, 3);
    const newest = (await generations()).at(-1) ?? "";
    const wholeObjectIsArchived = (store: Store) =>
      changedStore(store, {
        get: (name, range) =>
          name === newest && !range
            ? Promise.reject(new RelightError("OBJECT_ARCHIVED", name))
            : store.get(name, range),
      });
    await pruneRepository(scene.repository.wrapped(wholeObjectIsArchived), { graceMs: 0 });
    assert.deepEqual(scene.deleted(), []);
  });

  it("does not hide a truncated pack behind a generation with a valid checksum", async (context) => {
    const { scene, used, original, prune, generations } = await withSharedPack(context);
    await scene.damage(original, (bytes) => bytes.subarray(0, used.offset + used.length - 1));
    assert.equal((await prune())?.deferred.packs, 1);
    assert.deepEqual(await generations(), []);
  });

  it("keeps the pieces of pinned backups, and of snapshots that are set aside", async (context) => {
    const { scene, unused, last, prune, generations } = await withSharedPack(context);
    const pinned = await scene.backup("B", 8, { segments: [unused] });
    await scene.snapshot(4, [await scene.backup("B", 4, { before: [pinned] })]);
    await scene.snapshot(2, [await scene.backup("C", 2, { segments: [last] })]);
    scene.repository = scene.repository.ofSite(
      await scene.site(1, { setAside: [{ from: hoursAgo(3), until: hoursAgo(1), writers: [] }] }),
    );
    await prune();
    assert.deepEqual(await generations(), []);
  });

  it("RT-29: frees what only a pinned record pins, and lets a run pin such a record", async (context) => {
    const { scene, unused, last, prune, readable } = await withSharedPack(context);
    const before = [await scene.backup("B", 8, { segments: [unused] })];
    const pinned = await scene.backup("B", 7, { segments: [last], before });
    await scene.snapshot(4, [await scene.backup("B", 4, { before: [pinned] })]);
    await prune();
    await prune();
    assert.deepEqual(await readable(), [false, true, true]);
    await scene.snapshot(3, [await scene.backup("C", 3)]);
    await using run = await Run.begin(scene.repository);
    assert.equal(await run.canPin(pinned), true);
  });

  it("skips the packs of a backup with an unreadable pinned record", async (context) => {
    const { scene, entry, used, prune, generations } = await withSharedPack(context);
    await scene.snapshot(4, [await scene.backup("B", 4, { before: [entry, entryOf("B", 8, { packs: [used.pack] })] })]);
    await prune();
    assert.deepEqual(await generations(), []);
  });

  it("skips a pack that a running backup names or may have written", async (context) => {
    const { scene, used, prune, generations } = await withSharedPack(context);
    const since = new Date(start - 9 * hourMs + 1_000).toISOString();
    for (const note of [{ packs: [used.pack] }, { packs: [], since }]) {
      const name = pendingName(undefined);
      await scene.repository.writeNote(name, note);
      await prune();
      assert.deepEqual(await generations(), []);
      await scene.memory.delete(name);
    }
  });

  it("counts a snapshot that replaces a run's note during the survey", async (context) => {
    const { scene, last } = await withSharedPack(context);
    const entry = await scene.backup("B", 4, { segments: [last] });
    scene.onRequest = ({ name }) => name === pendingPrefix && scene.snapshot(4, [entry]);
    const needs = await readPackNeeds(scene.repository, new Date());
    assert.equal(needs.find(({ pack }) => pack.id === last.pack)?.needed.has(last.offset), true);
  });

  it("makes a run refuse a backup whose piece the newest generation lacks", async (context) => {
    const { scene, used, last, prune, generations } = await withSharedPack(context);
    await prune();
    const trimmedAway = await scene.backup("A", 8, { segments: [used, last] });
    const intact = await scene.backup("B", 8, { segments: [used] });
    await using run = await Run.begin(scene.repository);
    assert.deepEqual([await run.canPin(intact), await run.canPin(trimmedAway)], [true, false]);
    await assert.rejects(run.commit({ tool: "", server: "", unexpected: [], streams: [trimmedAway] }), {
      code: "PACKS_PRUNED",
    });
    await scene.damage((await generations())[0] ?? "");
    assert.equal(await run.canPin(intact), false);
  });
});
