import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { entryOf, hourMs, hoursAgo, start } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import { isInShard } from "../snapshots/shard.ts";
import type { StreamEntry } from "../snapshots/snapshot.ts";
import { readCheckpoints, writeCheckpoint } from "./checkpoint.ts";
import { type PendingPacks, pendingPacks, pendingPrefix, writePruneNote } from "./prune-notes.ts";
import { Run } from "./run.ts";

const contentOf = (...streams: StreamEntry[]) => ({ tool: "", server: "", unexpected: [], streams });
const packName = ({ record }: StreamEntry): string => `packs/${record.pack}`;

describe("a run", () => {
  it("stores the packs of all writers before its snapshot, and commits nothing after a failed upload", async (context) => {
    const scene = await RepositoryScene.start(context);
    await using run = await Run.begin(scene.repository);
    for (const writer of [run.messages, run.survivors, run.newWriter(), run.records, ...run.pages])
      await writer.add(Buffer.from("x"));
    scene.mutations.length = 0;
    await run.commit(contentOf());
    assert.deepEqual(
      scene.mutations.map(({ kind, name }) => `${kind} ${/pending/.test(name) ? "note" : name.split("/")[0]}`),
      [...Array<string>(6).fill("put packs"), "put note", "put snapshots", "put receipts", "delete note"],
    );
    scene.fail("put", "packs/", "STORE_FAILED");
    await run.messages.add(Buffer.from("x"));
    await assert.rejects(run.flush(), { code: "STORE_FAILED" });
    scene.heal();
    await assert.rejects(run.commit(contentOf()), { code: "STORE_FAILED" });
  });

  it("protects its packs from prunes before it checks them", async (context) => {
    const scene = await RepositoryScene.start(context);
    const entry = await scene.backup("A", 5);
    await using run = await Run.begin(scene.repository);
    const pending: PendingPacks[] = [];
    scene.onRequest = async ({ name }) =>
      name === "snapshots/prune-" && pending.push(await pendingPacks(scene.repository, new Date()));
    await run.commit(contentOf(entry));
    assert.deepEqual(pending, [{ packs: new Set([entry.record.pack]), since: start - 1_000 }]);
  });

  it("does not build on a pack that is due for deletion, or that an unreadable prune note may list", async (context) => {
    const scene = await RepositoryScene.start(context);
    const latest = await scene.backup("A", 5);
    const old = await scene.backup("B", 5, { segments: await scene.pack(1, [scene.segment(1)]) });
    const recent = await scene.backup("C", 1);
    await scene.snapshot(5, [latest]);
    await using run = await Run.begin(scene.repository);
    const reusable = () => Array.fromAsync([latest, old, recent], (entry) => run.canPin(entry));
    await scene.at(2, () => writePruneNote(scene.repository, old.packs, 2 * hourMs + 1));
    assert.deepEqual(await reusable(), [true, true, true]);
    scene.advance(1);
    assert.deepEqual(await reusable(), [true, false, true]);
    await scene.at(9, () => writePruneNote(scene.repository, [], 0));
    scene.fail("get", "snapshots/prune-", "REPOSITORY_DAMAGED");
    assert.deepEqual(await reusable(), [true, false, true]);
  });

  it("carries a last backup whose packs are gone, and accepts no other missing pack", async (context) => {
    const scene = await RepositoryScene.start(context);
    const lost = entryOf("LOST", 5, { vanishedAt: hoursAgo(4) });
    const purged = { ...(await scene.backup("PURGED", 5)), beforeLosses: [hoursAgo(9)] };
    await scene.snapshot(4, [
      lost,
      purged,
      entryOf("A", 5),
      entryOf("B", 5, { record: purged.record, packs: ["gone"] }),
    ]);
    await using run = await Run.begin(scene.repository);
    assert.deepEqual([...run.known.keys()], ["APP/LOST", "APP/PURGED", "APP/A", "APP/B"]);
    await run.commit(contentOf(...run.known.values()));
    await assert.rejects(run.commit(contentOf(lost, entryOf("A", 1))), { code: "PACKS_PRUNED" });
    await scene.memory.delete(packName(purged));
    await assert.rejects(run.commit(contentOf(purged)), { code: "PACKS_PRUNED" });
    assert.equal((await scene.repository.snapshots()).length, 2);
  });
});

describe("a checkpoint", () => {
  const checkpointed = async ({ repository }: RepositoryScene) =>
    (await readCheckpoints(repository, new Date(), undefined)).flatMap(({ progress }) => progress.entries.map(keyOf));

  it("stays if its replacement cannot be written", async (context) => {
    const scene = await RepositoryScene.start(context);
    const entry = await scene.backup("A", 1);
    const run = await Run.begin(scene.repository);
    await run.note({ entries: [entry], parts: [] });
    scene.fail("put", pendingPrefix, "STORE_FAILED");
    await run.end();
    assert.deepEqual(await checkpointed(scene), ["APP/A"]);
    assert.deepEqual((await pendingPacks(scene.repository, new Date())).packs, new Set([entry.record.pack]));
  });

  it("is continued only where all packs exist and the time is plausible", async (context) => {
    const scene = await RepositoryScene.start(context);
    await scene.snapshot(5, [await scene.backup("B", 5)]);
    const entry = await scene.backup("A", 1);
    const entries = [
      entry,
      { ...entry, stream: "B", packs: ["gone"] },
      { ...entry, stream: "C", takenAt: hoursAgo(-1) },
    ];
    await writeCheckpoint(scene.repository, undefined, { ended: hoursAgo(1) }, { entries, parts: [] });
    await using run = await Run.begin(scene.repository);
    assert.deepEqual(
      ["A", "B", "C"].map((stream) => run.find("APP", stream)?.takenAt),
      [hoursAgo(1), hoursAgo(5), undefined],
    );
  });

  it("loses only what a later run has committed, and nothing of another shard", async (context) => {
    const scene = await RepositoryScene.start(context);
    const shard = { index: 0, count: 2 };
    const { record } = await scene.backup("A", 1);
    const entries = [..."ABCDEFGH"].map((stream) => entryOf(stream, 1, { record }));
    const committed = entries.find((entry) => isInShard(entry, shard)) ?? assert.fail();
    await writeCheckpoint(scene.repository, undefined, { ended: hoursAgo(1) }, { entries, parts: [] });
    await using run = await Run.begin(scene.repository, undefined, shard);
    await run.commit(contentOf(committed));
    assert.deepEqual(await checkpointed(scene), entries.filter((entry) => entry !== committed).map(keyOf));
  });
});
